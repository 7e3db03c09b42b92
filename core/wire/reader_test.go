package wire

import "testing"

func TestMissingMembersAreListedTogether(t *testing.T) {
	r := NewReader(NewObject(M("b", NewInt(1))), "x")
	r.String("a")
	r.Int("b")
	r.Object("c").String("inner")
	if err := r.Close(); err == nil || err.Error() != "x: missing a and c" {
		t.Errorf("got %v", err)
	}
}
