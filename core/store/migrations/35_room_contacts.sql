-- The memberships that have ended while the contact that they made goes on. A row is deleted
-- when that contact ends or no longer rests on the room.
CREATE TABLE room_departure (
  peer TEXT NOT NULL,
  room TEXT NOT NULL,
  PRIMARY KEY (peer, room)
) STRICT, WITHOUT ROWID;

-- An unblocked member is due an introduction. Every path that removes a block logs this event.
CREATE TRIGGER room_of_unblock AFTER INSERT ON audit WHEN NEW.event = 'contact.unblocked' BEGIN
  UPDATE room_member SET introduce_at = NEW.at WHERE peer = NEW.peer AND NOT gone;
END;

-- The revocations with which rooms have ended a contact. Unlike those of the user, they do not
-- keep the peer out of a later room.
CREATE TABLE room_revocation (
  peer         TEXT PRIMARY KEY,
  issued_until INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
INSERT INTO room_revocation SELECT peer, revoked_until FROM room_contact WHERE revoked_until <> 0;

-- A row of room_contact is the rooms' claim on a contact. It is deleted when that contact ends,
-- and when the user makes the contact their own. Until answer_by, the peer may still answer an
-- invitation that was withdrawn.
DELETE FROM room_contact WHERE revoked_until <> 0 OR peer IN (SELECT peer FROM petname)
  OR peer IN (SELECT peer FROM pairing WHERE state = 'paired' AND id NOT IN (SELECT pairing FROM room_pairing));
ALTER TABLE room_contact RENAME COLUMN revoked_until TO answer_by;
UPDATE room_contact SET review = 1;
