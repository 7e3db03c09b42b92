package handler

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Variables lists the environment variables that describe the message. A peer
// cannot put arbitrary text in any of them.
func Variables() []string {
	return []string{
		"ACE_MESSAGE_ID", "ACE_FROM", "ACE_TYPE", "ACE_THREAD_ID", "ACE_SENT_AT", "ACE_RECEIVED_AT", "ACE_IDENTITY", "ACE_ATTEMPT", fileVariable,
		"ACE_ROOM", "ACE_ROOM_ID", "ACE_POST_ID", "ACE_IN_REPLY_TO", "ACE_WRITTEN_BY", "ACE_WRITTEN_AT", "ACE_VALID_UNTIL",
	}
}

// scrubbed removes the variables that lead to a passphrase or describe another
// message.
func scrubbed(environ []string) []string {
	var kept []string
	for _, v := range environ {
		name, _, _ := strings.Cut(v, "=")
		secret := strings.HasPrefix(name, "ACE_") && strings.Contains(name, "PASSPHRASE")
		if secret || name == "CREDENTIALS_DIRECTORY" || slices.Contains(Variables(), name) {
			continue
		}
		kept = append(kept, v)
	}
	return kept
}

// environment adds the variables that describe m.
func environment(base []string, identity string, m core.Message, attempt int) []string {
	env := append(slices.Clone(base),
		"ACE_MESSAGE_ID="+m.MessageID,
		"ACE_FROM="+m.From,
		"ACE_TYPE="+m.Type,
		"ACE_WRITTEN_AT="+strconv.FormatInt(m.WrittenAt, 10),
		"ACE_SENT_AT="+strconv.FormatInt(m.SentAt, 10),
		"ACE_RECEIVED_AT="+strconv.FormatInt(m.ReceivedAt, 10),
		"ACE_IDENTITY="+identity,
		"ACE_ATTEMPT="+strconv.Itoa(attempt),
	)
	if _, generated := threadid.Parse(m.ThreadID); generated || isPlain(m.ThreadID) {
		env = append(env, "ACE_THREAD_ID="+m.ThreadID)
	}
	if m.ValidUntil != 0 {
		env = append(env, "ACE_VALID_UNTIL="+strconv.FormatInt(m.ValidUntil, 10))
	}
	if m.RoomID != "" {
		env = append(env, "ACE_ROOM="+m.Room, "ACE_ROOM_ID="+m.RoomID, "ACE_POST_ID="+m.PostID)
	}
	if m.InReplyTo != "" {
		env = append(env, "ACE_IN_REPLY_TO="+m.InReplyTo)
	}
	if m.Writer.Program {
		env = append(env, "ACE_WRITTEN_BY="+m.Writer.String())
	}
	return env
}

// maxThreadID is the maximum length of ACE_THREAD_ID.
const maxThreadID = 128

// isPlain reports whether a thread ID is safe in a shell command. 02#identifiers
// allows any text, so other IDs appear only in the message's JSON.
func isPlain(threadID string) bool {
	return threadID != "" && len(threadID) <= maxThreadID && !strings.ContainsFunc(threadID, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("._:-", r))
	}) && threadID[0] != '-'
}
