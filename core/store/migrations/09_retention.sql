-- Schema 9: received messages that are handled can be removed again.

-- Those that may go, by when they came. One that waits is not in it, so that
-- taking a message in costs nothing more.
CREATE INDEX message_handled_at ON message (received_at) WHERE handled <> 0;

-- Whether a message is in the history of a thread.
CREATE INDEX thread_entry_message ON thread_entry (message_id);

-- 'message_removed' is the highest number whose message was removed while it was
-- the last one. With it a number means one message for good: who remembers how far
-- it has looked would not find a message of a number that is given again. The
-- numbers up to the last one given are counted as before.
INSERT INTO counter VALUES ('message_removed', 0);
CREATE TRIGGER message_last_removed AFTER DELETE ON message WHEN OLD.seq > coalesce((SELECT max(seq) FROM message), 0) BEGIN
  UPDATE counter SET value = max(value, OLD.seq) WHERE name = 'message_removed';
END;
CREATE TRIGGER message_unhandled_removed AFTER DELETE ON message WHEN OLD.handled = 0 BEGIN
  UPDATE counter SET value = value + 1 WHERE name = 'handled';
END;

-- Whether a packet in quarantine is done with, and only its receipt could not be
-- sent. Of those that are there nobody knows.
ALTER TABLE quarantine ADD COLUMN unreceipted INTEGER NOT NULL DEFAULT 0;
