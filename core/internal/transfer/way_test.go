package transfer

import "testing"

func TestNextWayForEveryResult(t *testing.T) {
	for present, want := range map[Way][3]Way{ // Failed, Unanswered, Offline
		Undecided: {ByUpload, ByUpload, ByUpload},
		ByParts:   {ByUpload, ByUpload, ByUpload},
		ByUpload:  {ByParts, ByParts, ByUpload},
	} {
		for result := Failed; result <= Offline; result++ {
			if got := NextWay(present, result, true); got != want[result] {
				t.Errorf("%q after result %d: %q, want %q", present, result, got, want[result])
			}
			if got := NextWay(present, result, false); got != ByParts {
				t.Errorf("%q after result %d without uploads: %q", present, result, got)
			}
		}
	}
}

func TestSilenceNeedsAnActiveRecipientAndAReadInbox(t *testing.T) {
	for name, c := range map[string]struct {
		published, read int64
		want            Result
	}{
		"published before the offer":  {900, 9000, Offline},
		"within the clocks' margin":   {1200, 9000, Offline},
		"the sender does not receive": {5000, 0, Offline},
		"read only with the offer":    {5000, 1010, Offline},
		"the sender runs first":       {5000, 4990, Unanswered},
		"both run at the same time":   {5000, 5000, Unanswered},
		"the recipient runs first":    {5000, 9000, Unanswered},
	} {
		if got := Silence(1000, c.published, c.read); got != c.want {
			t.Errorf("%s: result %d, want %d", name, got, c.want)
		}
	}
}
