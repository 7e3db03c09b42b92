-- The ID and the sender of the message that a draft answers. Both are empty if it answers none.
ALTER TABLE draft ADD COLUMN answers_id TEXT NOT NULL DEFAULT '';
ALTER TABLE draft ADD COLUMN answers_peer TEXT NOT NULL DEFAULT '';
