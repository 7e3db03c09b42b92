-- way is how a file's content moves: 'parts', 'upload', or '' until the sender has chosen.
-- due_at is when the download of an incoming file, or the receipt for its outcome, is next
-- attempted. It is 0 if neither is pending.
ALTER TABLE file ADD COLUMN way TEXT NOT NULL DEFAULT 'parts';
ALTER TABLE file ADD COLUMN due_at INTEGER NOT NULL DEFAULT 0;
CREATE INDEX file_due ON file (due_at) WHERE due_at > 0;
CREATE INDEX file_to_upload ON file (peer, way) WHERE outgoing = 1 AND state = 'open' AND way <> 'parts';

-- The copies that are, or may be, at this identity's relays. A row is written before the
-- first byte leaves, and is deleted after the relay has released the upload. blob is '' once
-- no file needs it. claimed_by names the process that is uploading.
CREATE TABLE file_upload (
  id         TEXT PRIMARY KEY,
  relay      TEXT NOT NULL,
  blob       TEXT NOT NULL,
  done       INTEGER NOT NULL,
  claimed_by TEXT NOT NULL,
  put_at     INTEGER NOT NULL,
  release_at INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX file_upload_blob ON file_upload (blob);
