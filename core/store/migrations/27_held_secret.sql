-- secret names the kind and the place of the secret for which a message was held, or is ''.
-- It has no part of the secret.
ALTER TABLE outbox ADD COLUMN secret TEXT NOT NULL DEFAULT '';
