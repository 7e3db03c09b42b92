-- Pairing links that this identity has made (joining = 0) or has used (joining = 1).
-- peer is '' until somebody uses the link. sealed holds the secret and the names.
CREATE TABLE pairing (
  id         TEXT PRIMARY KEY,
  joining    INTEGER NOT NULL,
  state      TEXT NOT NULL,
  peer       TEXT NOT NULL,
  created_at INTEGER NOT NULL,
  expires_at INTEGER NOT NULL,
  sealed     BLOB NOT NULL
) STRICT;
CREATE INDEX pairing_peer ON pairing (peer);

-- When a relay last accepted a contact request that is repeated until it is answered.
CREATE TABLE repeated_request (
  peer TEXT PRIMARY KEY,
  at   INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
