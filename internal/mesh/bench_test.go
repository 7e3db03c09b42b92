package mesh

import (
	"context"
	"net"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// loopbackLink returns both ends of a proven link over TCP on loopback.
func loopbackLink(b *testing.B, dialler, acceptor *Node) (dialled, accepted *link) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	rawA := must(net.Dial("tcp", listener.Addr().String()))
	rawB := must(listener.Accept())
	b.Cleanup(func() { rawA.Close(); rawB.Close() })
	dialled, accepted, errA, errB := shake(dialler, acceptor, rawA, rawB)
	if errA != nil || errB != nil {
		b.Fatal(errA, errB)
	}
	rawA.SetDeadline(time.Time{})
	rawB.SetDeadline(time.Time{})
	return dialled, accepted
}

// threadTime returns the CPU time of the calling thread, in user and kernel mode.
func threadTime() time.Duration {
	var t unix.Timespec
	must(0, unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t))
	return time.Duration(t.Nano())
}

// BenchmarkForward compares the CPU time of forwarding a 10 KB frame, from
// reading one TLS socket to writing another, with that of verifying one ML-DSA-65
// signature under an expanded key. The host's admission lookup is a map here. The
// target is at most 3 verifications per frame.
func BenchmarkForward(b *testing.B) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	w, ctx := newWorld(b), context.Background()
	sender, forwarder, recipient := w.newDevice(), w.newDevice(), w.newDevice()
	n := forwarder.assemble()
	source, in := loopbackLink(b, sender.assemble(), n)
	out, sink := loopbackLink(b, n, recipient.assemble())
	n.links[out.peer] = out
	data := packetFrame(sender.seal(recipient.id, suite.NewMessageID(), 2600), 8, n.nowMS()).encodeDeposit()

	signer, message := suite.NewSigningKey(suite.NewSeed()), make([]byte, 64)
	key, signature := must(suite.ParseVerifyKey(signer.PublicKey())), must(signer.Sign(message, "bench"))
	var forwarding, verifying time.Duration
	for b.Loop() {
		// The rate limits and the suppression cache would refuse the repeated frame.
		n.budget, n.limits, n.seen = bucket{}, neighbourLimits{}, newKeyCache(suppressionTime)
		want(b, "sending", writeBody(source.conn, data), nil)

		start := threadTime()
		want(b, "receiving", n.receive(ctx, in, must(readBody(in.conn, 0, maxFrameBytes))), nil)
		item, _, _ := n.nextOutgoing(out)
		item.finish(n, out, writeBody(out.conn, item.prepare(ctx, n, out)) == nil)
		forwarding += threadTime() - start

		must(readBody(sink.conn, 1, maxFrameBytes))
		start = threadTime()
		want(b, "signature", key.Verify(message, signature, "bench"), true)
		verifying += threadTime() - start
	}
	b.ReportMetric(float64(forwarding.Nanoseconds())/float64(b.N), "ns/op")
	b.ReportMetric(float64(len(data)), "frame-bytes")
	b.ReportMetric(float64(forwarding)/float64(verifying), "verifications/frame")
}

// BenchmarkIdleLink reports the heap and stack that one end of an idle link
// keeps after it has carried a large frame. Kernel buffers are not included. The
// target is at most 256 KiB.
func BenchmarkIdleLink(b *testing.B) {
	links := testsize.Bench(32, 1)
	inUse := func() float64 {
		var m runtime.MemStats
		for range 4 { // a stack shrinks by half per collection
			runtime.GC()
		}
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc + m.StackInuse)
	}
	large := classA
	large.BodyBytes = 64 << 10
	var perEnd float64
	for b.Loop() {
		w := newWorld(b)
		hub := w.start()
		for range links {
			w.start()
		}
		for _, d := range w.devices {
			_, _, _ = d.Identity(b.Context()) // signs the descriptor before the first reading
		}
		before := inUse()
		for _, leaf := range w.devices[1:] {
			dialled, accepted := loopbackLink(b, leaf.node, hub.node)
			want(b, "register", leaf.node.register(context.Background(), dialled), nil)
			want(b, "register", hub.node.register(context.Background(), accepted), nil)
			for _, m := range []*message{leaf.sendAs(hub, large), hub.sendAs(leaf, large)} {
				for m.pending() {
					time.Sleep(time.Millisecond)
				}
				m.from.node.Withdraw(m.id)
			}
		}
		perEnd = (inUse() - before) / float64(2*links)
		for _, d := range w.devices {
			d.stop()
		}
	}
	b.ReportMetric(perEnd/1024, "KiB/link")
}
