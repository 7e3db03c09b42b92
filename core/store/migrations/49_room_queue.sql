-- Rooms have one queue of control messages. A task with an empty body stands for the sender's
-- present state, and there is one for each peer, room and type.
INSERT INTO room_post_task SELECT NULL, room, peer, type, '', message_id, 0, expires_at FROM room_task;
DROP TABLE room_task;
DROP INDEX room_post_task_due;
ALTER TABLE room_post_task RENAME TO room_task;
CREATE INDEX room_task_due ON room_task (try_at);
CREATE INDEX room_task_peer ON room_task (peer, room, type, body);
