-- The latest request to each neighbour for custody of a message. A new request replaces the
-- row, so seq orders the requests without a clock.
CREATE TABLE outbox_deposit (
  seq        INTEGER PRIMARY KEY,
  message_id TEXT NOT NULL REFERENCES outbox (message_id) ON DELETE CASCADE,
  neighbour  TEXT NOT NULL,
  UNIQUE (message_id, neighbour)
) STRICT;
