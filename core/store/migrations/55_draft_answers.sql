-- The ID and the sender of the message that a draft answers. Both are empty if it answers none.
ALTER TABLE draft ADD COLUMN answers_id TEXT NOT NULL DEFAULT '';
ALTER TABLE draft ADD COLUMN answers_peer TEXT NOT NULL DEFAULT '';

-- An earlier draft of a private conversation answered its last message, unless that was outgoing.
-- A message that arrived after the draft was saved cannot be the one that it answers.
UPDATE draft SET answers_id = coalesce((
  SELECT message.message_id FROM mail
  LEFT JOIN message ON message.seq = mail.source AND message.peer = mail.peer
  WHERE mail.peer = draft.peer AND mail.thread_id = draft.thread_id
    AND mail.folder <> 'trash' AND mail.at <= draft.updated_at
  ORDER BY mail.position DESC LIMIT 1), '');
UPDATE draft SET answers_peer = peer WHERE answers_id <> '';
