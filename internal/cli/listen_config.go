package cli

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
)

// configFollower has a listener go by the rules that its configuration has by now,
// beside whatever it does: what the owner denies since would be let in until
// somebody thought of starting it anew. A configuration that cannot be followed
// changes nothing: of that the owner is told once.
//
// The relay, the passphrase and how it prints are those of its start.
type configFollower struct {
	app     *app
	seen    []os.FileInfo // of the files when they were last looked at, nil for one that is not there
	loaded  []os.FileInfo // and when they were last read
	refused string        // what the owner was told
	stray   []string      // names with rules and no identity, of which the owner was told
}

// look takes over what the configuration says, and reports whether that is news. It
// takes files that have stood as they are since the last look: half of what an
// editor is writing is other rules.
func (f *configFollower) look(ctx context.Context, s *session) (followed bool) {
	before, files := f.seen, f.files()
	f.seen = files
	if before == nil || !slices.EqualFunc(files, before, sameFile) || f.refused == "" && slices.EqualFunc(files, f.loaded, sameFile) {
		return false
	}
	f.loaded = files
	now, err := f.load()
	if err == nil {
		f.stray = f.app.warnOfStrayRules(&now, f.stray)
	}
	next := f.app.conf.rules(now, s.id.name)
	if err == nil && reflect.DeepEqual(next, f.app.conf) {
		f.refused = ""
		return false
	}
	if err == nil {
		err = s.follow(ctx, &next)
	}
	if err != nil {
		f.tell(err)
		return false
	}
	f.app.conf, f.refused = next, ""
	return true
}

// rules returns c with the rules of another configuration about the messages of an
// identity.
func (c config) rules(of config, identity string) config {
	c.Policy, c.Accept, c.Audit, c.Inbox = of.Policy, of.Accept, of.Audit, of.Inbox
	own := c.Identities[identity]
	if reflect.DeepEqual(own.Policy, of.Identities[identity].Policy) {
		return c
	}
	own.Policy = of.Identities[identity].Policy
	others := c.Identities
	c.Identities = map[string]identityConfig{}
	maps.Copy(c.Identities, others)
	c.Identities[identity] = own
	return c
}

func (f *configFollower) files() (files []os.FileInfo) {
	for _, path := range f.app.configFiles() {
		info, _ := os.Stat(path) // one that cannot be looked at is not read either
		files = append(files, info)
	}
	return files
}

func (f *configFollower) load() (now config, err error) {
	for _, path := range f.app.configFiles() {
		if err := now.read(path); err != nil && (!errors.Is(err, fs.ErrNotExist) || path == f.app.flags.config) {
			return config{}, err
		}
	}
	return now, nil
}

func (f *configFollower) tell(err error) {
	if err.Error() != f.refused {
		f.refused = err.Error()
		f.app.warn("the configuration has changed and cannot be followed, what it said before stays in force: %v", err)
	}
}

// follow has the endpoint go by the rules of a configuration, if they can be
// followed.
func (s *session) follow(ctx context.Context, c *config) error {
	rules, origin, err := c.policyOf(s.id)
	if err == nil {
		err = s.policyError(ctx, s.CheckPolicy(ctx, rules), origin)
	}
	if err != nil {
		return err
	}
	r := c.ownerRules(s.id)
	r.Policy = rules
	if err := s.Follow(r); err != nil {
		return err
	}
	s.policy.Store(&sessionPolicy{rules, origin})
	return nil
}

// ownerRules returns what the configuration says of an identity's messages, but for
// the policy.
func (c *config) ownerRules(id *identity) core.OwnerRules {
	return core.OwnerRules{
		Accept:       c.acceptRules(id),
		AuditSeconds: int64(c.Audit.Age.Duration / time.Second),
		AuditRows:    c.Audit.Rows,
		KeepHandled:  int64(c.Inbox.Keep.Duration / time.Second),
	}
}
