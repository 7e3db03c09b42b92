-- The schema at snapshotVersion, which a test compares with the migrations up to it.
-- A new store starts here and then runs the later migrations. To change the schema,
-- add a migration.
--
-- Times are Unix seconds. peer is always a full ACE ID. A column named sealed is
-- encrypted with a subkey of the vault key (see seal.go).

-- Single values: name -> integer.
--   handled          message numbers that belong to handled or removed messages
--   message_removed  the highest number of a message that was removed while newest
--   unhandled_again  how often a message was reset to unhandled
--   sender_horizons  the rows of seen_horizon
--   quarantine       the number last given to a packet or a message in quarantine
CREATE TABLE counter (
  name  TEXT PRIMARY KEY,
  value INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
INSERT INTO counter VALUES ('handled', 0), ('message_removed', 0), ('quarantine', 0), ('sender_horizons', 0), ('unhandled_again', 0);
INSERT INTO counter VALUES ('mail_position', 0), ('inbox_messages', 0), ('inbox_unread', 0),
  ('archive_messages', 0), ('archive_unread', 0), ('trash_messages', 0), ('trash_unread', 0);
INSERT INTO counter VALUES ('quiet', 0);

-- Single texts: name -> text.
CREATE TABLE note (
  name  TEXT PRIMARY KEY,
  value TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- The verified key event log of each peer, never pruned (01#pinning).
CREATE TABLE pin (
  peer       TEXT PRIMARY KEY,
  kel        BLOB NOT NULL,
  fetched_at INTEGER NOT NULL
) STRICT;

-- When a packet last made the receiver refresh a pin (06#receive-pipeline step 3).
CREATE TABLE pin_refresh (
  peer TEXT PRIMARY KEY,
  at   INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The newest verified PublishedAgent of each peer (04#caching).
CREATE TABLE descriptor (
  peer TEXT PRIMARY KEY,
  raw  BLOB NOT NULL
) STRICT;

-- The newest verified CardBundle of each identity. It is also the horizon that
-- later records must not precede (04#card-record).
CREATE TABLE card (
  peer          TEXT PRIMARY KEY,
  issued_at     INTEGER NOT NULL,
  claims_digest TEXT NOT NULL,
  raw           BLOB NOT NULL
) STRICT;

-- Permanent pins of (home, handle) to a peer (04#card-record).
CREATE TABLE handle_pin (
  home   TEXT NOT NULL,
  handle TEXT NOT NULL,
  peer   TEXT NOT NULL,
  PRIMARY KEY (home, handle)
) STRICT, WITHOUT ROWID;
CREATE INDEX handle_pin_peer ON handle_pin (peer, home);

-- Local names of peers.
CREATE TABLE petname (
  name TEXT PRIMARY KEY,
  peer TEXT NOT NULL UNIQUE
) STRICT, WITHOUT ROWID;

-- The admission table (05#05--admission). expires_at is 0 for a permanent entry.
-- permit_under is the delegation that signed the newest issued permit.
-- prekey_lost_until is how long the peer may still use a lost prekey. Together
-- they identify the peers due a refresh. unanswered is 1 while a request to the
-- peer has had no answer.
-- reply_profile is the profile of a request that was accepted without a decision, until a
-- relay accepts the reply. Otherwise it is ''.
CREATE TABLE contact (
  peer              TEXT PRIMARY KEY,
  state             TEXT NOT NULL,
  profile           TEXT NOT NULL,
  since             INTEGER NOT NULL,
  expires_at        INTEGER NOT NULL,
  permit_under      TEXT NOT NULL DEFAULT '',
  prekey_lost_until INTEGER NOT NULL DEFAULT 0,
  unanswered        INTEGER NOT NULL DEFAULT 0,
  reply_profile TEXT NOT NULL DEFAULT ''
) STRICT, WITHOUT ROWID;
CREATE INDEX contact_permit ON contact (permit_under) WHERE state = 'admitted';
CREATE INDEX contact_expiry ON contact (expires_at) WHERE expires_at <> 0;
CREATE INDEX contact_prekey_lost ON contact (prekey_lost_until) WHERE state = 'admitted' AND prekey_lost_until <> 0;
CREATE INDEX contact_unanswered ON contact (unanswered) WHERE unanswered = 1;
CREATE INDEX contact_reply ON contact (reply_profile) WHERE reply_profile > '';

-- Held contact requests in the order they were received (05#flow).
CREATE TABLE request (
  seq         INTEGER PRIMARY KEY AUTOINCREMENT,
  peer        TEXT NOT NULL UNIQUE,
  sealed      BLOB NOT NULL,
  received_at INTEGER NOT NULL
) STRICT;

-- The newest permit issued to and held from each peer (05#delivery-permits).
-- reconnect_until is nonzero in a held permit that was found invalid: when the
-- attempts to reconnect end.
CREATE TABLE permit (
  peer       TEXT NOT NULL,
  direction  TEXT NOT NULL CHECK (direction IN ('issued', 'held')),
  raw        BLOB NOT NULL,
  issued_at  INTEGER NOT NULL,
  expires_at INTEGER NOT NULL,
  delegation TEXT NOT NULL DEFAULT '',
  reconnect_until INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (peer, direction)
) STRICT;
CREATE INDEX permit_ending ON permit (expires_at);
CREATE INDEX permit_lapsed ON permit (reconnect_until) WHERE reconnect_until <> 0;

-- Block decisions (05#blocks) to register at the identity's relay. posted is the
-- relay that the decision was last submitted to, and settled the one that gave a
-- final response; both are '' until then. superseded means that the relay holds a
-- later decision. A row is kept after unblocking, for its revision.
CREATE TABLE block (
  peer       TEXT PRIMARY KEY,
  blocked    INTEGER NOT NULL,
  revision   INTEGER NOT NULL,
  posted     TEXT NOT NULL,
  settled    TEXT NOT NULL,
  superseded INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX block_settled ON block (settled);

-- This identity's latest signed documents. relay is the relay that confirmed the
-- document, or ''.
CREATE TABLE own (
  kind      TEXT PRIMARY KEY CHECK (kind IN ('descriptor', 'card')),
  issued_at INTEGER NOT NULL,
  raw       BLOB NOT NULL,
  relay     TEXT NOT NULL
) STRICT;

-- The last registration at each relay (07#registration).
CREATE TABLE registration (
  relay     TEXT PRIMARY KEY,
  timestamp INTEGER NOT NULL,
  kel_end   TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- X-Wing keys of this identity (04#prekey, 04#peer-prekeys): peer is '' for
-- those of the descriptor. at is the time of generation of a current key, of
-- supersession of a superseded one, and of the last packet that carried an
-- offered or in-use one.
CREATE TABLE prekey (
  id         TEXT PRIMARY KEY,
  peer       TEXT NOT NULL,
  slot       TEXT NOT NULL CHECK (slot IN ('current', 'superseded', 'offered', 'in_use')),
  public_key BLOB NOT NULL,
  sealed     BLOB NOT NULL,
  at         INTEGER NOT NULL
) STRICT;
CREATE INDEX prekey_peer ON prekey (peer);
CREATE INDEX prekey_ending ON prekey (at) WHERE slot <> 'current';

-- The peer prekey held of each peer (04#peer-prekeys).
CREATE TABLE held_prekey (
  peer       TEXT PRIMARY KEY,
  public_key BLOB NOT NULL,
  timestamp  INTEGER NOT NULL,
  pin        TEXT NOT NULL
) STRICT;

-- The Outbox (06#outbox-sender). state is pending_approval, pending, delivered,
-- rejected or expired. Times are 0 until set. held_until is when a message is
-- rejected unless approved. Package delivery defines the values of reason.
-- deadline is when the sender wants the retries to stop, or 0. claimed_by is the
-- process that holds the claim.
-- 1 while a message is stopped because it was unfinished when a backup was made.
-- control is 1 for a message that a feature has queued for its own purposes. Such a
-- message is not mail and causes no news.
-- secret names the kind and the place of the secret for which a message was held, or is ''.
-- It has no part of the secret.
CREATE TABLE outbox (
  seq              INTEGER PRIMARY KEY AUTOINCREMENT,
  message_id       TEXT NOT NULL UNIQUE,
  peer             TEXT NOT NULL,
  sealed           BLOB NOT NULL,
  type             TEXT NOT NULL,
  thread_id        TEXT NOT NULL,
  request_id       TEXT NOT NULL,
  created_at       INTEGER NOT NULL,
  state            TEXT NOT NULL,
  attempts         INTEGER NOT NULL DEFAULT 0,
  first_attempt_at INTEGER NOT NULL DEFAULT 0,
  next_attempt_at  INTEGER NOT NULL,
  claimed_until    INTEGER NOT NULL DEFAULT 0,
  prekey           TEXT NOT NULL DEFAULT '',
  prekey_is_peer   INTEGER NOT NULL DEFAULT 0,
  relay            TEXT NOT NULL DEFAULT '',
  settled_at       INTEGER NOT NULL DEFAULT 0,
  abandoned        INTEGER NOT NULL DEFAULT 0,
  remote_code      TEXT NOT NULL DEFAULT '',
  last_error       TEXT NOT NULL DEFAULT '',
  held_at          INTEGER NOT NULL DEFAULT 0,
  held_until       INTEGER NOT NULL DEFAULT 0,
  reason           TEXT NOT NULL DEFAULT '',
  deadline         INTEGER NOT NULL DEFAULT 0,
  claimed_by       TEXT NOT NULL DEFAULT '',
  restored INTEGER NOT NULL DEFAULT 0,
  control INTEGER NOT NULL DEFAULT 0,
  secret TEXT NOT NULL DEFAULT '',
  valid_until INTEGER NOT NULL DEFAULT 0,
  enforced INTEGER NOT NULL DEFAULT 0
) STRICT;
CREATE INDEX outbox_due ON outbox (next_attempt_at) WHERE state = 'pending';
CREATE UNIQUE INDEX outbox_request ON outbox (peer, request_id) WHERE request_id <> '';
CREATE INDEX outbox_thread_pending ON outbox (peer, thread_id, type) WHERE state = 'pending' AND thread_id <> '';
CREATE INDEX outbox_thread ON outbox (peer, thread_id) WHERE thread_id <> '';
CREATE INDEX outbox_started ON outbox (first_attempt_at) WHERE state = 'pending' AND attempts > 0 AND (deadline = 0 OR type = 'ace-toolkit:file:1');
CREATE INDEX outbox_deadline ON outbox (deadline) WHERE state = 'pending' AND deadline <> 0;
CREATE INDEX outbox_settled ON outbox (settled_at) WHERE state <> 'pending';
CREATE INDEX outbox_held ON outbox (held_until) WHERE state = 'pending_approval';
CREATE INDEX outbox_first ON outbox (peer, seq) WHERE state = 'pending' AND attempts = 0;
-- Finds the request IDs to release without reading the older history.
CREATE INDEX outbox_request_settled ON outbox (settled_at) WHERE request_id <> '';
CREATE INDEX outbox_control ON outbox (settled_at) WHERE control;
-- The lifetime of a file starts before its message has an attempt, with that of its content.
CREATE INDEX outbox_unattempted_file ON outbox (first_attempt_at) WHERE state = 'pending' AND attempts = 0 AND type = 'ace-toolkit:file:1';

-- The first and latest attempts of each Outbox message, with the relay's HTTP
-- status and error code (0 and '' for none).
CREATE TABLE attempt (
  message_id        TEXT NOT NULL REFERENCES outbox (message_id) ON DELETE CASCADE,
  number            INTEGER NOT NULL,
  at                INTEGER NOT NULL,
  relay             TEXT NOT NULL,
  status            INTEGER NOT NULL,
  code              TEXT NOT NULL,
  remote_code       TEXT NOT NULL,
  prekey            TEXT NOT NULL,
  prekey_is_peer    INTEGER NOT NULL,
  permit_expires_at INTEGER NOT NULL,
  next_attempt_at   INTEGER NOT NULL,
  failures          TEXT NOT NULL DEFAULT '',
  cut_short INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (message_id, number)
) STRICT, WITHOUT ROWID;

-- Receipts that were applied, each at most once (06#outbox-sender).
CREATE TABLE applied_receipt (
  message_id TEXT NOT NULL REFERENCES outbox (message_id) ON DELETE CASCADE,
  outcome    TEXT NOT NULL,
  prekey     TEXT NOT NULL,
  PRIMARY KEY (message_id, outcome, prekey)
) STRICT, WITHOUT ROWID;

-- The delivery records, which are the inbox too (06#receive-pipeline step 10).
-- handled_run is the attempt of a handler that set the mark, 0 for the owner's.
CREATE TABLE message (
  seq         INTEGER PRIMARY KEY,
  message_id  TEXT NOT NULL,
  peer        TEXT NOT NULL,
  type        TEXT NOT NULL,
  thread_id   TEXT NOT NULL,
  sealed      BLOB NOT NULL,
  sent_at     INTEGER NOT NULL,
  received_at INTEGER NOT NULL,
  handled     INTEGER NOT NULL DEFAULT 0,
  handled_at  INTEGER NOT NULL DEFAULT 0,
  handled_run INTEGER NOT NULL DEFAULT 0,
  quiet INTEGER NOT NULL DEFAULT 0,
  written_at INTEGER NOT NULL DEFAULT 0,
  valid_until INTEGER NOT NULL DEFAULT 0,
  UNIQUE (message_id, peer)
) STRICT;
CREATE INDEX message_unhandled ON message (seq) WHERE handled = 0;
CREATE INDEX message_handled_at ON message (received_at) WHERE handled <> 0;
-- Questions and replies have threads of their own; package threadid defines the IDs.
CREATE INDEX message_thread ON message (peer, thread_id) WHERE thread_id <> '';
CREATE INDEX message_waiting ON message (seq) WHERE handled = 0 AND quiet = 0;

-- The handler attempts for unhandled messages. A message without a row has not
-- been tried.
CREATE TABLE handling (
  message_id      TEXT NOT NULL,
  peer            TEXT NOT NULL,
  attempts        INTEGER NOT NULL,
  failures        INTEGER NOT NULL,
  started_at      INTEGER NOT NULL,
  running         INTEGER NOT NULL,
  last_exit       INTEGER NOT NULL,
  last_error      TEXT NOT NULL,
  next_attempt_at INTEGER NOT NULL,
  given_up        INTEGER NOT NULL,
  PRIMARY KEY (message_id, peer)
) STRICT, WITHOUT ROWID;

-- Messages that the policy has quarantined. They are delivery records like those
-- in message, but lists, streams and handlers do not see them.
CREATE TABLE withheld (
  number      INTEGER PRIMARY KEY,
  message_id  TEXT NOT NULL,
  peer        TEXT NOT NULL,
  type        TEXT NOT NULL,
  thread_id   TEXT NOT NULL,
  sealed      BLOB NOT NULL,
  sent_at     INTEGER NOT NULL,
  received_at INTEGER NOT NULL,
  written_at INTEGER NOT NULL DEFAULT 0,
  valid_until INTEGER NOT NULL DEFAULT 0,
  UNIQUE (message_id, peer)
) STRICT;

-- The seen store (06#deduplication), sorted by sender. The smallest entry is found
-- through seen_sender.earliest.
CREATE TABLE seen (
  peer       TEXT NOT NULL,
  timestamp  INTEGER NOT NULL,
  message_id TEXT NOT NULL,
  PRIMARY KEY (peer, timestamp, message_id)
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX seen_message ON seen (message_id, peer);

-- Each sender's totals in seen. The row with peer '' counts all entries.
CREATE TABLE seen_sender (
  peer     TEXT PRIMARY KEY,
  entries  INTEGER NOT NULL,
  earliest INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX seen_sender_earliest ON seen_sender (earliest, peer) WHERE peer <> '';
INSERT INTO seen_sender VALUES ('', 0, 0);

-- The horizons of senders (06#deduplication).
CREATE TABLE seen_horizon (
  peer    TEXT PRIMARY KEY,
  horizon INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX seen_horizon_order ON seen_horizon (horizon, peer);

-- Fetches of inbox entries that ended in retry (06#receive-pipeline).
CREATE TABLE fetch (
  stream_id TEXT PRIMARY KEY,
  retries   INTEGER NOT NULL,
  at        INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- Entries given up after MAX_FETCH_ATTEMPTS (06#receive-pipeline).
-- unreceipted marks one that was processed, but whose receipt could not be sent.
CREATE TABLE quarantine (
  seq         INTEGER PRIMARY KEY AUTOINCREMENT,
  stream_id   TEXT NOT NULL,
  packet      BLOB NOT NULL,
  code        TEXT NOT NULL,
  at          INTEGER NOT NULL,
  unreceipted INTEGER NOT NULL DEFAULT 0
) STRICT;

-- A thread of the rules of one profile with one peer. opener is the ACE ID that
-- sent the first entry; sent is 1 once this identity has sent one; head_at is the
-- timestamp of the last one.
CREATE TABLE thread (
  profile   TEXT NOT NULL,
  peer      TEXT NOT NULL,
  thread_id TEXT NOT NULL,
  state     TEXT NOT NULL,
  final     INTEGER NOT NULL,
  opener    TEXT NOT NULL,
  sent      INTEGER NOT NULL,
  entries   INTEGER NOT NULL,
  head_at   INTEGER NOT NULL,
  PRIMARY KEY (profile, peer, thread_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX thread_open ON thread (profile, peer, final);
CREATE INDEX thread_deletable ON thread (profile, head_at) WHERE final = 1 OR sent = 0;

-- The history of a thread: the accepted messages, numbered from 1. dropped is 1 if
-- the message was removed from quarantine without being released.
CREATE TABLE thread_entry (
  profile    TEXT NOT NULL,
  peer       TEXT NOT NULL,
  thread_id  TEXT NOT NULL,
  position   INTEGER NOT NULL,
  type       TEXT NOT NULL,
  message_id TEXT NOT NULL,
  timestamp  INTEGER NOT NULL,
  sender     TEXT NOT NULL,
  dropped    INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (profile, peer, thread_id, position),
  UNIQUE (profile, peer, sender, message_id),
  FOREIGN KEY (profile, peer, thread_id) REFERENCES thread ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
CREATE INDEX thread_entry_message ON thread_entry (message_id);

-- The audit log, with the events of package audit: '' and 0 where a member does
-- not apply.
CREATE TABLE audit (
  seq        INTEGER PRIMARY KEY AUTOINCREMENT,
  at         INTEGER NOT NULL,
  event      TEXT NOT NULL,
  code       TEXT NOT NULL,
  peer       TEXT NOT NULL,
  message_id TEXT NOT NULL,
  relay      TEXT NOT NULL,
  kel_seq    INTEGER NOT NULL,
  expires_at INTEGER NOT NULL,
  count      INTEGER NOT NULL
) STRICT;

CREATE TABLE mail (
  source     INTEGER PRIMARY KEY,
  position   INTEGER NOT NULL,
  peer       TEXT NOT NULL,
  thread_id  TEXT NOT NULL,
  type       TEXT NOT NULL,
  at         INTEGER NOT NULL,
  seen       INTEGER NOT NULL,
  folder     TEXT NOT NULL,
  trashed_at INTEGER NOT NULL
) STRICT;
CREATE INDEX mail_folder ON mail (folder, position);
CREATE INDEX mail_conversation ON mail (peer, thread_id, folder, position);

-- The totals of each conversation in each folder. unseen counts both directions,
-- unread only received messages. newest is the highest position.
CREATE TABLE conversation (
  peer      TEXT NOT NULL,
  thread_id TEXT NOT NULL,
  folder    TEXT NOT NULL,
  messages  INTEGER NOT NULL,
  unseen    INTEGER NOT NULL,
  unread    INTEGER NOT NULL,
  newest    INTEGER NOT NULL,
  PRIMARY KEY (peer, thread_id, folder)
) STRICT, WITHOUT ROWID;
CREATE INDEX conversation_order ON conversation (folder, newest);

-- The unsent text of each conversation.
CREATE TABLE draft (
  peer       TEXT NOT NULL,
  thread_id  TEXT NOT NULL,
  updated_at INTEGER NOT NULL,
  sealed     BLOB NOT NULL,
  answers_id TEXT NOT NULL DEFAULT '',
  answers_peer TEXT NOT NULL DEFAULT '',
  PRIMARY KEY (peer, thread_id)
) STRICT;

-- Revoked contacts. A permit issued to the peer at or before issued_until does not
-- readmit it. permit is the peer's permit while its notice is unsent, else empty.
-- automatic is 1 for a revocation that a feature has made. It is not a decision of the user.
CREATE TABLE revocation (
  peer         TEXT PRIMARY KEY,
  issued_until INTEGER NOT NULL,
  permit       BLOB NOT NULL,
  automatic INTEGER NOT NULL DEFAULT 0
) STRICT;

-- Received messages that the owner has deleted while their sender may still retry
-- them. at is when they were deleted.
CREATE TABLE deleted (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  at         INTEGER NOT NULL,
  PRIMARY KEY (message_id, peer)
) STRICT, WITHOUT ROWID;
CREATE INDEX deleted_at ON deleted (at);

-- The mesh neighbours that have confirmed custody of an Outbox message.
CREATE TABLE outbox_custodians (
  message_id   TEXT NOT NULL REFERENCES outbox (message_id) ON DELETE CASCADE,
  custodian    TEXT NOT NULL,
  confirmed_at INTEGER NOT NULL,
  expires_at   INTEGER NOT NULL,
  PRIMARY KEY (message_id, custodian)
) STRICT, WITHOUT ROWID;

-- The content of file messages, sent (outgoing = 1) and received. blob names the
-- encrypted copy in the files folder, and is '' once that is deleted. parts counts
-- the parts that are confirmed or stored. sealed holds the copy's key. used is what
-- a received file counts towards the quota: its stored parts and its caption.
-- way is how a file's content moves: 'parts', 'upload', or '' until the sender has chosen.
-- due_at is when the download of an incoming file, or the receipt for its outcome, is next
-- attempted. It is 0 if neither is pending.
CREATE TABLE file (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  outgoing   INTEGER NOT NULL,
  state      TEXT NOT NULL,
  size       INTEGER NOT NULL,
  parts      INTEGER NOT NULL,
  blob       TEXT NOT NULL,
  started_at INTEGER NOT NULL,
  updated_at INTEGER NOT NULL,
  sealed     BLOB NOT NULL,
  used       INTEGER NOT NULL DEFAULT 0,
  way TEXT NOT NULL DEFAULT 'parts',
  due_at INTEGER NOT NULL DEFAULT 0,
  UNIQUE (message_id, peer, outgoing)
) STRICT;
CREATE INDEX file_unfinished ON file (outgoing, state);
CREATE INDEX file_blob ON file (blob);
CREATE INDEX file_of_peer ON file (peer, outgoing, state, size > 786432);
CREATE INDEX file_due ON file (due_at) WHERE due_at > 0;
CREATE INDEX file_to_upload ON file (peer, way) WHERE outgoing = 1 AND state = 'open' AND way <> 'parts';

-- The parts that await a receipt, in the order they were sent. part is -1 for a sync.
-- packets and bytes are what one occupies at a relay. relay is the one that accepted it,
-- or '' for a link. claimed_by names the process that is still posting it.
CREATE TABLE file_flight (
  seq        INTEGER PRIMARY KEY,
  message_id TEXT NOT NULL UNIQUE,
  file_id    TEXT NOT NULL,
  peer       TEXT NOT NULL,
  part       INTEGER NOT NULL,
  packets    INTEGER NOT NULL DEFAULT 1,
  bytes      INTEGER NOT NULL DEFAULT 0,
  relay      TEXT NOT NULL DEFAULT '',
  claimed_by TEXT NOT NULL DEFAULT ''
) STRICT;
CREATE INDEX file_flight_peer ON file_flight (peer, packets, bytes);
CREATE INDEX file_flight_file ON file_flight (file_id);
CREATE INDEX file_flight_sync ON file_flight (peer) WHERE part < 0;
CREATE INDEX file_flight_claimed ON file_flight (peer) WHERE claimed_by <> '';

-- Copies to remove from the files folder, unless a row of file names them.
CREATE TABLE file_garbage (blob TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;

-- What the outgoing files to one peer share; see FileRoute.
CREATE TABLE file_route (
  peer           TEXT PRIMARY KEY,
  posted_at      INTEGER NOT NULL,
  heard_at       INTEGER NOT NULL,
  sync_file      TEXT NOT NULL,
  window_packets INTEGER NOT NULL,
  window_bytes   INTEGER NOT NULL,
  limited_relay  TEXT NOT NULL,
  limited_bytes  INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The totals of the received files of each peer. declared is what its open files lack.
CREATE TABLE file_usage (
  peer     TEXT PRIMARY KEY,
  used     INTEGER NOT NULL,
  declared INTEGER NOT NULL,
  arriving INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- What has happened to messages and contacts, in commit order. news.go lists the
-- kinds. Triggers add the rows, so that no writer can omit one.
CREATE TABLE news (
  seq        INTEGER PRIMARY KEY AUTOINCREMENT,
  at         INTEGER NOT NULL,
  kind       TEXT NOT NULL,
  peer       TEXT NOT NULL,
  message_id TEXT NOT NULL,
  code       TEXT NOT NULL
) STRICT;

-- The last row of news that each named reader has been given.
CREATE TABLE news_cursor (
  name TEXT PRIMARY KEY,
  seq  INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The messages of the last day that agents and handlers queued without approval.
CREATE TABLE automatic (
  peer TEXT NOT NULL,
  at   INTEGER NOT NULL
) STRICT;
CREATE INDEX automatic_at ON automatic (at, peer);

-- The automatic replies to a peer since the owner last wrote to it. answered is 1
-- if the peer has written since the newest automatic message.
CREATE TABLE reply_chain (
  peer       TEXT PRIMARY KEY,
  replies    INTEGER NOT NULL,
  started_at INTEGER NOT NULL,
  last_at    INTEGER NOT NULL,
  answered   INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX reply_chain_last ON reply_chain (last_at);

-- Who wrote a message that was held for approval, its content before the owner
-- edited it, and the owner's reason for denying it. Both are sealed, or empty.
CREATE TABLE review (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  sender     TEXT NOT NULL,
  original   BLOB NOT NULL,
  note       BLOB NOT NULL
) STRICT;

-- Pairing links that this identity has made (joining = 0) or has used (joining = 1).
-- peer is '' until somebody uses the link. sealed holds the secret and the names.
CREATE TABLE pairing (
  id         TEXT PRIMARY KEY,
  joining    INTEGER NOT NULL,
  state      TEXT NOT NULL,
  peer       TEXT NOT NULL,
  created_at INTEGER NOT NULL,
  expires_at INTEGER NOT NULL,
  sealed     BLOB NOT NULL
) STRICT;
CREATE INDEX pairing_peer ON pairing (peer);

-- When a relay last accepted a contact request that is repeated until it is answered.
-- When a request last found the peer away, or 0.
CREATE TABLE repeated_request (
  peer TEXT PRIMARY KEY,
  at   INTEGER NOT NULL,
  failed_at INTEGER NOT NULL DEFAULT 0
) STRICT, WITHOUT ROWID;

-- The copies that are, or may be, at this identity's relays. A row is written before the
-- first byte leaves, and is deleted after the relay has released the upload. blob is '' once
-- no file needs it. claimed_by names the process that is uploading.
CREATE TABLE file_upload (
  id         TEXT PRIMARY KEY,
  relay      TEXT NOT NULL,
  blob       TEXT NOT NULL,
  done       INTEGER NOT NULL,
  claimed_by TEXT NOT NULL,
  put_at     INTEGER NOT NULL,
  release_at INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX file_upload_blob ON file_upload (blob);

-- The tables of package room. Times are Unix seconds. term and number are those of the
-- roster in force; see room.roster.
-- roster_term is the term of the roster in force. unconfirmed is 1 from a restore until another
-- member has stated its state.
CREATE TABLE room (
  id     TEXT PRIMARY KEY,
  name   TEXT NOT NULL UNIQUE,
  title  TEXT NOT NULL,
  state  TEXT NOT NULL,
  owner  TEXT NOT NULL,
  term   INTEGER NOT NULL,
  number INTEGER NOT NULL,
  roster_term INTEGER NOT NULL DEFAULT 0,
  unconfirmed INTEGER NOT NULL DEFAULT 0
) STRICT, WITHOUT ROWID;

-- Present and former members, including this identity. link is the link that admitted the
-- member. reported is 1 once the member has confirmed a roster. introduce_at is when to
-- offer the member a permit, or 0. catch_up is 1 until it has been sent the posts it missed.
-- peer_term and peer_number are the version that the member is known to have. stated and told are
-- the digests in the last sync from and to it. disputes is 1 if it has stated a change that it could
-- not prove. rejected_at is when its last rejection of a post was followed up.
CREATE TABLE room_member (
  room         TEXT NOT NULL,
  peer         TEXT NOT NULL,
  name         TEXT NOT NULL,
  relay        TEXT NOT NULL,
  joined       INTEGER NOT NULL,
  joined_at    INTEGER NOT NULL,
  gone         INTEGER NOT NULL,
  links         TEXT NOT NULL DEFAULT '',
  reported     INTEGER NOT NULL DEFAULT 0,
  introduce_at INTEGER NOT NULL DEFAULT 0,
  catch_up     INTEGER NOT NULL DEFAULT 0,
  peer_term INTEGER NOT NULL DEFAULT 0,
  peer_number INTEGER NOT NULL DEFAULT 0,
  stated TEXT NOT NULL DEFAULT '',
  told TEXT NOT NULL DEFAULT '',
  disputes INTEGER NOT NULL DEFAULT 0,
  rejected_at INTEGER NOT NULL DEFAULT 0,
  PRIMARY KEY (room, peer)
) STRICT, WITHOUT ROWID;
CREATE INDEX room_member_peer ON room_member (peer);
CREATE INDEX room_member_introduce ON room_member (introduce_at) WHERE introduce_at > 0;
CREATE INDEX room_member_catch_up ON room_member (catch_up) WHERE catch_up = 1;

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
  ends_at INTEGER NOT NULL,
  chosen INTEGER NOT NULL DEFAULT 0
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
-- The mailbox index files a room's posts in one conversation, whose peer is 'room/' and the
-- room's ID. Package room decides what a post is; these triggers follow its tables.
CREATE INDEX room_received_peer ON room_received (peer);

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

-- A process waits for the answer to this message in thread_id. It renews until, so that the
-- reservation of a killed process expires.
CREATE TABLE awaited (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  thread_id  TEXT NOT NULL,
  until      INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX awaited_thread ON awaited (thread_id);

-- The names under which an agent has run. local is 1 if it has run or written without a token.
CREATE TABLE agent (
  name  TEXT PRIMARY KEY,
  local INTEGER NOT NULL DEFAULT 0
) STRICT, WITHOUT ROWID;

-- Who queued a message. exchange is the key that the peer's answers have. agent is '' for
-- a sender without a name.
CREATE TABLE agent_outgoing (
  seq        INTEGER PRIMARY KEY,
  message_id TEXT NOT NULL UNIQUE REFERENCES outbox (message_id) ON DELETE CASCADE,
  peer       TEXT NOT NULL,
  exchange   TEXT NOT NULL,
  agent      TEXT NOT NULL,
  instance   TEXT NOT NULL
) STRICT;
CREATE INDEX agent_outgoing_exchange ON agent_outgoing (peer, exchange, agent <> '', seq);

-- Where a received message goes. A message without a row is for nobody in particular.
-- read_by is the instance that has read it since the claim, or '-' for a command. reported is the
-- state of which the owner was told.
CREATE TABLE agent_mail (
  message_id      TEXT NOT NULL,
  peer            TEXT NOT NULL,
  thread_id       TEXT NOT NULL DEFAULT '', -- '' in a row that only a claim has added
  agent           TEXT NOT NULL DEFAULT '', -- whom it is for; '' for any agent, '-' for none
  instance        TEXT NOT NULL DEFAULT '', -- has it for as long as that instance runs
  holder          TEXT NOT NULL DEFAULT '', -- the name of the agent that claimed it last
  author          TEXT NOT NULL DEFAULT '', -- for a message between own agents; '-' for no name
  author_instance TEXT NOT NULL DEFAULT '',
  claimed_at      INTEGER NOT NULL DEFAULT 0,
  read_by         TEXT NOT NULL DEFAULT '',
  reported        TEXT NOT NULL DEFAULT '',
  PRIMARY KEY (message_id, peer),
  FOREIGN KEY (message_id, peer) REFERENCES message (message_id, peer) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
CREATE INDEX agent_mail_thread ON agent_mail (peer, thread_id);

-- The copies of this identity's posts that are questions. Their answers are no step of a loop.
CREATE TABLE room_question (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

-- The cursors of named agents that have been notified of a message. A message can pass from
-- one agent to another and back, so each cursor has its own row. The cursor of an instance or
-- a remote session is the agent's name, '@' and its ID.
CREATE TABLE agent_announced (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  cursor     TEXT NOT NULL, -- the agent's name, '/' and the cursor's name
  PRIMARY KEY (message_id, peer, cursor),
  FOREIGN KEY (message_id, peer) REFERENCES message (message_id, peer) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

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

-- The memberships that have ended while the contact that they made goes on. A row is deleted
-- when that contact ends or no longer rests on the room.
CREATE TABLE room_departure (
  peer TEXT NOT NULL,
  room TEXT NOT NULL,
  PRIMARY KEY (peer, room)
) STRICT, WITHOUT ROWID;

-- The files that had begun to arrive from a member when its membership, or ours, ended.
CREATE TABLE room_arriving (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  outgoing   INTEGER NOT NULL,
  room       TEXT NOT NULL,
  PRIMARY KEY (message_id, peer, outgoing, room),
  FOREIGN KEY (message_id, peer, outgoing) REFERENCES file (message_id, peer, outgoing) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

-- Signed statements replace the rosters of each sender and their tags; see room/statement.go.
-- signature is empty for this identity's own statements, and for those that came without one.
CREATE TABLE room_statement (
  room      TEXT NOT NULL,
  slot      TEXT NOT NULL,
  key       TEXT NOT NULL,
  pending   INTEGER NOT NULL,
  text      TEXT NOT NULL,
  signature BLOB NOT NULL,
  PRIMARY KEY (room, slot, key)
) STRICT;
CREATE INDEX room_statement_pending ON room_statement (room) WHERE pending;

CREATE TRIGGER message_added AFTER INSERT ON message WHEN NEW.handled <> 0 BEGIN
  UPDATE counter SET value = value + 1 WHERE name = 'handled';
END;

CREATE TRIGGER message_handled AFTER UPDATE OF handled ON message WHEN NEW.handled <> OLD.handled BEGIN
  UPDATE counter SET value = value + NEW.handled - OLD.handled WHERE name = 'handled';
END;

CREATE TRIGGER handling_over AFTER UPDATE OF handled ON message WHEN NEW.handled <> OLD.handled BEGIN
  DELETE FROM handling WHERE message_id = NEW.message_id AND peer = NEW.peer;
END;

CREATE TRIGGER message_unhandled_again AFTER UPDATE OF handled ON message WHEN NEW.handled = 0 AND OLD.handled <> 0 BEGIN
  UPDATE counter SET value = value + 1 WHERE name = 'unhandled_again';
END;

CREATE TRIGGER message_last_removed AFTER DELETE ON message WHEN OLD.seq > coalesce((SELECT max(seq) FROM message), 0) BEGIN
  UPDATE counter SET value = max(value, OLD.seq) WHERE name = 'message_removed';
END;

CREATE TRIGGER message_unhandled_removed AFTER DELETE ON message WHEN OLD.handled = 0 BEGIN
  UPDATE counter SET value = value + 1 WHERE name = 'handled';
END;

CREATE TRIGGER handling_again AFTER DELETE ON handling WHEN OLD.given_up <> 0 BEGIN
  UPDATE counter SET value = value + 1 WHERE name = 'unhandled_again';
END;

CREATE TRIGGER thread_entry_dropped AFTER DELETE ON withheld
WHEN NOT EXISTS (SELECT 1 FROM message WHERE message_id = OLD.message_id AND peer = OLD.peer) BEGIN
  UPDATE thread_entry SET dropped = 1 WHERE message_id = OLD.message_id AND sender = OLD.peer;
END;

CREATE TRIGGER mail_added AFTER INSERT ON mail BEGIN
  INSERT INTO conversation VALUES (NEW.peer, NEW.thread_id, NEW.folder, 1, NOT NEW.seen, NEW.source > 0 AND NOT NEW.seen, NEW.position)
    ON CONFLICT DO UPDATE SET messages = messages + 1, unseen = unseen + excluded.unseen,
      unread = unread + excluded.unread, newest = max(newest, excluded.newest);
  UPDATE counter SET value = max(value, NEW.position) WHERE name = 'mail_position';
  UPDATE counter SET value = value + 1 WHERE name = NEW.folder || '_messages';
  UPDATE counter SET value = value + 1 WHERE name = NEW.folder || '_unread' AND NEW.source > 0 AND NOT NEW.seen;
END;

CREATE TRIGGER mail_removed AFTER DELETE ON mail BEGIN
  DELETE FROM conversation WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder AND messages = 1;
  UPDATE conversation SET messages = messages - 1, unseen = unseen - (NOT OLD.seen), unread = unread - (OLD.source > 0 AND NOT OLD.seen),
    newest = (SELECT max(position) FROM mail WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder)
    WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder;
  UPDATE counter SET value = value - 1 WHERE name = OLD.folder || '_messages';
  UPDATE counter SET value = value - 1 WHERE name = OLD.folder || '_unread' AND OLD.source > 0 AND NOT OLD.seen;
END;

CREATE TRIGGER mail_seen AFTER UPDATE OF seen ON mail WHEN NEW.seen <> OLD.seen BEGIN
  UPDATE conversation SET unseen = unseen + OLD.seen - NEW.seen, unread = unread + (OLD.seen - NEW.seen) * (NEW.source > 0)
    WHERE peer = NEW.peer AND thread_id = NEW.thread_id AND folder = NEW.folder;
  UPDATE counter SET value = value + OLD.seen - NEW.seen WHERE name = NEW.folder || '_unread' AND NEW.source > 0;
END;

CREATE TRIGGER mail_of_message AFTER INSERT ON message BEGIN
  INSERT INTO mail VALUES (NEW.seq, (SELECT value + 1 FROM counter WHERE name = 'mail_position'),
    NEW.peer, NEW.thread_id, NEW.type, NEW.received_at, NEW.handled, 'inbox', 0);
END;

CREATE TRIGGER mail_of_handled AFTER UPDATE OF handled ON message WHEN NEW.handled <> OLD.handled BEGIN
  UPDATE mail SET seen = NEW.handled WHERE source = NEW.seq;
END;

CREATE TRIGGER mail_of_deleted_message AFTER DELETE ON message BEGIN
  DELETE FROM mail WHERE source = OLD.seq;
  DELETE FROM handling WHERE message_id = OLD.message_id AND peer = OLD.peer;
END;

CREATE TRIGGER mail_of_requeued AFTER UPDATE OF seq ON outbox BEGIN
  UPDATE mail SET source = -NEW.seq WHERE source = -OLD.seq;
END;

CREATE TRIGGER mail_of_deleted_outbox AFTER DELETE ON outbox BEGIN
  DELETE FROM mail WHERE source = -OLD.seq;
END;

CREATE TRIGGER file_released AFTER UPDATE OF blob ON file WHEN OLD.blob <> NEW.blob AND OLD.blob <> '' BEGIN
  INSERT INTO file_garbage VALUES (OLD.blob) ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER file_removed AFTER DELETE ON file WHEN OLD.blob <> '' BEGIN
  INSERT INTO file_garbage VALUES (OLD.blob) ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER file_of_deleted_message AFTER DELETE ON message WHEN OLD.type = 'ace-toolkit:file:1' BEGIN
  DELETE FROM file WHERE message_id = OLD.message_id AND peer = OLD.peer AND outgoing = 0;
END;

CREATE TRIGGER file_of_dropped AFTER DELETE ON withheld WHEN OLD.type = 'ace-toolkit:file:1'
AND NOT EXISTS (SELECT 1 FROM message WHERE message_id = OLD.message_id AND peer = OLD.peer) BEGIN
  DELETE FROM file WHERE message_id = OLD.message_id AND peer = OLD.peer AND outgoing = 0;
END;

CREATE TRIGGER file_usage_insert AFTER INSERT ON file WHEN NEW.outgoing = 0 BEGIN
  INSERT INTO file_usage VALUES (NEW.peer, NEW.used, (NEW.state = 'open') * max(0, NEW.size - NEW.used), NEW.state = 'open')
    ON CONFLICT DO UPDATE SET used = used + excluded.used, declared = declared + excluded.declared, arriving = arriving + excluded.arriving;
END;

CREATE TRIGGER file_usage_update AFTER UPDATE ON file WHEN NEW.outgoing = 0 BEGIN
  UPDATE file_usage SET used = used + NEW.used - OLD.used,
    declared = declared + (NEW.state = 'open') * max(0, NEW.size - NEW.used) - (OLD.state = 'open') * max(0, OLD.size - OLD.used),
    arriving = arriving + (NEW.state = 'open') - (OLD.state = 'open') WHERE peer = NEW.peer;
END;

CREATE TRIGGER file_usage_delete AFTER DELETE ON file WHEN OLD.outgoing = 0 BEGIN
  UPDATE file_usage SET used = used - OLD.used, declared = declared - (OLD.state = 'open') * max(0, OLD.size - OLD.used),
    arriving = arriving - (OLD.state = 'open') WHERE peer = OLD.peer;
END;

CREATE TRIGGER news_of_contact BEFORE INSERT ON contact
WHEN NEW.state = 'admitted' AND EXISTS (SELECT 1 FROM contact WHERE peer = NEW.peer AND state = 'pending') BEGIN
  INSERT INTO news VALUES (NULL, NEW.since, 'contact.accepted', NEW.peer, '', '');
END;

CREATE TRIGGER mail_of_outbox AFTER INSERT ON outbox WHEN NOT NEW.control BEGIN
  INSERT INTO mail VALUES (-NEW.seq, (SELECT value + 1 FROM counter WHERE name = 'mail_position'),
    NEW.peer, NEW.thread_id, NEW.type, NEW.created_at, 0, 'inbox', 0);
END;

CREATE TRIGGER news_of_outbox AFTER UPDATE OF state ON outbox
WHEN NOT NEW.control AND NEW.state <> OLD.state AND (NEW.state <> 'pending' OR OLD.state = 'pending_approval') BEGIN
  INSERT INTO news VALUES (NULL, iif(NEW.state = 'pending', NEW.created_at, NEW.settled_at),
    'message.' || CASE WHEN NEW.state = 'pending' THEN 'approved' WHEN NEW.state = 'expired' AND NEW.abandoned THEN 'abandoned'
      WHEN OLD.state = 'pending_approval' THEN 'denied' ELSE NEW.state END,
    NEW.peer, NEW.message_id, iif(NEW.state = 'rejected' AND OLD.state <> 'pending_approval', NEW.remote_code, NEW.reason));
END;

CREATE TRIGGER news_of_message AFTER INSERT ON message BEGIN
  INSERT INTO news VALUES (NULL, NEW.received_at, 'message.received', NEW.peer, NEW.message_id, '');
END;

CREATE TRIGGER mail_refiled AFTER UPDATE OF peer, thread_id ON mail BEGIN
  DELETE FROM conversation WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder AND messages = 1;
  UPDATE conversation SET messages = messages - 1, unseen = unseen - (NOT OLD.seen), unread = unread - (OLD.source > 0 AND NOT OLD.seen),
    newest = (SELECT max(position) FROM mail WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder)
    WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder;
  INSERT INTO conversation VALUES (NEW.peer, NEW.thread_id, NEW.folder, 1, NOT NEW.seen, NEW.source > 0 AND NOT NEW.seen, NEW.position)
    ON CONFLICT DO UPDATE SET messages = messages + 1, unseen = unseen + excluded.unseen,
      unread = unread + excluded.unread, newest = max(newest, excluded.newest);
END;

CREATE TRIGGER message_quiet_changed AFTER UPDATE OF handled, quiet ON message WHEN NEW.quiet OR OLD.quiet BEGIN
  UPDATE counter SET value = value + (NEW.quiet AND NOT NEW.handled) - (OLD.quiet AND NOT OLD.handled) WHERE name = 'quiet';
END;

CREATE TRIGGER message_quiet_removed AFTER DELETE ON message WHEN OLD.quiet AND NOT OLD.handled BEGIN
  UPDATE counter SET value = value - 1 WHERE name = 'quiet';
END;

-- One record for each post in a room, written by this identity (own = 1) or by a member.
-- id is the same at all members; see threadid.Post.IDFor. key is the author's ID for the post, and
-- reply_to is the key of the post that it answers, or ''. written_at is never later than the arrival.
-- message_id names the post's message in the mailbox index. The record is deleted with it.
--
-- The other columns are for own posts. sealed is the text, which a copy with an empty outbox.sealed
-- delivers. It is empty while the copies of an earlier release have the text.
-- sender says whose rules of the policy apply. approval is a feature.Approval: 0 not needed,
-- 1 missing, 2 given. stopped is 1 if the post was denied, withdrawn or abandoned.
-- token names the API token that wrote the post, or is ''. earlier is 1 if this identity has
-- entered the post's room again since it wrote the post. roster is the number of the author's
-- roster, or 0. clock_offset is how far the relay's clock was ahead of this machine's when it
-- wrote an own post, or at the next contact with the relay. It is NULL until then.
CREATE TABLE post (
  id         TEXT PRIMARY KEY,
  room       TEXT NOT NULL,
  author     TEXT NOT NULL,
  key        TEXT NOT NULL,
  reply_to   TEXT NOT NULL DEFAULT '',
  type       TEXT NOT NULL,
  written_at INTEGER NOT NULL,
  own        INTEGER NOT NULL,
  message_id TEXT NOT NULL,
  sender     TEXT NOT NULL DEFAULT '',
  approval   INTEGER NOT NULL DEFAULT 0,
  stopped    INTEGER NOT NULL DEFAULT 0,
  sealed     BLOB NOT NULL DEFAULT x'',
  token      TEXT NOT NULL DEFAULT '',
  earlier    INTEGER NOT NULL DEFAULT 0,
  roster     INTEGER NOT NULL DEFAULT 0,
  clock_offset INTEGER
) STRICT;
CREATE UNIQUE INDEX post_key ON post (room, key, author);
CREATE INDEX post_timeline ON post (room, written_at, author, key);
CREATE INDEX post_message ON post (message_id);

-- The outbox entries that deliver this identity's posts, one for each member. post is the key.
-- If all recipients of a post are erased, it keeps one settled entry whose peer is the room's address.
CREATE TABLE room_copy (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  peer       TEXT NOT NULL,
  room       TEXT NOT NULL,
  post       TEXT NOT NULL
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX room_copy_post ON room_copy (room, post, peer);
CREATE INDEX room_copy_peer ON room_copy (peer);

CREATE TRIGGER post_of_deleted_copy AFTER DELETE ON room_copy BEGIN
  DELETE FROM post WHERE message_id = OLD.message_id AND own;
END;

CREATE TRIGGER post_of_deleted_message AFTER DELETE ON room_received BEGIN
  DELETE FROM post WHERE room = OLD.room AND key = OLD.post AND author = OLD.peer;
END;

-- The timeline of each room; see room/timeline.go. It is ordered by at, member and seq.
-- at is in Unix milliseconds. member is the author of a post, or whom a change is about.
-- Only a post has a source. Its ref is its author's ID for it, and its detail is the ID that it answers.
CREATE TABLE room_entry (
  seq    INTEGER PRIMARY KEY AUTOINCREMENT,
  room   TEXT NOT NULL REFERENCES room (id) ON DELETE CASCADE,
  at     INTEGER NOT NULL,
  member TEXT NOT NULL,
  kind   TEXT NOT NULL,
  source INTEGER UNIQUE REFERENCES mail (source) ON DELETE CASCADE ON UPDATE CASCADE,
  ref    TEXT NOT NULL,
  detail TEXT NOT NULL
) STRICT;
CREATE INDEX room_entry_order ON room_entry (room, at, member);
CREATE INDEX room_entry_post ON room_entry (room, ref) WHERE kind = 'post';
CREATE INDEX room_entry_answer ON room_entry (room, detail) WHERE kind = 'post' AND detail <> '';
CREATE INDEX room_entry_change ON room_entry (room, member, at) WHERE kind <> 'post';
CREATE INDEX room_entry_news ON room_entry (seq) WHERE kind <> 'post';

-- The rooms that notify only of mentions and answers.
CREATE TABLE room_muted (
  room TEXT PRIMARY KEY REFERENCES room (id) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

-- A row of mail changes its folder in place, so that the rows that refer to it stay.
CREATE TRIGGER mail_moved AFTER UPDATE OF folder ON mail WHEN NEW.folder <> OLD.folder BEGIN
  DELETE FROM conversation WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder AND messages = 1;
  UPDATE conversation SET messages = messages - 1, unseen = unseen - (NOT OLD.seen), unread = unread - (OLD.source > 0 AND NOT OLD.seen),
    newest = (SELECT max(position) FROM mail WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder)
    WHERE peer = OLD.peer AND thread_id = OLD.thread_id AND folder = OLD.folder;
  INSERT INTO conversation VALUES (NEW.peer, NEW.thread_id, NEW.folder, 1, NOT NEW.seen, NEW.source > 0 AND NOT NEW.seen, NEW.position)
    ON CONFLICT DO UPDATE SET messages = messages + 1, unseen = unseen + excluded.unseen,
      unread = unread + excluded.unread, newest = max(newest, excluded.newest);
  UPDATE counter SET value = value + iif(name = NEW.folder || '_messages', 1, -1) WHERE name IN (OLD.folder || '_messages', NEW.folder || '_messages');
  UPDATE counter SET value = value + iif(name = NEW.folder || '_unread', 1, -1) WHERE name IN (OLD.folder || '_unread', NEW.folder || '_unread')
    AND NEW.source > 0 AND NOT NEW.seen;
END;

-- The withdrawals that this identity has made or received; see room/post. role is the
-- sender's: author, owner or sharer. applied is 0 until the post has arrived. request_id is the
-- idempotency key of this identity's own post, or ''. key is the author's ID for the post, or ''
-- if an earlier release has stored the withdrawal.
CREATE TABLE room_withdrawal (
  seq     INTEGER PRIMARY KEY,
  post_id TEXT NOT NULL,
  sender  TEXT NOT NULL,
  role    TEXT NOT NULL,
  room    TEXT NOT NULL,
  author  TEXT NOT NULL,
  applied INTEGER NOT NULL,
  at      INTEGER NOT NULL,
  request_id TEXT NOT NULL,
  key     TEXT NOT NULL DEFAULT '',
  UNIQUE (post_id, sender, role)
) STRICT;
CREATE INDEX room_withdrawal_sender ON room_withdrawal (sender, applied);
CREATE INDEX room_withdrawal_room ON room_withdrawal (room);

-- The message IDs that the withdrawn posts had here.
CREATE TABLE room_withdrawn_message (
  message_id TEXT NOT NULL,
  withdrawal INTEGER NOT NULL REFERENCES room_withdrawal (seq) ON DELETE CASCADE,
  PRIMARY KEY (message_id, withdrawal)
) STRICT, WITHOUT ROWID;
CREATE INDEX room_withdrawn_message_of ON room_withdrawn_message (withdrawal);

-- The posts that other members have shared with this identity; see room/share.go. Only the sharer
-- vouches for the other columns. sealed is the text, and is empty once the sharer has withdrawn it.
-- The retention period counts from received_at.
CREATE TABLE room_shared (
  entry      INTEGER PRIMARY KEY REFERENCES room_entry (seq) ON DELETE CASCADE,
  post_id    TEXT NOT NULL UNIQUE,
  room       TEXT NOT NULL,
  sharer     TEXT NOT NULL,
  author     TEXT NOT NULL,
  key        TEXT NOT NULL,
  reply_to   TEXT NOT NULL,
  written_at INTEGER NOT NULL,
  sealed     BLOB NOT NULL,
  received_at INTEGER NOT NULL DEFAULT 0
) STRICT;
CREATE INDEX room_shared_arrival ON room_shared (received_at);
CREATE INDEX room_shared_sharer ON room_shared (sharer, room);
CREATE INDEX room_shared_author ON room_shared (author);
CREATE INDEX room_shared_key ON room_shared (room, key);

-- The control messages of rooms that a member has not confirmed; see room/queue. A task with an
-- empty body stands for the sender's present state. body has no text of a post. message_id is ''
-- while no message is queued.
CREATE TABLE room_task (
  seq        INTEGER PRIMARY KEY AUTOINCREMENT,
  room       TEXT NOT NULL,
  peer       TEXT NOT NULL,
  type       TEXT NOT NULL,
  body       TEXT NOT NULL,
  message_id TEXT NOT NULL,
  try_at     INTEGER NOT NULL,
  expires_at INTEGER NOT NULL
) STRICT;
CREATE INDEX room_task_due ON room_task (try_at);
CREATE INDEX room_task_peer ON room_task (peer, room, type, body);

-- The posts that this identity has shared, in the order of sharing. task may be finished.
CREATE TABLE room_share_post (
  seq     INTEGER PRIMARY KEY,
  post_id TEXT NOT NULL,
  room    TEXT NOT NULL,
  peer    TEXT NOT NULL,
  task    INTEGER NOT NULL
) STRICT;
CREATE INDEX room_share_post_id ON room_share_post (post_id);
CREATE INDEX room_share_post_task ON room_share_post (task);

-- The local messages that tell an agent of a post in a room. A notice is deleted with its post.
CREATE TABLE agent_notice (
  seq        INTEGER PRIMARY KEY,
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  post       TEXT NOT NULL REFERENCES post (id) ON DELETE CASCADE,
  agent      TEXT NOT NULL,
  UNIQUE (message_id, peer),
  UNIQUE (post, agent),
  FOREIGN KEY (message_id, peer) REFERENCES message (message_id, peer) ON DELETE CASCADE
) STRICT;

CREATE TRIGGER message_of_deleted_notice AFTER DELETE ON agent_notice BEGIN
  DELETE FROM message WHERE message_id = OLD.message_id AND peer = OLD.peer;
END;

-- The recipient of an outbox entry that is for an agent of this identity. Only a message that
-- needed approval has such an entry. It is deleted with the message that the approval delivered.
CREATE TABLE agent_held (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  agent      TEXT NOT NULL,
  instance   TEXT NOT NULL
) STRICT, WITHOUT ROWID;

CREATE TRIGGER outbox_of_deleted_agent_mail AFTER DELETE ON agent_mail WHEN OLD.author <> '' BEGIN
  DELETE FROM outbox WHERE message_id = OLD.message_id AND peer = OLD.peer;
END;

-- The list of expired holds finds its rows without reading all news.
CREATE INDEX news_denied ON news (code, at) WHERE kind = 'message.denied';

-- The upkeep of rooms looks for rejected copies of posts after each fetch.
CREATE INDEX outbox_rejected ON outbox (remote_code) WHERE state = 'rejected';

-- A message between own agents has a row here if a token, an agent or a handler wrote it. token
-- is '' unless an API token did. For a notice, that is the writer of the own post.
CREATE TABLE agent_mail_writer (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  token      TEXT NOT NULL,
  PRIMARY KEY (message_id, peer),
  FOREIGN KEY (message_id, peer) REFERENCES message (message_id, peer) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

-- The API token that wrote an outgoing message. That of a post is in the table post.
CREATE TABLE outbox_token (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  token      TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- The peers for whom copies of posts wait, or have waited; see core/delivery/outbox_parking.go.
CREATE TABLE absent_peer (
  peer       TEXT PRIMARY KEY,
  probe      TEXT NOT NULL,    -- the copy that stays on the retry schedule, or '' after the peer's return
  held_until INTEGER NOT NULL, -- until then, a relay holds a packet of every parked copy
  resumed_at INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The messages that a peer could not decrypt; see core/delivery/outbox_resend.go.
CREATE TABLE undecrypted (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  issued_at  INTEGER NOT NULL, -- of the peer's descriptor at the last rejection
  resends    INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- What a withdrawal needs of a post whose content is deleted. left_here is 0 for an own post of
-- which no copy has left this machine.
CREATE TABLE room_deleted_post (
  id         TEXT PRIMARY KEY,
  room       TEXT NOT NULL REFERENCES room (id) ON DELETE CASCADE,
  author     TEXT NOT NULL,
  key        TEXT NOT NULL,
  message_id TEXT NOT NULL,
  written_at INTEGER NOT NULL,
  roster     INTEGER NOT NULL,
  left_here  INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX room_deleted_post_room ON room_deleted_post (room);
CREATE INDEX room_deleted_post_message ON room_deleted_post (message_id);

CREATE TRIGGER post_deleted AFTER DELETE ON post
WHEN EXISTS (SELECT 1 FROM room WHERE id = OLD.room AND state <> 'unknown') BEGIN
  INSERT INTO room_deleted_post VALUES (OLD.id, OLD.room, OLD.author, OLD.key, OLD.message_id, OLD.written_at, OLD.roster, OLD.approval <> 1)
    ON CONFLICT DO UPDATE SET message_id = excluded.message_id, written_at = excluded.written_at, roster = excluded.roster;
END;

CREATE TRIGGER shared_post_deleted AFTER DELETE ON room_shared
WHEN EXISTS (SELECT 1 FROM room WHERE id = OLD.room) BEGIN
  INSERT INTO room_deleted_post VALUES (OLD.post_id, OLD.room, OLD.author, OLD.key, '', OLD.written_at, 0, 1) ON CONFLICT DO NOTHING;
END;

-- The members that may have restored a backup. asked is 1 until this identity has repeated its
-- withdrawals for the member, which it does not do before next_at.
CREATE TABLE room_repetition (
  room    TEXT NOT NULL REFERENCES room (id) ON DELETE CASCADE,
  peer    TEXT NOT NULL,
  asked   INTEGER NOT NULL,
  next_at INTEGER NOT NULL,
  PRIMARY KEY (room, peer)
) STRICT, WITHOUT ROWID;
CREATE INDEX room_repetition_due ON room_repetition (next_at) WHERE asked;

-- The incoming files that claim to be posts, and are arriving or were refused. examined is 1 if the
-- timeline reflects the end of the transfer. entry is the file's mark there, or 0.
CREATE TABLE room_file (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  outgoing   INTEGER NOT NULL,
  post_id    TEXT NOT NULL,
  thread_id  TEXT NOT NULL,
  examined   INTEGER NOT NULL,
  entry      INTEGER NOT NULL,
  PRIMARY KEY (message_id, peer, outgoing),
  FOREIGN KEY (message_id, peer, outgoing) REFERENCES file (message_id, peer, outgoing) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
CREATE INDEX room_file_post ON room_file (post_id);
CREATE INDEX room_file_open ON room_file (examined) WHERE examined = 0;

-- News makes failed messages due. The index finds them among those that only await a receipt.
CREATE INDEX outbox_failed ON outbox (last_error, peer) WHERE state = 'pending' AND last_error > '';

-- The receipts that a full relay has refused. Their packets are acknowledged already.
CREATE TABLE pending_receipt (
  peer       TEXT    NOT NULL,
  message_id TEXT    NOT NULL,
  body       BLOB    NOT NULL, -- canonical JSON, without a permit
  stored_at  INTEGER NOT NULL,
  due_at     INTEGER NOT NULL DEFAULT 0,
  UNIQUE (peer, message_id)
) STRICT;
CREATE INDEX pending_receipt_peer ON pending_receipt (peer);

-- The latest request to each neighbour for custody of a message. A new request replaces the
-- row, so seq orders the requests without a clock.
CREATE TABLE outbox_deposit (
  seq        INTEGER PRIMARY KEY,
  message_id TEXT NOT NULL REFERENCES outbox (message_id) ON DELETE CASCADE,
  neighbour  TEXT NOT NULL,
  UNIQUE (message_id, neighbour)
) STRICT;
