package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestMigrationBuildsTheTimeline(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	room, key := strings.Repeat("a", 32), func(digit string) string { return strings.Repeat(digit, 16) }
	script := fmt.Sprintf(`INSERT INTO note VALUES ('identity', 'me');
		INSERT INTO room VALUES ('%[1]s', 'team', 'team', 'member', 'ann', 0, 9, 0, 0);
		INSERT INTO room_member (room, peer, name, relay, joined, joined_at, gone) VALUES ('%[1]s', 'ann', 'ann', '', 1, 10, 0),
			('%[1]s', 'bob', 'bob', '', 2, 20, 0), ('%[1]s', 'me', 'me', '', 3, 30, 0), ('%[1]s', 'cat', 'cat', '', 4, 105, 0), ('%[1]s', 'dan', 'dan', '', 5, 106, 1);
		INSERT INTO outbox (message_id, peer, sealed, type, thread_id, request_id, created_at, state, next_attempt_at)
			VALUES ('own', 'ann', x'00', 't', 'room/%[1]s/9.103/%[2]s', '', 103, 'delivered', 0);
		INSERT INTO room_copy VALUES ('own', 'ann', '%[1]s', '%[2]s', 103, '', 0, 0);`, room, key("9"))
	for _, p := range []struct {
		author, id, answers string
		writtenAt           int
	}{{"ann", "6", "5", 50}, {"bob", "5", "4", 60}, {"ann", "4", "", 110}, {"bob", "2", "", 100}, {"ann", "1", "", 100}, {"bob", "7", "", 999}} {
		thread := strings.TrimSuffix(fmt.Sprintf("room/%s/9.%d/%s/%s", room, p.writtenAt, key(p.id), key(p.answers)), "/")
		script += fmt.Sprintf(`INSERT INTO message (message_id, peer, type, thread_id, sealed, sent_at, received_at) VALUES ('%[1]s', '%[2]s', 't', '%[3]s', x'00', 200, 200);
			INSERT INTO room_received VALUES ('%[1]s', '%[2]s', '%[4]s', '%[5]s', 1);`, p.id, p.author, thread, room, key(p.id))
	}
	db := upgraded(t, 40, script+"UPDATE mail SET peer = 'room/"+room+"', thread_id = ''")
	wantRows(t, db, "SELECT trim(concat_ws(' ', kind, member, substr(ref, 1, 1))) FROM room_entry ORDER BY at, member, seq",
		"joined me", "post bob 2", "post ann 1", "post me 9", "joined cat", "post ann 4", "post bob 5", "post ann 6", "post bob 7")
}
