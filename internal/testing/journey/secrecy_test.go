package journey

import (
	"regexp"
	"strings"
)

// showsQuarantine matches the commands that show a person what is quarantined, and say so.
var showsQuarantine = regexp.MustCompile(`^ace (quarantine|file list|file show)`)

// checkSecrecy checks an output for the person. It may repeat the words of the request.
func (p *person) checkSecrecy(request, text string) {
	for _, word := range words(text) {
		m := p.w.message(word)
		if m == nil || strings.Contains(request, word) && !strings.HasPrefix(request, "ace search") {
			continue
		}
		since, isQuarantined := p.machine.quarantines[m.author]
		switch {
		case m.held && m.author != p:
			p.w.report("secrecy", "a held message has left", "%s sees %s in %s", p, word, request)
		case !m.entitled[p] && m.approvedAt > 0:
			p.w.report("secrecy", "an approved post reaches a member that was not shown", "%s sees %s in %s", p, word, request)
		case !m.entitled[p]:
			p.w.report("secrecy", "a message reaches somebody who is not entitled to it", "%s sees %s in %s", p, word, request)
		case isQuarantined && m.step > since && !m.sharedWith[p] && !showsQuarantine.MatchString(request):
			p.w.report("secrecy", "a quarantined message is shown", "%s sees %s in %s", p, word, request)
		}
	}
}

// checkWithdrawals checks that nobody keeps a withdrawn post once the members have met.
func (w *world) checkWithdrawals(holdings map[*person]holding) {
	for _, m := range w.messages {
		for _, p := range w.people {
			if _, kept := holdings[p].entries[m.word]; kept && m.withdrawer != nil {
				w.checkKeptPost(m, p)
			}
		}
	}
}

// checkKeptPost checks a withdrawn post that a person still has.
func (w *world) checkKeptPost(m *message, p *person) {
	by := m.withdrawer
	later := w.events.since(m.withdrawnAt)
	restores := later.of(restore).by(p).where(func(e *event) bool { return e.backup.step < e.step })
	unreachable := w.lackedContact(by, p, m.withdrawnAt) || w.lackedRoom(by, p, m.room, m.withdrawnAt)
	gaveRoomAway := by != m.author && later.of(transfer).by(by).in(m.room).any()

	read := "room read " + m.room + " --limit 0"
	unconfirmed := regexp.MustCompile(`\b` + p.name + `\b.* the withdrawal of post ` + m.id[:8])

	switch {
	case by.wasWarned(later.by(by).undoing(m.withdrawnAt), mayBeBack, read):
		w.excuse(withdrawalUndone, p, m.word)
	case p.wasWarned(later.of(oldLaptop).by(p), usedElsewhere, "status"):
		w.excuse(withdrawalOnOldLaptop, p, m.word)
	case unreachable && by.wasTold(m.withdrawnAt, unconfirmed, read):
		w.excuse(withdrawalUnconfirmed, p, m.word)
	case gaveRoomAway && by.wasTold(m.withdrawnAt, unconfirmed, read):
		w.excuse(withdrawerNotOwner, p, m.word)
	case unreachable && p.wasWarned(restores, mayBeBack, read):
		w.excuse(withdrawnPostInBackup, p, m.word)
	case restores.any():
		w.report("secrecy", "a withdrawn post returns with a backup", "%s has %s, which %s has withdrawn", p, m.word, by)
	default:
		w.report("secrecy", "a withdrawn post stays", "%s has %s, which %s has withdrawn", p, m.word, by)
	}
}
