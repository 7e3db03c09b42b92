-- Schema 12: contacts whose permits are about to end, or whose permit refresh has had
-- no answer, are found without looking at the others.
ALTER TABLE contact ADD COLUMN unanswered INTEGER NOT NULL DEFAULT 0;
CREATE INDEX contact_unanswered ON contact (unanswered) WHERE unanswered = 1;
CREATE INDEX permit_ending ON permit (expires_at);
