package sysinfo

import (
	"slices"
	"testing"
)

const codexProcArgs = "\x03\x00\x00\x00/opt/bin/codex\x00\x00\x00codex\x00\x00resume\x00HOME=/Users/ann\x00"

func TestParseProcArgs(t *testing.T) {
	if got := parseProcArgs([]byte(codexProcArgs)); !slices.Equal(got, []string{"codex", "", "resume"}) {
		t.Errorf("the arguments are %q", got)
	}
}

func FuzzParseProcArgs(f *testing.F) {
	for _, length := range []int{0, 4, 24, len(codexProcArgs)} {
		f.Add([]byte(codexProcArgs[:length]))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(parseProcArgs(data)) == 0 {
			t.Error("the result has no first word")
		}
	})
}
