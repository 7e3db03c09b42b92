-- The cursors of named agents that have been notified of a message. A message can pass from
-- one agent to another and back, so each cursor has its own row. agent_mail.announced has
-- only instances, which keep a message for as long as they run.
CREATE TABLE agent_announced (
  message_id TEXT NOT NULL,
  peer       TEXT NOT NULL,
  cursor     TEXT NOT NULL, -- the agent's name, '/' and the cursor's name
  PRIMARY KEY (message_id, peer, cursor),
  FOREIGN KEY (message_id, peer) REFERENCES message (message_id, peer) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
INSERT INTO agent_announced SELECT message_id, peer, announced FROM agent_mail WHERE instr(announced, '/') > 0;
