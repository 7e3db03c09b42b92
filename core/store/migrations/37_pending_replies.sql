-- reply_profile is the profile of a request that was accepted without a decision, until a
-- relay accepts the reply. Otherwise it is ''.
ALTER TABLE contact ADD COLUMN reply_profile TEXT NOT NULL DEFAULT '';
CREATE INDEX contact_reply ON contact (reply_profile) WHERE reply_profile > '';
