package devrelay

import (
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/receiver"
)

// SuiteVariable has the relay's URL in the environment of the command that
// ace relay serve --dev --exec runs. That command and its children are a suite.
const SuiteVariable = "ACE_DEV_RELAY"

// Scope chooses among the announced relays for one command.
type Scope struct {
	Dir
	Home  string // the absolute path of the command's ace data folder
	Suite string // the value of [SuiteVariable]
}

// Nearest returns the newest relay that responds, among those of the same suite or, outside
// a suite, of none. Relays that were started with the same data folder go first.
// Code: relay_unavailable.
func (s Scope) Nearest() (Relay, error) {
	relays, err := s.List()
	if err != nil {
		return Relay{}, err
	}

	var sameHome, others []Relay
	for _, r := range relays {
		switch {
		case r.Suite != s.Suite:
		case r.Home == s.Home:
			sameHome = append(sameHome, r)
		default:
			others = append(others, r)
		}
	}

	for _, r := range slices.Concat(sameHome, others) {
		if r.responds() {
			return r, nil
		}
	}

	none := fault.New(fault.RelayUnavailable, "no development relay is running (checked %s)", s.Dir)
	if len(sameHome)+len(others) < len(relays) {
		none = fault.New(fault.RelayUnavailable, "no development relay is running for this command; a relay with --exec belongs to the command that it runs")
	}
	return Relay{}, apperr.SetHint(none, "start one with ace relay serve --dev")
}

// Find returns the URL that --relay dev stands for. That is the nearest relay, or else the
// only one that runs, because a test runner may have removed [SuiteVariable].
func (s Scope) Find() (string, error) {
	found, err := s.nearestOrOnly()
	return found.URL, err
}

// Successor returns the URL for an identity whose relay has exited, or "". It is that of
// [Scope.Find], unless that relay belongs to another suite with a data folder of its own.
func (s Scope) Successor() string {
	found, err := s.nearestOrOnly()
	if err != nil {
		return ""
	}
	if found.Suite != s.Suite && found.Home != s.Home {
		return ""
	}
	return found.URL
}

func (s Scope) nearestOrOnly() (Relay, error) {
	nearest, err := s.Nearest()
	if err == nil || s.Suite != "" {
		return nearest, err
	}

	relays, _ := s.List() // err has the same failure
	relays = slices.DeleteFunc(relays, func(r Relay) bool { return !r.responds() })
	if len(relays) != 1 {
		return Relay{}, err
	}
	return relays[0], nil
}

// Running returns the relay at url, unless it has exited. A relay that is busy or suspended
// still runs, so that its identities do not leave their messages behind.
func (dir Dir) Running(url string) (Relay, bool) {
	relays, _ := dir.List() // commands that need a relay report the error
	i := slices.IndexFunc(relays, func(r Relay) bool { return r.URL == url })
	if i < 0 || !receiver.ProcessExists(relays[i].PID) {
		return Relay{}, false
	}
	if len(relays) == 1 {
		return relays[i], true // there is no other relay to choose
	}

	// Another process may have the PID of a killed relay.
	_, address, _ := strings.Cut(url, "://")
	conn, err := net.DialTimeout("tcp", address, healthTimeout)
	if err != nil {
		return relays[i], !errors.Is(err, syscall.ECONNREFUSED)
	}
	conn.Close()
	return relays[i], true
}
