-- Schema 10: contacts that may encrypt to a prekey whose seed is lost here.

-- Until when an admitted peer may use a descriptor with such a prekey, 0 for none.
-- A request that carries the new descriptor is due to it meanwhile, and the index
-- finds those without looking at the others.
ALTER TABLE contact ADD COLUMN prekey_lost_until INTEGER NOT NULL DEFAULT 0;
CREATE INDEX contact_prekey_lost ON contact (prekey_lost_until) WHERE state = 'admitted' AND prekey_lost_until <> 0;
