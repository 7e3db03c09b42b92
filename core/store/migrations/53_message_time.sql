-- written_at is the time of writing that a message has stated, and valid_until is its sender's
-- deadline. 0 means none.
ALTER TABLE message ADD COLUMN written_at INTEGER NOT NULL DEFAULT 0;
ALTER TABLE message ADD COLUMN valid_until INTEGER NOT NULL DEFAULT 0;
ALTER TABLE withheld ADD COLUMN written_at INTEGER NOT NULL DEFAULT 0;
ALTER TABLE withheld ADD COLUMN valid_until INTEGER NOT NULL DEFAULT 0;

-- enforced is 1 if the recipient could enforce valid_until when the message was queued.
ALTER TABLE outbox ADD COLUMN valid_until INTEGER NOT NULL DEFAULT 0;
ALTER TABLE outbox ADD COLUMN enforced INTEGER NOT NULL DEFAULT 0;
