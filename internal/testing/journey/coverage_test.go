package journey

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// withoutAction lists the commands that no action runs, by reason.
var withoutAction = map[string]string{
	"It needs no identity, or reads only files and settings.": `explain, inspect, skill, version, completion, man, gen, help,
		api openapi, listen unit, packet verify, kel verify, descriptor verify, permit verify, delegation verify,
		profile digest, profile list, profile new, profile show, config check, config get, config path, config show,
		identity next-root, identity backup verify`,
	"It prints only keys or published documents, and no message.": `identity list, identity log, identity safety, identity export,
		card diff, card registration, card show, find, lookup, permit list, delegation list`,
	"It runs a world of its own.": `demo, interop`,
	"It administers a relay. The journeys run their relays as a library, so that they can set the clock and change responses.": `relay serve,
		relay status, relay unit, relay verify, relay check-config, relay gc, relay bench listen, relay bench send, relay handle list,
		relay id list, relay id show, relay quota show, relay allow, relay disallow, relay ban, relay unban, relay invite, relay uninvite,
		relay drain, relay handle release, relay handle reserve, relay id purge, relay id resume, relay id suspend, relay quota set,
		relay backup, relay migrate, relay reset, relay restore, relay install, relay uninstall`,
	"It needs a service manager, a keyring, an editor or another program, which the whole process would share.": `service install,
		service install api, service install web, service status, service status api, service status web, service uninstall,
		service uninstall api, service uninstall web, service renew, unlock, lock, identity passphrase, config edit, mcp config, mcp hook, wake set, wake clear`,
	"It belongs to the mesh, whose links follow the system's clock.": `mesh peers, mesh serve, mesh status,
		custody config, custody erase, custody export, custody list, custody show, custody status, custody verify`,
	"It only waits, which the tests of timers cover.": `wait answer, wait contact, wait message, wait peer, wait receipt, wait registered, wait relay`,
	"It concerns trades, tasks or other profiles. The promises speak of texts and files.": `thread show, profile install, profile remove,
		delegation issue, delegation publish, delegation withdraw`,
	"It adds, renames or ends an identity. The model has exactly one for each person.": `identity new, identity import, identity use,
		identity rename, identity destroy, unpublish`,
	"It needs a relay with TLS.":                        `identity relay trust`,
	"It manages browsers, and changes no conversation.": `web link, web sessions, web revoke`,
}

// inPreparation lists the commands that only the preparation of the team runs.
const inPreparation = "init, identity show"

func splitList(list string) (names []string) {
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return names
}

func TestEveryCommandHasAnActionOrAReason(t *testing.T) {
	used := splitList(inPreparation)
	for _, a := range allActions() {
		used = append(used, splitList(a.uses)...)
		for _, line := range strings.Split(step{action: a}.commands(), " && ") {
			if _, args, ok := strings.Cut(line, "ace "); ok {
				used = append(used, commandOf(strings.Fields(args)))
			}
		}
	}
	var excused []string
	for _, list := range withoutAction {
		excused = append(excused, splitList(list)...)
	}
	for _, name := range slices.Concat(used, excused) {
		if !slices.Contains(commandNames(), name) {
			t.Errorf("%q is no command", name)
		}
	}
	for _, name := range commandNames() {
		switch hasAction, hasReason := slices.Contains(used, name), slices.Contains(excused, name); {
		case hasAction && hasReason:
			t.Errorf("ace %s has an action, so remove it from withoutAction", name)
		case !hasAction && !hasReason:
			t.Errorf("give ace %s an action, or a reason in withoutAction", name)
		}
	}
}

func TestPrintedStepsParse(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for _, a := range allActions() {
		s := new(world).randomStep(random, a)
		if parsed, ok := parseStep(s.String()); !ok || parsed.action != a || parsed.String() != s.String() {
			t.Errorf("%q does not parse to its own action", s)
		}
	}
}

func TestHintsAndWordsAreChecked(t *testing.T) {
	for text, want := range map[string]string{
		"hint: run ace room read team --limit 0, or ace pull.": "",
		"ace renews your keys when you run ace again":          "",
		"hint: run ace room peek team":                         "advice: a hint names no command",
		"to see more: ace room read team --everything":         "advice: a hint has an unknown flag",
		"1 packet was dropped":                                 "words: ace pull prints packet",
		"identity default":                                     "words: ace pull prints default",
		"see /home/ann/default.key, which is the default":      "",
	} {
		var w world
		w.checkHints("ace pull", text)
		w.checkWords([]string{"pull"}, text)
		got := ""
		for _, v := range w.violations {
			got += v.kind()
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
