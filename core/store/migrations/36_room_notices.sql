-- For a task that announces the end of a membership: unconfirmed counts its messages that a
-- relay accepted and that expired without a receipt. earlier_id is the last of them, or ''.
ALTER TABLE room_task ADD COLUMN unconfirmed INTEGER NOT NULL DEFAULT 0;
ALTER TABLE room_task ADD COLUMN earlier_id TEXT NOT NULL DEFAULT '';
