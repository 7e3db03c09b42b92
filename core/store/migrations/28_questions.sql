-- Questions and replies have threads of their own; package threadid defines the IDs.
CREATE INDEX message_thread ON message (peer, thread_id) WHERE thread_id <> '';

-- The mailbox index files such a thread in the peer's conversation without a thread, so
-- mail.thread_id names the conversation. A trade or a task keeps its own.
CREATE TRIGGER mail_merged BEFORE INSERT ON mail
WHEN NEW.thread_id <> '' AND NEW.type NOT GLOB 'ace:commerce:*' AND NEW.type NOT GLOB 'ace-toolkit:task:*' AND (
  NEW.thread_id GLOB 're:????????-????-4???-[89ab]???-????????????'
    AND length(replace(NEW.thread_id, '-', '')) = 35 AND substr(NEW.thread_id, 4) NOT GLOB '*[^0-9a-f-]*'
  OR substr(NEW.thread_id, -16) NOT GLOB '*[^0-9a-f]*' AND (
    NEW.thread_id GLOB 'ask:????????????????'
    OR NEW.thread_id GLOB '+[a-z0-9]*' AND instr(NEW.thread_id, '/') BETWEEN 3 AND 34
      AND substr(NEW.thread_id, 2, instr(NEW.thread_id, '/') - 2) NOT GLOB '*[^a-z0-9._-]*'
      AND substr(NEW.thread_id, instr(NEW.thread_id, '/')) IN ('/' || substr(NEW.thread_id, -16), '/ask:' || substr(NEW.thread_id, -16))))
BEGIN
  INSERT INTO mail VALUES (NEW.source, NEW.position, NEW.peer, '', NEW.type, NEW.at, NEW.seen, NEW.folder, NEW.trashed_at);
  SELECT RAISE(IGNORE);
END;

-- An earlier release may have received such threads.
CREATE TABLE mail_to_merge AS SELECT * FROM mail WHERE thread_id GLOB 're:*' OR thread_id GLOB 'ask:*' OR thread_id GLOB '+*';
DELETE FROM mail WHERE source IN (SELECT source FROM mail_to_merge);
INSERT INTO mail SELECT * FROM mail_to_merge;
DROP TABLE mail_to_merge;

-- A process waits for the answer to this message in thread_id. It renews until, so that the
-- reservation of a killed process expires.
CREATE TABLE awaited (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  thread_id  TEXT NOT NULL,
  until      INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX awaited_thread ON awaited (thread_id);

-- A new question is reserved at once, because its answer may arrive before the wait starts.
CREATE TRIGGER awaited_of_outbox AFTER INSERT ON outbox
WHEN (NEW.thread_id GLOB 'ask:*' OR NEW.thread_id GLOB '+*/ask:*')
  AND NOT EXISTS (SELECT 1 FROM message WHERE peer = NEW.peer AND thread_id = NEW.thread_id AND thread_id <> '')
BEGIN
  INSERT INTO awaited VALUES (NEW.message_id, NEW.thread_id, NEW.created_at + 10);
END;

-- One question and its answer are no step of a loop. An answer therefore does not make the
-- next message a reply, and the answer to a thread's only received message is none either.
-- Longer exchanges in the thread count like any other.
DROP TRIGGER news_of_message;
CREATE TRIGGER news_of_message AFTER INSERT ON message BEGIN
  INSERT INTO news VALUES (NULL, NEW.received_at, 'message.received', NEW.peer, NEW.message_id, '');
END;
CREATE TRIGGER chain_of_message AFTER INSERT ON message
WHEN NOT (NEW.thread_id GLOB 'ask:*' OR NEW.thread_id GLOB '+*/ask:*')
  OR (SELECT count(*) FROM (SELECT 1 FROM outbox WHERE peer = NEW.peer AND thread_id = NEW.thread_id AND thread_id <> '' LIMIT 2)) <> 1
BEGIN
  UPDATE reply_chain SET answered = 1 WHERE peer = NEW.peer AND answered = 0;
END;
CREATE TRIGGER chain_of_outbox AFTER INSERT ON outbox
WHEN (NEW.thread_id GLOB 'ask:*' OR NEW.thread_id GLOB '+*/ask:*')
  AND (SELECT count(*) FROM (SELECT 1 FROM message WHERE peer = NEW.peer AND thread_id = NEW.thread_id AND thread_id <> '' LIMIT 2)) = 1
BEGIN
  UPDATE reply_chain SET answered = 0 WHERE peer = NEW.peer;
END;
