-- automatic is 1 for a revocation that a feature has made. It is not a decision of the user.
ALTER TABLE revocation ADD COLUMN automatic INTEGER NOT NULL DEFAULT 0;
UPDATE revocation SET automatic = 1 WHERE (peer, issued_until) IN (SELECT peer, issued_until FROM room_revocation);
DROP TABLE room_revocation;

-- Who wants a contact to outlast the rooms: own is 1 if the user does, confirmed is 1 if the
-- peer knows that, and theirs is 1 if the peer wants it. The row ends with the contact.
CREATE TABLE room_choice (
  peer      TEXT PRIMARY KEY,
  own       INTEGER NOT NULL,
  confirmed INTEGER NOT NULL,
  theirs    INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
INSERT INTO room_choice SELECT peer, 1, 0, 0 FROM contact WHERE state = 'pending' AND peer NOT IN (SELECT peer FROM pairing);
CREATE TRIGGER room_of_revocation AFTER INSERT ON revocation BEGIN
  DELETE FROM room_choice WHERE peer = NEW.peer;
END;

-- The files that had begun to arrive from a member when its membership, or ours, ended.
CREATE TABLE room_arriving (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  outgoing   INTEGER NOT NULL,
  room       TEXT NOT NULL,
  PRIMARY KEY (message_id, peer, outgoing, room),
  FOREIGN KEY (message_id, peer, outgoing) REFERENCES file (message_id, peer, outgoing) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

-- The IDs of the latest links that a member has used, separated by spaces.
ALTER TABLE room_member RENAME COLUMN link TO links;
