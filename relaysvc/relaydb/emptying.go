package relaydb

import "github.com/ace-toolkit/ace/relaysvc/packetlog"

// The last segment is emptied when nothing in it is queued and it has reached
// 1/longLast of the segment size: 1 MiB. Below that, deleted packets are
// overwritten in place.
const longLast = 64

// removable reports whether a segment can be removed or emptied.
func removable(log *packetlog.Log, u *usage, s packetlog.Segment) bool {
	if s.Last && s.End-s.Start < log.SegmentSize()/longLast {
		return false
	}
	return u.of(s) == 0
}

// emptying asks the writer to empty the log's last segment.
type emptying struct {
	segment packetlog.Segment
	done    chan emptied
}

type emptied struct {
	done bool
	err  error
}

// empty empties the last segment unless packets were added to it. Only the
// writer can check that.
func (e *eraser) empty(s packetlog.Segment) (done bool, err error) {
	r := emptying{segment: s, done: make(chan emptied, 1)}
	select {
	case e.last <- r:
		answer := <-r.done
		return answer.done, answer.err
	case <-e.d.closing:
		return false, errClosed
	}
}

// emptyLast empties the last segment between two groups, unless the log has
// grown.
func (w *writer) emptyLast(s packetlog.Segment) emptied {
	if err := w.state.get(); err != nil || w.tx.log.End() != s.End {
		return emptied{err: err}
	}
	err := w.tx.log.Empty()
	return emptied{done: err == nil, err: err}
}
