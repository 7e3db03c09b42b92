-- Schema 13: conversations, folders, the seen mark and drafts.

INSERT INTO counter VALUES ('mail_position', 0), ('inbox_messages', 0), ('inbox_unread', 0),
  ('archive_messages', 0), ('archive_unread', 0), ('trash_messages', 0), ('trash_unread', 0);
CREATE TABLE mail (
  source     INTEGER PRIMARY KEY,
  position   INTEGER NOT NULL,
  peer       TEXT NOT NULL,
  thread_id  TEXT NOT NULL,
  type       TEXT NOT NULL,
  at         INTEGER NOT NULL,
  seen       INTEGER NOT NULL,
  folder     TEXT NOT NULL,
  trashed_at INTEGER NOT NULL
) STRICT;
CREATE INDEX mail_folder ON mail (folder, position);
CREATE INDEX mail_conversation ON mail (peer, thread_id, folder, position);

CREATE TABLE conversation (
  peer      TEXT NOT NULL,
  thread_id TEXT NOT NULL,
  folder    TEXT NOT NULL,
  messages  INTEGER NOT NULL,
  unseen    INTEGER NOT NULL,
  unread    INTEGER NOT NULL,
  newest    INTEGER NOT NULL,
  PRIMARY KEY (peer, thread_id, folder)
) STRICT, WITHOUT ROWID;
CREATE INDEX conversation_order ON conversation (folder, newest);

CREATE TRIGGER mail_added AFTER INSERT ON mail BEGIN
  INSERT INTO conversation VALUES (NEW.peer, NEW.thread_id, NEW.folder, 1, NOT NEW.seen, NEW.source > 0 AND NOT NEW.seen, NEW.position)
    ON CONFLICT DO UPDATE SET messages = messages + 1, unseen = unseen + excluded.unseen,
      unread = unread + excluded.unread, newest = max(newest, excluded.newest);
  UPDATE counter SET value = max(value, NEW.position) WHERE name = 'mail_position';
  UPDATE counter SET value = value + 1 WHERE name = NEW.folder || '_messages';
  UPDATE counter SET value = value + 1 WHERE name = NEW.folder || '_unread' AND NEW.source > 0 AND NOT NEW.seen;
END;
CREATE TRIGGER mail_removed AFTER DELETE ON mail BEGIN
  DELETE FROM conversation WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder AND messages = 1;
  UPDATE conversation SET messages = messages - 1, unseen = unseen - (NOT OLD.seen), unread = unread - (OLD.source > 0 AND NOT OLD.seen),
    newest = (SELECT max(position) FROM mail WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder)
    WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder;
  UPDATE counter SET value = value - 1 WHERE name = OLD.folder || '_messages';
  UPDATE counter SET value = value - 1 WHERE name = OLD.folder || '_unread' AND OLD.source > 0 AND NOT OLD.seen;
END;
CREATE TRIGGER mail_seen AFTER UPDATE OF seen ON mail WHEN NEW.seen <> OLD.seen BEGIN
  UPDATE conversation SET unseen = unseen + OLD.seen - NEW.seen, unread = unread + (OLD.seen - NEW.seen) * (NEW.source > 0)
    WHERE peer = NEW.peer AND thread_id = NEW.thread_id AND folder = NEW.folder;
  UPDATE counter SET value = value + OLD.seen - NEW.seen WHERE name = NEW.folder || '_unread' AND NEW.source > 0;
END;

CREATE TRIGGER mail_of_message AFTER INSERT ON message BEGIN
  INSERT INTO mail VALUES (NEW.seq, (SELECT value + 1 FROM counter WHERE name = 'mail_position'),
    NEW.peer, NEW.thread_id, NEW.type, NEW.received_at, NEW.handled, 'inbox', 0);
END;
CREATE TRIGGER mail_of_handled AFTER UPDATE OF handled ON message WHEN NEW.handled <> OLD.handled BEGIN
  UPDATE mail SET seen = NEW.handled WHERE source = NEW.seq;
END;
CREATE TRIGGER mail_of_deleted_message AFTER DELETE ON message BEGIN
  DELETE FROM mail WHERE source = OLD.seq;
  DELETE FROM handling WHERE message_id = OLD.message_id AND peer = OLD.peer;
END;
CREATE TRIGGER mail_of_outbox AFTER INSERT ON outbox BEGIN
  INSERT INTO mail VALUES (-NEW.seq, (SELECT value + 1 FROM counter WHERE name = 'mail_position'),
    NEW.peer, NEW.thread_id, NEW.type, NEW.created_at, 0, 'inbox', 0);
END;
CREATE TRIGGER mail_of_requeued AFTER UPDATE OF seq ON outbox BEGIN
  UPDATE mail SET source = -NEW.seq WHERE source = -OLD.seq;
END;
CREATE TRIGGER mail_of_deleted_outbox AFTER DELETE ON outbox BEGIN
  DELETE FROM mail WHERE source = -OLD.seq;
END;

CREATE TABLE draft (
  peer       TEXT NOT NULL,
  thread_id  TEXT NOT NULL,
  updated_at INTEGER NOT NULL,
  sealed     BLOB NOT NULL,
  PRIMARY KEY (peer, thread_id)
) STRICT;

-- Merge both directions by time. The running maximum keeps each direction in its
-- stored order, even if the clock was set back between two messages.
INSERT INTO mail
SELECT source, row_number() OVER (ORDER BY clock, source > 0, abs(source)), peer, thread_id, type, at, seen, 'inbox', 0 FROM (
  SELECT seq AS source, max(received_at) OVER (ORDER BY seq) AS clock, peer, thread_id, type, received_at AS at, handled AS seen FROM message
  UNION ALL
  SELECT -seq, max(created_at) OVER (ORDER BY seq), peer, thread_id, type, created_at, 0 FROM outbox
);
