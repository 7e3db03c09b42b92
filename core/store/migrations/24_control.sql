-- control is 1 for a message that a feature has queued for its own purposes. Such a
-- message is not mail and causes no news.
ALTER TABLE outbox ADD COLUMN control INTEGER NOT NULL DEFAULT 0;
CREATE INDEX outbox_control ON outbox (settled_at) WHERE control;

DROP TRIGGER mail_of_outbox;
CREATE TRIGGER mail_of_outbox AFTER INSERT ON outbox WHEN NOT NEW.control BEGIN
  INSERT INTO mail VALUES (-NEW.seq, (SELECT value + 1 FROM counter WHERE name = 'mail_position'),
    NEW.peer, NEW.thread_id, NEW.type, NEW.created_at, 0, 'inbox', 0);
END;

DROP TRIGGER news_of_outbox;
CREATE TRIGGER news_of_outbox AFTER UPDATE OF state ON outbox
WHEN NOT NEW.control AND NEW.state <> OLD.state AND (NEW.state <> 'pending' OR OLD.state = 'pending_approval') BEGIN
  INSERT INTO news VALUES (NULL, iif(NEW.state = 'pending', NEW.created_at, NEW.settled_at),
    'message.' || CASE WHEN NEW.state = 'pending' THEN 'approved' WHEN NEW.state = 'expired' AND NEW.abandoned THEN 'abandoned'
      WHEN OLD.state = 'pending_approval' THEN 'denied' ELSE NEW.state END,
    NEW.peer, NEW.message_id, iif(NEW.state = 'rejected' AND OLD.state <> 'pending_approval', NEW.remote_code, NEW.reason));
END;
