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
		case !m.entitled[p] && m.wasHeld:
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
			if _, kept := holdings[p].entries[m.word]; !kept || m.withdrawer == nil {
				continue
			}
			by := m.withdrawer
			unconfirmed := regexp.MustCompile(`(?i)(confirm|withdr[ae]w.*waiting for|may still have).*\b` + p.name + `\b|\b` + p.name + `\b.*(confirm|may still have)`)
			noLongerOwner := regexp.MustCompile(p.name + ` has not confirmed .* you no longer own the room`)
			switch {
			case w.happened(m.withdrawnAt, by, restore) && by.wasTold(m.withdrawnAt, mayBeMissing, "room read "+m.room):
			case w.happened(m.withdrawnAt, p, oldLaptop) && p.wasTold(0, usedElsewhere, "status"):
			case w.areSeparated(by, p) && by.wasTold(w.step, unconfirmed, "room read "+m.room+" --limit 0"):
			case by != m.author && by.showRoom(m.room).Owner != by.id && by.wasTold(m.withdrawnAt, noLongerOwner, "room read "+m.room+" --limit 0"):
			case w.happened(m.withdrawnAt, p, restore) && w.areSeparated(by, p) && p.wasTold(m.withdrawnAt, mayBeBack, "room read "+m.room+" --limit 0"):
			case w.happened(m.withdrawnAt, p, restore):
				w.report("secrecy", "a withdrawn post returns with a backup", "%s has %s, which %s has withdrawn", p, m.word, by)
			case p.seat(m.room).everOut:
				w.report("secrecy", "a former member keeps a withdrawn post", "%s has %s, which %s has withdrawn", p, m.word, by)
			default:
				w.report("secrecy", "a withdrawn post stays", "%s has %s, which %s has withdrawn", p, m.word, by)
			}
		}
	}
}
