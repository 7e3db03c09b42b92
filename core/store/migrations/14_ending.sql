-- Messages that expire early, and revoked contacts.
ALTER TABLE outbox ADD COLUMN deadline INTEGER NOT NULL DEFAULT 0;
CREATE INDEX outbox_deadline ON outbox (deadline) WHERE state = 'pending' AND deadline <> 0;

CREATE TABLE revocation (
  peer         TEXT PRIMARY KEY,
  issued_until INTEGER NOT NULL,
  permit       BLOB NOT NULL
) STRICT;
