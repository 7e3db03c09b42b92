package service

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRenewedHandlerFindsTheNewProgram(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "100% & more")
	for folder, content := range map[string]string{"old": "1", "new": "2", "wrapper": "#!/bin/sh"} {
		must(t, os.MkdirAll(filepath.Join(dir, folder), 0o700))
		must(t, os.WriteFile(filepath.Join(dir, folder, "ace"), []byte(content), 0o700))
	}
	expand := strings.NewReplacer("~", dir).Replace
	user := User{Home: dir, ConfigDir: dir}

	for name, c := range map[string]struct{ program, before, after string }{
		"the old release is gone": {"~/gone/ace", "~/gone:~/venv", "~/venv:~/new"},
		"the old release remains": {"~/old/ace", "~/venv:~/old", "~/venv:~/new:~/old"},
		"only the PATH is old":    {"~/new/ace", "~/old", "~/new:~/old"},
		"a script comes first":    {"~/old/ace", "~/wrapper:~/old", "~/wrapper:~/old"},
	} {
		for _, m := range []Manager{systemd{user, "ace-x.service"}, launchd{user, "ace-x"}} {
			text, err := m.ListenerText(Listener{Program: expand(c.program), RunsProgram: true, Env: []string{"PATH=" + expand(c.before)}})
			must(t, err)

			for range 2 { // the second renewal changes nothing
				must(t, Define(m, text))
				text, err = Service{Manager: m}.Renewed(Renewal{Program: expand("~/new/ace")})
				must(t, err)
				if got := m.Parse(text).Env["PATH"]; got != expand(c.after) {
					t.Errorf("%s, %s: PATH is %s", name, m.Kind(), got)
				}
			}
		}
	}
}
