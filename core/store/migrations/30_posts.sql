-- The mailbox index files a room's posts in one conversation, whose peer is 'room/' and the
-- room's ID. Package room decides what a post is; these triggers follow its tables.
CREATE INDEX room_received_peer ON room_received (peer);
CREATE INDEX room_copy_peer ON room_copy (peer);

CREATE TRIGGER mail_refiled AFTER UPDATE OF peer, thread_id ON mail BEGIN
  DELETE FROM conversation WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder AND messages = 1;
  UPDATE conversation SET messages = messages - 1, unseen = unseen - (NOT OLD.seen), unread = unread - (OLD.source > 0 AND NOT OLD.seen),
    newest = (SELECT max(position) FROM mail WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder)
    WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder;
  INSERT INTO conversation VALUES (NEW.peer, NEW.thread_id, NEW.folder, 1, NOT NEW.seen, NEW.source > 0 AND NOT NEW.seen, NEW.position)
    ON CONFLICT DO UPDATE SET messages = messages + 1, unseen = unseen + excluded.unseen,
      unread = unread + excluded.unread, newest = max(newest, excluded.newest);
END;

CREATE TRIGGER mail_of_post AFTER UPDATE OF member ON room_received WHEN NEW.member AND NOT OLD.member BEGIN
  UPDATE mail SET peer = 'room/' || NEW.room, thread_id = ''
    WHERE source = (SELECT seq FROM message WHERE message_id = NEW.message_id AND peer = NEW.peer);
END;

-- Only one copy of this identity's post has a row.
CREATE TRIGGER mail_of_copy AFTER INSERT ON room_copy BEGIN
  DELETE FROM mail WHERE source = -(SELECT seq FROM outbox WHERE message_id = NEW.message_id)
    AND EXISTS (SELECT 1 FROM room_copy WHERE room = NEW.room AND post = NEW.post AND peer <> NEW.peer);
  UPDATE mail SET peer = 'room/' || NEW.room, thread_id = '' WHERE source = -(SELECT seq FROM outbox WHERE message_id = NEW.message_id);
END;

-- When that copy is deleted, the oldest remaining one takes over the row.
CREATE TRIGGER mail_of_deleted_copy BEFORE DELETE ON outbox WHEN OLD.thread_id GLOB 'room/*' BEGIN
  UPDATE mail SET source = coalesce((SELECT -min(+o.seq) FROM room_copy AS own
    CROSS JOIN room_copy AS other ON other.room = own.room AND other.post = own.post AND other.peer <> own.peer
    CROSS JOIN outbox AS o ON o.message_id = other.message_id WHERE own.message_id = OLD.message_id), source)
  WHERE source = -OLD.seq;
END;
