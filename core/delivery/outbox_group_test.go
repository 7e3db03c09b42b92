package delivery_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// Something happens during the second post of a group of six. The third packet may be
// sealed by then, but the fourth sees the change. Messages that the group did not reach
// are unchanged.
func TestGroupEndsEarly(t *testing.T) {
	t.Parallel()
	type scene struct {
		*world
		alice, bob *endpoint
		ids        []string
		cancel     func()
	}
	for name, c := range map[string]struct {
		happen             func(scene) error
		accepted, recorded []int // the values allowed
		err                error
	}{
		"nothing": {func(scene) error { return nil }, []int{6}, []int{6}, nil},
		"a failure": {func(s scene) error {
			s.refuse = fault.New(fault.RelayUnavailable, "down")
			return nil
		}, []int{1}, []int{2}, fault.RelayUnavailable},
		"the next second": {func(s scene) error { s.now++; return nil }, []int{2}, []int{2}, nil},
		"a cancellation": {func(s scene) error {
			s.refuse = context.Canceled
			s.cancel()
			return nil
		}, []int{1}, []int{1}, context.Canceled},
		"the fourth is abandoned": {func(s scene) error {
			_, err := s.bob.node.Abandon(context.Background(), s.ids[3], s.now)
			return err
		}, []int{3}, []int{3}, nil},
		"a block": {func(s scene) error {
			_, err := s.bob.node.Block(context.Background(), s.alice.id.ACEID(), s.now)
			return err
		}, []int{2, 3}, []int{2, 3, 4}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			s := scene{cancel: cancel}
			s.world, s.alice, s.bob = friends(t)
			for range 6 {
				s.ids = append(s.ids, s.bob.enqueue(s.alice, "x").MessageID)
			}
			posts, before := 0, len(s.posted)
			s.bob.replaceNet(&watched{endpointNet: endpointNet{s.world, s.bob.id.ACEID()}, post: func() {
				if posts++; posts == 2 {
					if err := c.happen(s); err != nil {
						t.Error(err)
					}
				}
			}})
			_, accepted, err := s.bob.node.AttemptGroup(ctx, s.alice.id.ACEID(), s.ids, s.now, s.clock)
			if !slices.Contains(c.accepted, accepted) || name != "a block" && !errors.Is(err, c.err) {
				t.Fatalf("%d accepted: %v", accepted, err)
			}
			if got := s.postedSince(before); !slices.Equal(got, s.ids[:posts]) {
				t.Errorf("posted %v of %v", got, s.ids)
			}
			recorded := 0
			for i, id := range s.ids {
				e := s.bob.entry(id)
				recorded += e.Attempts
				if e.State == store.Pending && e.ClaimedUntil > s.now || (e.Relay != "") != (i < accepted) {
					t.Errorf("message %d: %+v", i, e)
				}
			}
			if !slices.Contains(c.recorded, recorded) {
				t.Errorf("%d attempts were recorded", recorded)
			}
		})
	}
}
