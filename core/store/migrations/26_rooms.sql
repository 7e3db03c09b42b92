-- The tables of package room. Times are Unix seconds. term and number are those of the
-- roster in force; see room.roster.
CREATE TABLE room (
  id     TEXT PRIMARY KEY,
  name   TEXT NOT NULL UNIQUE,
  title  TEXT NOT NULL,
  state  TEXT NOT NULL,
  owner  TEXT NOT NULL,
  term   INTEGER NOT NULL,
  number INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The key with which this identity recognises its own rosters after a restore.
CREATE TABLE room_key (
  room   TEXT PRIMARY KEY,
  sealed BLOB NOT NULL
) STRICT, WITHOUT ROWID;

-- Present and former members, including this identity. link is the link that admitted the
-- member. reported is 1 once the member has confirmed a roster. introduce_at is when to
-- offer the member a permit, or 0. catch_up is 1 until it has been sent the posts it missed.
CREATE TABLE room_member (
  room         TEXT NOT NULL,
  peer         TEXT NOT NULL,
  name         TEXT NOT NULL,
  relay        TEXT NOT NULL,
  joined       INTEGER NOT NULL,
  joined_at    INTEGER NOT NULL,
  gone         INTEGER NOT NULL,
  link         TEXT NOT NULL DEFAULT '',
  reported     INTEGER NOT NULL DEFAULT 0,
  introduce_at INTEGER NOT NULL DEFAULT 0,
  catch_up     INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (room, peer)
) STRICT, WITHOUT ROWID;
CREATE INDEX room_member_peer ON room_member (peer);
CREATE INDEX room_member_introduce ON room_member (introduce_at) WHERE introduce_at > 0;
CREATE INDEX room_member_catch_up ON room_member (catch_up) WHERE catch_up = 1;

-- The newest roster of each identity that has sent one, including this identity.
CREATE TABLE room_roster (
  room   TEXT NOT NULL,
  sender TEXT NOT NULL,
  number INTEGER NOT NULL,
  json   BLOB NOT NULL,
  PRIMARY KEY (room, sender)
) STRICT;

-- Invitations to contacts (outgoing = 1) and from them. name and own_name are set when this
-- identity accepts. joined is not 0 if the inviter's roster already lists this identity.
CREATE TABLE room_invitation (
  room       TEXT NOT NULL,
  peer       TEXT NOT NULL,
  outgoing   INTEGER NOT NULL,
  title      TEXT NOT NULL,
  members    INTEGER NOT NULL,
  expires_at INTEGER NOT NULL,
  name       TEXT NOT NULL DEFAULT '',
  own_name   TEXT NOT NULL DEFAULT '',
  joined     INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (room, peer, outgoing)
) STRICT, WITHOUT ROWID;
CREATE INDEX room_invitation_peer ON room_invitation (peer);
CREATE INDEX room_invitation_expiry ON room_invitation (expires_at);

-- The pairings that have put somebody into a room. Each does so once. room is '' for a
-- join whose failure has been reported.
CREATE TABLE room_pairing (
  pairing TEXT PRIMARY KEY,
  room    TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- Control messages that are queued again until they arrive. message_id is '' before the
-- first one is queued.
CREATE TABLE room_task (
  peer       TEXT NOT NULL,
  room       TEXT NOT NULL,
  type       TEXT NOT NULL,
  message_id TEXT NOT NULL,
  expires_at INTEGER NOT NULL,
  PRIMARY KEY (peer, room, type)
) STRICT, WITHOUT ROWID;

-- Members' permits that have been forwarded to this identity and not yet used.
CREATE TABLE room_permit (
  room      TEXT NOT NULL,
  forwarder TEXT NOT NULL,
  issuer    TEXT NOT NULL,
  permit    BLOB NOT NULL,
  stored_at INTEGER NOT NULL,
  try_at    INTEGER NOT NULL,
  PRIMARY KEY (room, forwarder, issuer)
) STRICT;
CREATE INDEX room_permit_due ON room_permit (try_at);

-- The peers that only rooms have admitted. review is 1 if the peer may share no room any
-- more. revoked_until is that of the revocation with which the admission was ended, or 0.
CREATE TABLE room_contact (
  peer          TEXT PRIMARY KEY,
  review        INTEGER NOT NULL,
  revoked_until INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX room_contact_review ON room_contact (review) WHERE review = 1;

-- The received messages that name a room. member is 0 until the sender is on the roster.
CREATE TABLE room_received (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  room       TEXT NOT NULL,
  post       TEXT NOT NULL,
  member     INTEGER NOT NULL,
  PRIMARY KEY (message_id, peer),
  FOREIGN KEY (message_id, peer) REFERENCES message (message_id, peer) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX room_received_post ON room_received (room, post, peer);
CREATE INDEX room_received_early ON room_received (room, peer) WHERE member = 0;

-- The copies of this identity's posts, one for each member. All have the time of the first.
-- sender says whose rules of the policy apply.
CREATE TABLE room_copy (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  peer       TEXT NOT NULL,
  room       TEXT NOT NULL,
  post       TEXT NOT NULL,
  written_at INTEGER NOT NULL,
  sender     TEXT NOT NULL
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX room_copy_post ON room_copy (room, post, peer);
CREATE INDEX room_copy_written ON room_copy (room, written_at);

-- The names that rooms give: ROOM/MEMBER for a member, and ROOM for 'room/' and the room's ID.
-- They count only where no petname does. former is 1 if the membership has ended.
CREATE TABLE alias (
  name   TEXT PRIMARY KEY,
  peer   TEXT NOT NULL,
  former INTEGER NOT NULL,
  room   TEXT NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX alias_peer ON alias (peer, former, name);
CREATE INDEX alias_room ON alias (room);
