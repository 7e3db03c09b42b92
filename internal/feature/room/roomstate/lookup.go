package roomstate

import (
	"context"
	"sync"

	"github.com/ace-toolkit/ace/internal/feature"
)

// concurrentRequests keeps a silent relay from delaying the members at other relays.
const concurrentRequests = 8

// LookUp fetches the descriptors of members, and ignores failures. The endpoint takes a permit that
// one of them has sealed for this identity, and needs their prekeys to seal its own.
func LookUp(ctx context.Context, host *feature.Host, members []Member) {
	Concurrently(len(members), func(i int) { _ = host.Find(ctx, members[i].Relay, members[i].ACEID) })
}

// Concurrently calls f with each number below n, and waits for the calls.
func Concurrently(n int, f func(i int)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, concurrentRequests)
	for i := range n {
		slots <- struct{}{}
		running.Go(func() {
			f(i)
			<-slots
		})
	}
	running.Wait()
}
