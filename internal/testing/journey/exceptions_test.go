package journey

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
)

// exception is a state in which a promise does not hold.
type exception int

const (
	readerRestored exception = iota
	takenByOldLaptop
	lateAfterGap
	authorRestored
	stoppedByBackup
	contactEnded
	membershipEnded
	expiredWhileAway
	noIntroducer
	roomNotInBackup
	joinExpired
	rosterLost
	memberNotInBackup
	formerMemberInBackup
	withdrawalUndone
	withdrawalOnOldLaptop
	withdrawalUnconfirmed
	withdrawerNotOwner
	withdrawnPostInBackup
	changeWithoutContact
	changeOnOldLaptop
	changeNotInBackup
	serverOffline
	agentConfined
	wokenByRevocation
	fixRefused
	exceptionCount
)

var exceptionTexts = [exceptionCount]string{
	readerRestored:        "arrival: the reader has restored a backup without the message",
	takenByOldLaptop:      "arrival: the reader's old laptop has taken the message",
	lateAfterGap:          "arrival: a relayed post is not there when its reader returns",
	authorRestored:        "arrival: the author has restored a backup without the message",
	stoppedByBackup:       "arrival: the author's backup has stopped a file or a held message",
	contactEnded:          "arrival: the author or the reader has blocked or revoked the other",
	membershipEnded:       "arrival: the author or the reader has left the room that the message needs",
	expiredWhileAway:      "arrival: a private message or file has expired while one side was away or offline",
	noIntroducer:          "arrival: no member can introduce the author and the reader",
	roomNotInBackup:       "membership: a member has restored a backup from before its join",
	joinExpired:           "membership: a newcomer was away until the owner's answer had expired",
	rosterLost:            "membership: a relay has lost the owner's answer, and a restore the join",
	memberNotInBackup:     "membership: the owner has restored a backup without the other members",
	formerMemberInBackup:  "secrecy: a restored backup lists a former member",
	withdrawalUndone:      "secrecy: the withdrawer has restored a backup from before the withdrawal",
	withdrawalOnOldLaptop: "secrecy: the reader's old laptop has taken the withdrawal",
	withdrawalUnconfirmed: "secrecy: the withdrawer cannot reach the reader",
	withdrawerNotOwner:    "secrecy: the withdrawer no longer owns the room",
	withdrawnPostInBackup: "secrecy: a backup has a withdrawn post, and the withdrawer cannot reach the reader",
	changeWithoutContact:  "agreement: a member has no contact with the owner",
	changeOnOldLaptop:     "agreement: an old laptop has taken a change of members",
	changeNotInBackup:     "agreement: a restore has lost a change of members",
	serverOffline:         "agreement: a server does not start without its relay",
	agentConfined:         "agents: the agent's token does not cover its mail",
	wokenByRevocation:     "agents: the notice of a revocation wakes an agent",
	fixRefused:            "advice: a peer that has ended the contact refuses the fix",
}

// The warnings that the exceptions require. They have no code, so these match their prose.
var (
	wasAway          = regexp.MustCompile(`You were away.* may (be missing|still come)`)
	wasRestored      = regexp.MustCompile(`a backup, so .* may be missing`)
	notSentAgain     = regexp.MustCompile(`the backup has .* without a receipt`)
	mayBeBack        = regexp.MustCompile(`withdrawn.* may be back`)
	needsNewLink     = regexp.MustCompile(`You have not joined .* Ask its owner for a new link`)
	lacksLaterMember = regexp.MustCompile(`after your backup was made, they are missing from its members`)
	usedElsewhere    = regexp.MustCompile(`in use on (another machine|two machines)`)
)

func membersInDoubt(room string) *regexp.Regexp {
	return regexp.MustCompile(`members of ` + room + ` may be out of date`)
}

// excused is one use of an exception.
type excused struct {
	exception exception
	who       *person
	subject   string // such as a word or a room
}

// excuse records that an exception applies to a person and a subject.
func (w *world) excuse(e exception, who *person, subject string) {
	w.log("excused for %s and %s: %s", who, subject, exceptionTexts[e])
	w.excused = append(w.excused, excused{e, who, subject})
}

// tally counts the exceptions of a run.
type tally struct {
	mu       sync.Mutex
	uses     [exceptionCount]int
	journeys [exceptionCount]int
}

// add counts the exceptions of one journey. A repeated check counts once.
func (t *tally) add(list []excused) {
	distinct := map[excused]bool{}
	applied := map[exception]bool{}
	for _, use := range list {
		distinct[use] = true
		applied[use.exception] = true
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for use := range distinct {
		t.uses[use.exception]++
	}
	for e := range applied {
		t.journeys[e]++
	}
}

func (t *tally) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()

	var table strings.Builder
	table.WriteString("times  journeys  exception")
	for e, text := range exceptionTexts {
		fmt.Fprintf(&table, "\n%5d  %8d  %s", t.uses[e], t.journeys[e], text)
	}
	return table.String()
}
