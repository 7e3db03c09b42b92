-- The lifetime of a file starts before its message has an attempt, with that of its content.
CREATE INDEX outbox_unattempted_file ON outbox (first_attempt_at) WHERE state = 'pending' AND attempts = 0 AND type = 'ace-toolkit:file:1';
