package app

import (
	"os"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/policy"
)

// savedPolicy returns a function for [core.Endpoint.AlsoWithhold] that returns the
// identity's policy as it is in the configuration files now. A receiver applies a change
// only once the files have stopped changing, and a message may arrive before that. A
// command may also queue its message long after it has read the files. The function
// returns no rules while the files are invalid.
func (a *App) savedPolicy(id *Identity) func() policy.Policy {
	var (
		mu    sync.Mutex
		seen  []os.FileInfo
		saved policy.Policy
	)
	return func() policy.Policy {
		var files []os.FileInfo
		for _, path := range a.ConfigFiles() {
			info, _ := os.Stat(path) // nil for a missing file
			files = append(files, info)
		}
		mu.Lock()
		defer mu.Unlock()
		if slices.EqualFunc(files, seen, SameFile) {
			return saved
		}
		seen, saved = files, policy.Policy{}
		if c, faults := a.ParseConfig(); len(faults) == 0 {
			if rules, _, err := c.PolicyOf(id.Name, id.Settings); err == nil {
				saved = rules
			}
		}
		return saved
	}
}
