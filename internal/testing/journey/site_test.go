package journey

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

// site is the folder and the relay addresses of one journey at a time. Stores and signed
// documents contain both, so a prepared team can be copied only within its site.
type site struct {
	dir       string
	addresses [2]string
	ids       map[string]string // ACE IDs by name; nil until the team is prepared
	readyAt   int64             // the world's time when the team was prepared
	findings  []violation       // of the preparation; the first journey reports them
}

func newSite(t *testing.T) *site {
	dir, err := os.MkdirTemp("", "ace") // a short path, because it holds sockets
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	return &site{dir: dir, addresses: [2]string{testnet.Reserve(t).String(), testnet.Reserve(t).String()}}
}

func (s *site) workDir() string     { return filepath.Join(s.dir, "w") }
func (s *site) preparedDir() string { return filepath.Join(s.dir, "prepared") }

// prepare makes the team with which each journey starts. ann owns the room team, bob and cat
// are members, and dan knows nobody. cat and dan use the second relay.
func (s *site) prepare(t *testing.T) {
	w := newWorld(t, s)
	defer w.close()
	ann, bob, cat, dan := w.person("ann"), w.person("bob"), w.person("cat"), w.person("dan")
	cat.mustRun("init", "--yes", "--relay", w.relays[1].url(), "--handle", "cat")
	dan.mustRun("init", "--yes", "--relay", w.relays[1].url(), "--name", "dan")
	created := ann.mustRun("room", "create", "team", "--invite", "2", "--relay", w.relays[0].url(), "--display-name", "ann", "--yes", "--no-wait")
	for _, p := range []*person{bob, cat} {
		p.mustRun("join", joinLink.FindString(created.out), "--display-name", p.name, "--yes", "--no-wait")
	}
	for range 3 {
		for _, p := range []*person{ann, bob, cat} {
			p.mustRun("pull")
		}
	}
	ids := map[string]string{}
	for _, p := range w.people {
		ids[p.name] = query[struct {
			ID string `json:"ace_id"`
		}](p, "identity", "show").ID
	}
	w.close()
	must(t, os.Rename(s.workDir(), s.preparedDir()))
	s.ids, s.readyAt, s.findings = ids, w.now(), w.violations
}

// open returns a world with a fresh copy of the team.
func (s *site) open(t *testing.T) *world {
	if s.ids == nil {
		s.prepare(t)
	}
	must(t, os.RemoveAll(s.workDir()))
	must(t, copyTree(s.preparedDir(), s.workDir()))
	w := newWorld(t, s)
	w.offset.Store(s.readyAt + 60 - w.now())
	w.violations, s.findings = s.findings, nil
	for _, p := range w.people {
		p.id = s.ids[p.name]
		if p.name != "dan" {
			*p.seat("team") = seat{asked: true, admitted: true}
		}
	}
	return w
}

// copyTree keeps permissions and modification times, which the product reads.
func copyTree(from, to string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		target := to + path[len(from):]
		if d.IsDir() {
			return os.Mkdir(target, info.Mode().Perm())
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := os.WriteFile(target, data, info.Mode().Perm()); err != nil {
			return err
		}
		return os.Chtimes(target, info.ModTime(), info.ModTime())
	})
}
