-- roster is the number of the author's roster, or 0. clock_offset is what the relay's clock was
-- ahead of this machine's when it wrote an own post, or NULL if that was unknown.
ALTER TABLE post ADD COLUMN roster INTEGER NOT NULL DEFAULT 0;
ALTER TABLE post ADD COLUMN clock_offset INTEGER;

-- key is the author's ID for the post. It is '' if an earlier release has stored the withdrawal.
ALTER TABLE room_withdrawal ADD COLUMN key TEXT NOT NULL DEFAULT '';

-- What a withdrawal needs of a post whose content is deleted. left_here is 0 for an own post of
-- which no copy has left this machine.
CREATE TABLE room_deleted_post (
  id         TEXT PRIMARY KEY,
  room       TEXT NOT NULL REFERENCES room (id) ON DELETE CASCADE,
  author     TEXT NOT NULL,
  key        TEXT NOT NULL,
  message_id TEXT NOT NULL,
  written_at INTEGER NOT NULL,
  roster     INTEGER NOT NULL,
  left_here  INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX room_deleted_post_room ON room_deleted_post (room);
CREATE INDEX room_deleted_post_message ON room_deleted_post (message_id);

CREATE TRIGGER post_deleted AFTER DELETE ON post
WHEN EXISTS (SELECT 1 FROM room WHERE id = OLD.room AND state <> 'unknown') BEGIN
  INSERT INTO room_deleted_post VALUES (OLD.id, OLD.room, OLD.author, OLD.key, OLD.message_id, OLD.written_at, OLD.roster, OLD.approval <> 1)
    ON CONFLICT DO UPDATE SET message_id = excluded.message_id, written_at = excluded.written_at, roster = excluded.roster;
END;

CREATE TRIGGER shared_post_deleted AFTER DELETE ON room_shared
WHEN EXISTS (SELECT 1 FROM room WHERE id = OLD.room) BEGIN
  INSERT INTO room_deleted_post VALUES (OLD.post_id, OLD.room, OLD.author, OLD.key, '', OLD.written_at, 0, 1) ON CONFLICT DO NOTHING;
END;

-- The members that may have restored a backup. asked is 1 until this identity has repeated its
-- withdrawals for the member, which it does not do before next_at.
CREATE TABLE room_repetition (
  room    TEXT NOT NULL REFERENCES room (id) ON DELETE CASCADE,
  peer    TEXT NOT NULL,
  asked   INTEGER NOT NULL,
  next_at INTEGER NOT NULL,
  PRIMARY KEY (room, peer)
) STRICT, WITHOUT ROWID;
CREATE INDEX room_repetition_due ON room_repetition (next_at) WHERE asked;

-- The incoming files that claim to be posts, and are arriving or were refused. examined is 1 if the
-- timeline reflects the end of the transfer. entry is the file's mark there, or 0.
CREATE TABLE room_file (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  outgoing   INTEGER NOT NULL,
  post_id    TEXT NOT NULL,
  thread_id  TEXT NOT NULL,
  examined   INTEGER NOT NULL,
  entry      INTEGER NOT NULL,
  PRIMARY KEY (message_id, peer, outgoing),
  FOREIGN KEY (message_id, peer, outgoing) REFERENCES file (message_id, peer, outgoing) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
CREATE INDEX room_file_post ON room_file (post_id);
CREATE INDEX room_file_open ON room_file (examined) WHERE examined = 0;
