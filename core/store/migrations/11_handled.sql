-- Schema 11: when a message was marked as handled, and the attempt of a handler that
-- ended with it, 0 for the owner's mark. Of those that are there nobody knows.
ALTER TABLE message ADD COLUMN handled_at INTEGER NOT NULL DEFAULT 0;
ALTER TABLE message ADD COLUMN handled_run INTEGER NOT NULL DEFAULT 0;
