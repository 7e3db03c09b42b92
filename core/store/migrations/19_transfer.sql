-- used is what a received file counts towards the quota: its stored parts and its caption.
ALTER TABLE file ADD COLUMN used INTEGER NOT NULL DEFAULT 0;
UPDATE file SET used = iif(state = 'complete', size, min(size, parts * 786432)) WHERE outgoing = 0 AND blob <> '';

-- packets and bytes are what a flight occupies at a relay. relay is the one that accepted
-- it, or '' for a link. claimed_by names the process that is still posting it.
ALTER TABLE file_flight ADD COLUMN packets INTEGER NOT NULL DEFAULT 1;
ALTER TABLE file_flight ADD COLUMN bytes INTEGER NOT NULL DEFAULT 0;
ALTER TABLE file_flight ADD COLUMN relay TEXT NOT NULL DEFAULT '';
ALTER TABLE file_flight ADD COLUMN claimed_by TEXT NOT NULL DEFAULT '';
UPDATE file_flight SET bytes = 9216 + iif(part < 0, 0, 16 * coalesce((SELECT min(786432, size - part * 786432)
  FROM file WHERE message_id = file_id AND +outgoing = 1), 0) / 9);

-- The store ends an outgoing file when it saves the outcome of its message.
DROP TRIGGER file_of_settled;
DROP TRIGGER file_of_deleted_outbox;

-- A deleted message leaves its file only while the recipient has to be told.
CREATE TRIGGER file_of_deleted_outbox AFTER DELETE ON outbox WHEN OLD.type = 'ace-toolkit:file:1' BEGIN
  DELETE FROM file WHERE message_id = OLD.message_id AND +outgoing = 1 AND state <> 'cancelling';
  DELETE FROM file_flight WHERE file_id = OLD.message_id;
END;

CREATE INDEX file_of_peer ON file (peer, outgoing, state, size > 786432);
CREATE INDEX file_flight_peer ON file_flight (peer, packets, bytes);
CREATE INDEX file_flight_file ON file_flight (file_id);
CREATE INDEX file_flight_sync ON file_flight (peer) WHERE part < 0;
CREATE INDEX file_flight_claimed ON file_flight (peer) WHERE claimed_by <> '';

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

INSERT INTO file_usage SELECT peer, sum(used), sum((state = 'open') * max(0, size - used)), sum(state = 'open')
  FROM file WHERE outgoing = 0 GROUP BY peer;
INSERT INTO file_route SELECT peer, max(started_at), max(updated_at), '', 0, 0, '', 0 FROM file WHERE outgoing = 1 GROUP BY peer;
