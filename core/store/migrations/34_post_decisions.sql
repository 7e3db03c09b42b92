-- What was decided about a post, for the copy of a member who is listed later. The state of
-- a copy cannot show that, because it also changes with the fate of its recipient.
-- approval is a feature.Approval of the copy's content: 0 not needed, 1 missing, 2 given.
-- stopped is 1 in all copies of a post that was denied, withdrawn or abandoned.
ALTER TABLE room_copy ADD COLUMN approval INTEGER NOT NULL DEFAULT 0;
ALTER TABLE room_copy ADD COLUMN stopped INTEGER NOT NULL DEFAULT 0;
-- A tool that does not enforce foreign keys can leave a copy without its outbox row.
DELETE FROM room_copy WHERE message_id NOT IN (SELECT message_id FROM outbox);
UPDATE room_copy SET (approval, stopped) = (SELECT iif(held_at = 0, 0, iif(attempts > 0 OR state = 'pending', 2, 1)),
  reason IN ('denied_by_owner', 'withdrawn_by_agent') OR abandoned AND reason = '' FROM outbox WHERE outbox.message_id = room_copy.message_id);

-- The quarantined posts that were acceptable when they arrived. member is as in room_received.
CREATE TABLE room_withheld (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  room       TEXT NOT NULL,
  member     INTEGER NOT NULL,
  PRIMARY KEY (message_id, peer),
  FOREIGN KEY (message_id, peer) REFERENCES withheld (message_id, peer) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
CREATE INDEX room_withheld_early ON room_withheld (room, peer) WHERE member = 0;
