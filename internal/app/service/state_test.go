package service

import "testing"

func TestState(t *testing.T) {
	for name, c := range map[string]struct{ got, want State }{
		"systemd running":    {systemdState("ExecMainCode=0\nExecMainStatus=0\nActiveState=active\nSubState=running\nExecMainStartTimestamp=Thu 1970-01-01 00:01:40 UTC\n"), State{Running, "", false, false, 100}},
		"systemd locked":     {systemdState("StatusText=waiting for ace unlock\nActiveState=active\n"), State{Running, "", false, true, 0}},
		"systemd starting":   {systemdState("ActiveState=activating\nSubState=start\n"), State{Starting, "", false, false, 0}},
		"systemd restarting": {systemdState("ExecMainCode=2\nExecMainStatus=9\nActiveState=activating\nSubState=auto-restart\n"), State{Restarting, "signal 9", false, false, 0}},
		"systemd failed":     {systemdState("ExecMainCode=1\nExecMainStatus=32\nActiveState=failed\nSubState=failed\n"), State{Stopped, "exit status 32", false, false, 0}},
		"launchd running":    {launchdState("gui/501/x = {\n\tstate = running\n\tlast exit code = (never exited)\n\t\tstate = active\n}\n"), State{Running, "", false, false, 0}},
		"launchd starting":   {launchdState("\tstate = xpcproxy\n\tlast exit code = (never exited)\n"), State{Starting, "", false, false, 0}},
		"launchd throttled":  {launchdState("\tstate = spawn scheduled\n\tlast exit code = 32\n"), State{Restarting, "exit status 32", false, false, 0}},
	} {
		if c.got != c.want || (c.got.Problem(RoleListener) == "") != (c.want.Phase == Running) {
			t.Errorf("%s: got %+v (%s), want %+v", name, c.got, c.got.Problem(RoleListener), c.want)
		}
	}
}

func FuzzState(f *testing.F) {
	f.Add("ActiveState=failed\nExecMainStatus=32\nstate = waiting\nlast exit code = \x1b[2J\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, s := range []State{systemdState(text), launchdState(text)} {
			for _, r := range s.Problem(RoleListener) {
				if r == '\n' || r == 0x1b {
					t.Fatalf("%q has a control character", s.Problem(RoleListener))
				}
			}
		}
	})
}
