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
