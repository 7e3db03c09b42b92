-- The receipts that a full relay has refused. Their packets are acknowledged already.
CREATE TABLE pending_receipt (
  peer       TEXT    NOT NULL,
  message_id TEXT    NOT NULL,
  body       BLOB    NOT NULL, -- canonical JSON, without a permit
  stored_at  INTEGER NOT NULL,
  due_at     INTEGER NOT NULL DEFAULT 0,
  UNIQUE (peer, message_id)
) STRICT;
CREATE INDEX pending_receipt_peer ON pending_receipt (peer);
