-- The peers for whom copies of posts wait, or have waited; see core/delivery/parking.go.
CREATE TABLE absent_peer (
  peer       TEXT PRIMARY KEY,
  probe      TEXT NOT NULL,    -- the copy that stays on the retry schedule, or '' after the peer's return
  held_until INTEGER NOT NULL, -- until then, a relay holds a packet of every parked copy
  resumed_at INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The messages that a peer could not decrypt; see core/delivery/resend.go.
CREATE TABLE undecrypted (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  issued_at  INTEGER NOT NULL, -- of the peer's descriptor at the last rejection
  resends    INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- A copy may wait for 90 days, and the search for expired messages must not read it.
DROP INDEX outbox_started;
CREATE INDEX outbox_started ON outbox (first_attempt_at) WHERE state = 'pending' AND attempts > 0 AND (deadline = 0 OR type = 'ace-toolkit:file:1');

-- The texts of posts that an earlier release has queued also wait for 90 days, unless they have
-- their own lifetime. The default was 30 days with reconnect, and otherwise no deadline, which means
-- 7 days from the first attempt. A chosen lifetime of 30 days cannot be told from the default.
UPDATE outbox SET deadline = max(created_at + 90 * 86400, first_attempt_at + 7 * 86400)
  WHERE message_id IN (SELECT message_id FROM room_copy) AND type = 'ace:text:1' AND state IN ('pending', 'pending_approval')
    AND deadline IN (0, created_at + 30 * 86400, held_at + 30 * 86400);
