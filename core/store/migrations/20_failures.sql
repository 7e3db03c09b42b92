-- How each of several relays failed in an attempt, as a JSON list of RelayFailure, or ''.
ALTER TABLE attempt ADD COLUMN failures TEXT NOT NULL DEFAULT '';
