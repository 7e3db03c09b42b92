package diagnosis

import (
	"fmt"

	"github.com/ace-toolkit/ace/internal/text/advice"
	"github.com/ace-toolkit/ace/internal/text/span"
)

// The severities of a finding, from the best to the worst.
const (
	OK      = "ok"
	Notice  = "notice"
	Warning = "warning"
	Problem = "problem"
)

// Finding is the result of one check. core.Finding documents the exported fields.
type Finding struct {
	Code, Severity string
	Peer           string
	Message        string
	Command        string
	Advice         string
	AdviceCommand  string
	Err            error
	Steps          *advice.Advice

	// send and receive are what [Why] reports for the finding: about Peer, or about
	// every peer if Peer is "".
	send, receive []Reason
}

// run sets the arguments of the ace command that fixes the finding.
func (f *Finding) run(format string, args ...any) *Finding {
	f.Command = fmt.Sprintf(format, args...)
	return f
}

// advise describes a step that needs the user's judgement. command, if not "", holds the
// arguments of an ace command that completes the text.
func (f *Finding) advise(text, command string) *Finding {
	f.Advice = text
	f.AdviceCommand = command
	f.Steps = nil
	return f
}

// follow is advise for several steps, or for those of other actors.
func (f *Finding) follow(steps advice.Advice) *Finding {
	f.advise(steps.String(), "")
	f.Steps = &steps
	return f
}

// about limits the finding to one peer.
func (f *Finding) about(peer string) *Finding {
	f.Peer = peer
	return f
}

// affectsSend makes the finding a reason in the direction to the peer.
func (f *Finding) affectsSend(r Reason) *Finding {
	r.Finding = f
	f.send = append(f.send, r)
	return f
}

// affectsReceive makes the finding a reason in the direction from the peer.
func (f *Finding) affectsReceive(r Reason) *Finding {
	r.Finding = f
	f.receive = append(f.receive, r)
	return f
}

// stopsAll records that no message passes in either direction.
func (f *Finding) stopsAll(code Code) *Finding {
	return f.affectsSend(Reason{Code: code, Stops: true}).affectsReceive(Reason{Code: code, Stops: true})
}

// hidesIdentity records that peers cannot look the identity up.
func (f *Finding) hidesIdentity() *Finding {
	return f.affectsReceive(Reason{Code: NotPublished, Stops: true})
}

// count returns "1 day" or "2 days".
func count[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// when describes a time relative to the examination. It never returns "now", so that the
// result suits a sentence in the past or the future tense.
func (x *exam) when(at int64) string {
	if at <= x.now {
		return span.Relative(min(at-x.now, -5))
	}
	return span.Relative(max(at-x.now, 5))
}
