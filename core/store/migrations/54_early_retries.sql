-- News makes failed messages due. The index finds them among those that only await a receipt.
CREATE INDEX outbox_failed ON outbox (last_error, peer) WHERE state = 'pending' AND last_error > '';

-- 1 if the delay after this attempt was cut short because the relay answered another request.
ALTER TABLE attempt ADD COLUMN cut_short INTEGER NOT NULL DEFAULT 0;
