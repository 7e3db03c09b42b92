package core

import "testing"

// TestSlowRoutes: what passes that overlap begin, with two slow routes at a time.
func TestSlowRoutes(t *testing.T) {
	t.Parallel()
	now := int64(100)
	s := newBreaker(func() int64 { return now }, 2)
	first, second := map[string]bool{}, map[string]bool{} // what two passes have tried
	begin := func(what, peer, route string, tried map[string]bool, want bool) {
		t.Helper()
		if got := s.acquire(peer, route, tried); got != want {
			t.Errorf("%s: %t, want %t", what, got, want)
		}
	}
	begin("a peer", "a", "r", first, true)
	begin("a peer that another pass is at", "a", "r", second, false)
	begin("another by its route", "b", "r", second, true)
	now += slowSeconds
	begin("one behind a route that has become slow", "c", "r", second, false)
	begin("one by another route", "d", "s", second, true)
	s.observe("a", first)
	s.release("a")
	s.release("b")
	begin("a slow route that the pass has tried", "c", "r", first, false)
	begin("one that it has not", "c", "r", second, true)
	s.observe("c", second)
	s.release("c")
	begin("a route that is slow no more", "c", "r", first, true)
	for _, peer := range []string{"c", "d"} {
		s.release(peer)
	}

	for _, route := range []string{"t", "u", "v"} {
		s.acquire("slow", route, map[string]bool{})
		now += slowSeconds
		s.observe("slow", map[string]bool{})
		s.release("slow")
	}
	third, fourth := map[string]bool{}, map[string]bool{}
	begin("one slow route", "e", "t", third, true)
	begin("two", "f", "u", third, true)
	begin("a third in that pass", "g", "v", third, false)
	begin("a third while two are waited for", "g", "v", fourth, false)
	s.release("e")
	begin("a third in that pass, with one place free", "g", "v", third, false)
	begin("a third in another one", "g", "v", fourth, true)
}
