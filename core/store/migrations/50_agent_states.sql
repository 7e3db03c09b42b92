-- local is 1 if the agent has run or written without a token. Its mail then waits for it even
-- if none of its tokens may read that mail.
ALTER TABLE agent ADD COLUMN local INTEGER NOT NULL DEFAULT 0;

-- agent_announced now also has the instances and the remote sessions that were notified. Their
-- cursor is the agent's name, '@' and their ID.
INSERT OR IGNORE INTO agent_announced SELECT message_id, peer, coalesce(nullif(holder, ''), agent) || '@' || announced
  FROM agent_mail JOIN message USING (message_id, peer) WHERE announced <> '' AND instr(announced, '/') = 0 AND NOT handled;
ALTER TABLE agent_mail DROP COLUMN announced;

-- read_by is the instance that has read the message since it was claimed, '-' for a command
-- without an instance, or ''. reported is the state of which the owner was told, or ''.
ALTER TABLE agent_mail ADD COLUMN claimed_at INTEGER NOT NULL DEFAULT 0;
ALTER TABLE agent_mail ADD COLUMN read_by TEXT NOT NULL DEFAULT '';
ALTER TABLE agent_mail ADD COLUMN reported TEXT NOT NULL DEFAULT '';

-- A message between own agents has a row here if a token, an agent or a handler wrote it. token
-- is '' unless an API token did. For a notice, that is the writer of the own post.
CREATE TABLE agent_mail_writer (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  token      TEXT NOT NULL,
  PRIMARY KEY (message_id, peer),
  FOREIGN KEY (message_id, peer) REFERENCES message (message_id, peer) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
INSERT INTO agent_mail_writer SELECT n.message_id, n.peer, p.token FROM agent_notice AS n JOIN post AS p ON p.id = n.post
  WHERE p.own AND p.sender IN ('agent', 'handler');

-- An outgoing message has a row here if a token, an agent or a handler wrote it. token is ''
-- unless an API token did. The writer of a post is in the table post.
CREATE TABLE outbox_token (
  message_id TEXT PRIMARY KEY REFERENCES outbox (message_id) ON DELETE CASCADE,
  token      TEXT NOT NULL
) STRICT, WITHOUT ROWID;
