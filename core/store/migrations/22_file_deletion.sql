-- Tx.removeOutbox decides what becomes of the file of a deleted message.
DROP TRIGGER file_of_deleted_outbox;
