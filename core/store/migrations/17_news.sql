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

CREATE TRIGGER news_of_message AFTER INSERT ON message BEGIN
  INSERT INTO news VALUES (NULL, NEW.received_at, 'message.received', NEW.peer, NEW.message_id, '');
  UPDATE reply_chain SET answered = 1 WHERE peer = NEW.peer AND answered = 0;
END;
CREATE TRIGGER news_of_outbox AFTER UPDATE OF state ON outbox
WHEN NEW.state <> OLD.state AND (NEW.state <> 'pending' OR OLD.state = 'pending_approval') BEGIN
  INSERT INTO news VALUES (NULL, iif(NEW.state = 'pending', NEW.created_at, NEW.settled_at),
    'message.' || CASE WHEN NEW.state = 'pending' THEN 'approved' WHEN NEW.state = 'expired' AND NEW.abandoned THEN 'abandoned'
      WHEN OLD.state = 'pending_approval' THEN 'denied' ELSE NEW.state END,
    NEW.peer, NEW.message_id, iif(NEW.state = 'rejected' AND OLD.state <> 'pending_approval', NEW.remote_code, NEW.reason));
END;
CREATE TRIGGER news_of_contact BEFORE INSERT ON contact
WHEN NEW.state = 'admitted' AND EXISTS (SELECT 1 FROM contact WHERE peer = NEW.peer AND state = 'pending') BEGIN
  INSERT INTO news VALUES (NULL, NEW.since, 'contact.accepted', NEW.peer, '', '');
END;
CREATE TRIGGER news_of_audit AFTER INSERT ON audit
WHEN NEW.event IN ('approval.held', 'contact.request_held', 'contact.declined', 'contact.revoked_by_peer') BEGIN
  INSERT INTO news VALUES (NULL, NEW.at, CASE NEW.event WHEN 'approval.held' THEN 'message.held' WHEN 'contact.request_held' THEN 'contact.requested'
    WHEN 'contact.revoked_by_peer' THEN 'contact.ended' ELSE NEW.event END, NEW.peer, NEW.message_id, NEW.code);
END;

-- What still waits for attention is news.
INSERT INTO news SELECT NULL, received_at, 'contact.requested', peer, '', '' FROM request ORDER BY seq;
INSERT INTO news SELECT NULL, received_at, 'message.received', peer, message_id, '' FROM message WHERE handled = 0 ORDER BY seq;
