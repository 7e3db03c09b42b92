package rekey

import "testing"

func TestExtraKeys(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                    string
		epochStart, lastDropped int64
		want                    int
	}{
		{"no signing key", 0, 0, 0},
		{"no renewal", 0, 1, 0},
		{"one renewal", 0, 2, 1},
		{"eight renewals", 0, 9, 8},
		{"nine renewals", 0, 10, 0},
		{"24 events afterwards", 20, 22, 1},
		{"25 events afterwards", 20, 23, 0},
	} {
		if got := extraKeys(c.epochStart, c.lastDropped); got != c.want {
			t.Errorf("%s: %d extra keys, want %d", c.name, got, c.want)
		}
	}
}
