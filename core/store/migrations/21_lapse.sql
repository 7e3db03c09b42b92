-- Nonzero in a held permit that was found invalid: when the attempts to reconnect end.
ALTER TABLE permit ADD COLUMN reconnect_until INTEGER NOT NULL DEFAULT 0;
CREATE INDEX permit_lapsed ON permit (reconnect_until) WHERE reconnect_until <> 0;
