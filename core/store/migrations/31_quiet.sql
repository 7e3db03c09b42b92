-- A quiet message wakes no agent and waits for no handler. It stays unhandled, so a person
-- sees it as unread. The counter 'quiet' is the number of unhandled quiet messages.
ALTER TABLE agent_mail DROP COLUMN quiet;
ALTER TABLE message ADD COLUMN quiet INTEGER NOT NULL DEFAULT 0;
CREATE INDEX message_waiting ON message (seq) WHERE handled = 0 AND quiet = 0;
INSERT INTO counter VALUES ('quiet', 0);
CREATE TRIGGER message_quiet_changed AFTER UPDATE OF handled, quiet ON message WHEN NEW.quiet OR OLD.quiet BEGIN
  UPDATE counter SET value = value + (NEW.quiet AND NOT NEW.handled) - (OLD.quiet AND NOT OLD.handled) WHERE name = 'quiet';
END;
CREATE TRIGGER message_quiet_removed AFTER DELETE ON message WHEN OLD.quiet AND NOT OLD.handled BEGIN
  UPDATE counter SET value = value - 1 WHERE name = 'quiet';
END;

-- The copies of this identity's posts that are questions. Their answers are no step of a loop.
CREATE TABLE room_question (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

-- A post does not say whether it is a question. An answer to a post that itself answers
-- nothing is therefore no step either. The author of that post still detects the loop.
CREATE TRIGGER chain_of_post AFTER INSERT ON outbox WHEN NEW.thread_id GLOB 'room/*/*/*/*' BEGIN
  UPDATE reply_chain SET answered = 0 WHERE peer = substr(NEW.thread_id, 1, 37) AND EXISTS (
    SELECT 1 FROM room_received AS r CROSS JOIN message AS m ON m.message_id = r.message_id AND m.peer = r.peer
    WHERE r.room = substr(NEW.thread_id, 6, 32) AND r.post = substr(NEW.thread_id, -16) AND m.thread_id NOT GLOB 'room/*/*/*/*');
END;
