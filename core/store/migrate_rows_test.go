package store

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// upgraded writes a store of the given schema version, runs script in it and opens it. The
// script runs without foreign key checks. The result reads the upgraded file.
func upgraded(t *testing.T, version int, script string) *sql.DB {
	t.Helper()
	path := filepath.Join(t.TempDir(), "ace", "store.db")
	mustSucceed(t, prepareFile(path))
	db, err := sql.Open("sqlite", path)
	mustSucceed(t, err)
	var schema []byte
	for _, name := range migrations[:version] {
		source, err := sources.ReadFile(name)
		mustSucceed(t, err)
		schema = append(schema, source...)
	}
	_, err = db.Exec(fmt.Sprintf("BEGIN; %s; %s; PRAGMA user_version = %d; COMMIT", schema, script, version))
	mustSucceed(t, err, db.Close())
	s, err := Open(t.Context(), path, suite.NewSeed())
	mustSucceed(t, err)
	mustSucceed(t, s.Close())
	db, err = sql.Open("sqlite", path)
	mustSucceed(t, err)
	t.Cleanup(func() { db.Close() })
	wantRows(t, db, `SELECT "table" FROM pragma_foreign_key_check`)
	return db
}

func wantRows(t *testing.T, db *sql.DB, query string, want ...string) {
	t.Helper()
	if got := texts(t, db, query); !slices.Equal(got, want) {
		t.Errorf("%s:\n got %q\nwant %q", query, got, want)
	}
}

func TestMigrationCopiesAgentCursors(t *testing.T) {
	t.Parallel()
	db := upgraded(t, 32, `
		INSERT INTO agent_mail (message_id, peer, holder, announced) VALUES
			('a', 'p', 'web', 'web/hook'), ('a', 'q', 'api', 'api/channel'), ('b', 'p', 'db', 'instance'), ('c', 'p', '', '');
		INSERT INTO message (message_id, peer, type, thread_id, sealed, sent_at, received_at)
			SELECT message_id, peer, 't', '', x'00', 1, 2 FROM agent_mail`)
	wantRows(t, db, "SELECT concat_ws(' ', message_id, peer, cursor) FROM agent_announced ORDER BY 1", "a p web/hook", "a q api/channel", "b p db@instance")
}

func TestMigrationDerivesPostDecisions(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	script := "INSERT INTO room_copy VALUES ('without an outbox row', 'p', 'r', 'lost', 1, '')"
	var want []string
	for _, c := range []struct {
		id, state, reason           string
		heldAt, attempts, abandoned int
		approval, stopped           int
	}{
		{"never held", "pending", "", 0, 1, 0, 0, 0},
		{"held", "pending_approval", "over_budget", 1, 0, 0, 1, 0},
		{"approved and queued", "pending", "", 1, 0, 0, 2, 0},
		{"approved and delivered", "delivered", "", 1, 1, 0, 2, 0},
		{"undecided", "rejected", "approval_expired", 1, 0, 0, 1, 0},
		{"denied", "rejected", "denied_by_owner", 1, 0, 0, 1, 1},
		{"withdrawn", "rejected", "withdrawn_by_agent", 1, 0, 0, 1, 1},
		{"abandoned", "expired", "", 0, 1, 1, 0, 1},
		{"expired", "expired", "", 0, 1, 0, 0, 0},
		{"recipient revoked", "expired", "contact_revoked", 0, 1, 1, 0, 0},
	} {
		script += fmt.Sprintf(`;
			INSERT INTO outbox (message_id, state, reason, held_at, attempts, abandoned, peer, sealed, type, thread_id, request_id, created_at, next_attempt_at)
				VALUES ('%s', '%s', '%s', %d, %d, %d, 'p', x'00', 't', '', '', 1, 0);
			INSERT INTO room_copy VALUES ('%[1]s', 'p', 'r', '%[1]s', 1, '')`, c.id, c.state, c.reason, c.heldAt, c.attempts, c.abandoned)
		want = append(want, fmt.Sprintf("%s: %d %d", c.id, c.approval, c.stopped))
	}
	slices.Sort(want)
	wantRows(t, upgraded(t, 33, script), "SELECT format('%s: %d %d', message_id, approval, stopped) FROM post ORDER BY 1", want...)
}

func TestMigrationKeepsOnlyTheClaimsOfRooms(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	db := upgraded(t, 34, `
		INSERT INTO room_contact VALUES ('member', 0, 0), ('in review', 1, 0), ('revoked', 0, 70), ('named', 0, 0),
			('paired', 0, 0), ('paired for a room', 0, 0), ('paired twice', 0, 0), ('not paired yet', 0, 0);
		INSERT INTO revocation VALUES ('revoked', 70, x''), ('revoked by the user', 70, x'');
		INSERT INTO petname VALUES ('bob', 'named');
		INSERT INTO pairing SELECT column1, 0, column2, column3, 1, 2, x'00' FROM (VALUES
			('1', 'paired', 'paired'), ('2', 'paired', 'paired for a room'), ('3', 'paired', 'paired twice'),
			('4', 'paired', 'paired twice'), ('5', 'confirming', 'not paired yet'));
		INSERT INTO room_pairing VALUES ('2', 'r'), ('3', 'r')`)
	wantRows(t, db, "SELECT concat_ws(' ', peer, automatic) FROM revocation ORDER BY peer", "revoked 1", "revoked by the user 0")
	wantRows(t, db, "SELECT format('%s: %d %d', peer, review, ends_at) FROM room_contact ORDER BY 1",
		"in review: 1 0", "member: 1 0", "not paired yet: 1 0", "paired for a room: 1 0")
}

func TestMigrationCountsAnOwnRequestAsAChoice(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	db := upgraded(t, 37, `
		INSERT INTO contact (peer, state, profile, since, expires_at) VALUES
			('asked', 'pending', '', 1, 9), ('joining', 'pending', '', 1, 9), ('contact', 'admitted', '', 1, 0);
		INSERT INTO pairing VALUES ('1', 1, 'waiting', 'joining', 1, 2, x'00')`)
	wantRows(t, db, "SELECT concat_ws(' ', peer, review, chosen) FROM room_contact", "asked 0 1")
}

func TestMigrationKeepsTransfersTasksAndOwnChoices(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	db := upgraded(t, 38, `
		INSERT INTO room VALUES ('r', 'team', 'team', 'member', 'bob', 1, 9);
		INSERT INTO room_member (room, peer, name, relay, joined, joined_at, gone) VALUES ('r', 'bob', 'bob', '', 2, 1, 0);
		INSERT INTO room_roster VALUES ('r', 'ann', 9, CAST('{"owner":"bob","term":1}' AS BLOB)), ('r', 'bob', 9, CAST('{"owner":"bob","term":1}' AS BLOB));
		INSERT INTO room_task (peer, room, type, message_id, expires_at) VALUES
			('bob', 'r', 'ace-toolkit:room:roster:1', 'm', 5), ('bob', '', 'ace-toolkit:room:keep:1', '', 5);
		INSERT INTO room_contact VALUES ('own', 1, 7), ('theirs', 1, 7);
		INSERT INTO room_departure VALUES ('own', 'r'), ('theirs', 'r');
		INSERT INTO room_choice VALUES ('own', 1, 0, 0), ('theirs', 0, 0, 1)`)
	wantRows(t, db, "SELECT concat_ws(' ', slot, key, text) FROM room_statement", `succession 1 {"kind":"transfer","room":"r","signer":"ann","term":1,"number":9,`+
		`"members":[{"aceId":"bob","name":"bob","relay":"","joined":2,"joinedAt":1}]}`)
	wantRows(t, db, "SELECT concat_ws(' ', name, roster_term) FROM room", "team 1")
	wantRows(t, db, "SELECT concat_ws(' ', type, message_id) FROM room_task", "ace-toolkit:room:sync:2 m")
	wantRows(t, db, "SELECT concat_ws(' ', peer, review, ends_at, chosen) FROM room_contact ORDER BY peer", "own 0 0 1", "theirs 1 0 0")
	wantRows(t, db, "SELECT peer FROM room_departure", "theirs")
}

// An earlier release let the owner edit one copy. That text becomes the post's.
func TestMigrationListsTheEditedCopyOfAPost(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	post := threadid.Post{Room: threadid.NewRoomID(), Roster: 2, ID: threadid.NewPostID(), ReplyTo: threadid.NewPostID(), WrittenAt: 5}
	db := upgraded(t, 40, fmt.Sprintf(`
		INSERT INTO note VALUES ('identity', 'ann');
		INSERT INTO outbox (message_id, peer, state, sealed, type, thread_id, request_id, created_at, next_attempt_at)
			SELECT column1, column1, 'delivered', x'00', 't', '%s', '', 7, 0 FROM (VALUES ('bob'), ('eve'));
		DELETE FROM mail WHERE source = -2;
		INSERT INTO room_copy SELECT message_id, peer, '%s', '%s', 7, 'agent', iif(peer = 'eve', 2, 0), 0 FROM outbox;
		INSERT INTO review VALUES ('eve', 'agent', x'01', x'')`, post, post.Room, post.ID))
	wantRows(t, db, "SELECT concat_ws(' ', id, reply_to, written_at, message_id, sender, approval) FROM post", post.IDFor("ann")+" "+post.ReplyTo+" 5 eve agent 2")
	wantRows(t, db, "SELECT message_id FROM mail JOIN outbox ON seq = -source", "eve")
}

func TestMigrationMergesTheTasksOfRooms(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	db := upgraded(t, 48, `
		INSERT INTO room_task VALUES ('bob', 'r', 'leave', '', 11), ('bob', 'r', 'sync', 'm1', 12), ('eve', 'other', 'invite', 'm2', 13);
		INSERT INTO room_post_task VALUES
			(1, 'r', 'bob', 'withdraw', '{"post":"a"}', 'm3', 0, 14),
			(2, 'r', 'bob', 'withdraw', '{"post":"b"}', '', 9, 15),
			(4, 'r', 'eve', 'share', 'id', 'm4', 0, 16),
			(5, 'r', 'eve', 'share', 'id', 'm5', 0, 17);
		INSERT INTO room_share_post VALUES (1, 'waiting', 'r', 'eve', 4), (2, 'confirmed', 'r', 'eve', 5);
		DELETE FROM room_post_task WHERE seq = 5`)
	wantRows(t, db, "SELECT concat_ws('|', room, peer, type, body, message_id, try_at, expires_at) FROM room_task ORDER BY expires_at",
		"r|bob|leave|||0|11", "r|bob|sync||m1|0|12", "other|eve|invite||m2|0|13",
		`r|bob|withdraw|{"post":"a"}|m3|0|14`, `r|bob|withdraw|{"post":"b"}||9|15`, "r|eve|share|id|m4|0|16")
	// A part of a share keeps its posts, and no task takes the number of a finished part.
	const parts = "SELECT post_id || ' ' || message_id FROM room_share_post JOIN room_task ON room_task.seq = task"
	wantRows(t, db, parts, "waiting m4")
	_, err := db.Exec("DELETE FROM room_task WHERE body = ''; INSERT INTO room_task VALUES (NULL, 'r', 'eve', 'share', 'next', 'm6', 0, 18)")
	mustSucceed(t, err)
	wantRows(t, db, parts, "waiting m4")
	wantRows(t, db, "SELECT name FROM sqlite_schema WHERE tbl_name GLOB 'room*_task' ORDER BY name", "room_task", "room_task_due", "room_task_peer")
}

func TestMigrationLetsQueuedPostsWaitFor90Days(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	const text = "ace:text:1"
	var script string
	var want []string
	for _, c := range []struct {
		id, messageType, state                string
		held, firstAttempt, deadline, wantDay int // each message was queued on day 100
	}{
		{"default", text, "pending", 0, 100, 0, 190},
		{"default with reconnect", text, "pending", 0, 100, 130, 190},
		{"held", text, "pending_approval", 100, 0, 0, 190},
		{"approved with reconnect", text, "pending", 99, 100, 129, 190},
		{"retried late", text, "pending", 0, 200, 0, 207},
		{"own lifetime", text, "pending", 0, 100, 102, 102},
		{"expired", text, "expired", 0, 100, 130, 130},
		{"file", "ace-toolkit:file:1", "pending", 0, 100, 130, 130},
		{"private", text, "pending", 0, 100, 0, 0},
	} {
		script += fmt.Sprintf(`
			INSERT INTO outbox (message_id, type, state, held_at, first_attempt_at, deadline, created_at, peer, sealed, thread_id, request_id, next_attempt_at)
				VALUES ('%s', '%s', '%s', %d * 86400, %d * 86400, %d * 86400, 100 * 86400, 'p', x'00', '', '', 0);`,
			c.id, c.messageType, c.state, c.held, c.firstAttempt, c.deadline)
		want = append(want, fmt.Sprintf("%s: %d", c.id, c.wantDay))
	}
	script += "INSERT INTO room_copy SELECT message_id, peer, 'r', message_id FROM outbox WHERE message_id <> 'private'"
	wantRows(t, upgraded(t, 48, script), "SELECT format('%s: %d', message_id, deadline / 86400) FROM outbox ORDER BY seq", want...)
}

func TestMigrationKeepsWhatADraftAnswers(t *testing.T) {
	t.Parallel()
	db := upgraded(t, 54, `
		INSERT INTO message (message_id, peer, type, thread_id, sealed, sent_at, received_at)
			SELECT column1, column2, 't', '', x'00', column3, column3 FROM (VALUES
				('older', 'ann', 1), ('question', 'ann', 2), ('later', 'ann', 9), ('answered', 'bob', 2), ('post', 'eve', 2));
		UPDATE mail SET peer = 'room/1' WHERE peer = 'eve';
		INSERT INTO outbox (message_id, peer, state, sealed, type, thread_id, request_id, created_at, next_attempt_at)
			VALUES ('own', 'bob', 'delivered', x'00', 't', '', '', 3, 0);
		INSERT INTO draft SELECT column1, '', 5, x'00' FROM (VALUES ('ann'), ('bob'), ('new'), ('room/1'))`)

	wantRows(t, db, "SELECT peer || ':' || answers_id || ':' || answers_peer FROM draft ORDER BY peer",
		"ann:question:ann", "bob::", "new::", "room/1::")
}
