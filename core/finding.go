package core

import (
	"github.com/ace-toolkit/ace/core/internal/diagnosis"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// Finding is the result of one check of [Endpoint.Status]. Its texts are for people, and
// their wording may change. They can contain text from a relay or a peer.
type Finding struct {
	Code     string // names the check, such as "descriptor"; ace doctor prints the same codes
	Severity string
	Peer     string // the ACE ID of the peer that the finding is about, or ""
	Message  string // a lower-case clause without a full stop
	Command  string // the arguments of the ace command that fixes it, or ""
	Advice   string // another step, or ""
	// AdviceCommand, if not "", holds the arguments of an ace command that completes Advice.
	AdviceCommand string
	Err           error // the failure that caused it, or nil

	steps *advice.Advice // Advice as data, or nil
}

// Values of Finding.Severity, from the best to the worst.
const (
	SeverityOK      = diagnosis.OK
	SeverityNotice  = diagnosis.Notice  // worth knowing
	SeverityWarning = diagnosis.Warning // something will fail later, or partly fails
	SeverityProblem = diagnosis.Problem // something fails now
)

// Warns reports whether the finding belongs in a short summary: a warning, a problem, or
// a notice that explains missing messages.
func (f Finding) Warns() bool {
	switch f.Code {
	case "withdrawn", "former_relay", "token", "messages_undelivered", "receipt_refused":
		return true
	}
	return f.Severity == SeverityWarning || f.Severity == SeverityProblem
}

// Text returns the message and the remedies as one line. ace is how a command line starts,
// such as "ace" or "ace --as bob".
func (f Finding) Text(ace string) string {
	return f.TextFor(advice.Reader{Command: func(args string) string { return ace + " " + args }})
}

// TextFor is [Finding.Text] for ace's own front ends. r.Command must be set.
func (f Finding) TextFor(r advice.Reader) string {
	text := f.Message
	if f.Command != "" {
		text += ": run " + r.Command(f.Command)
	}
	if next := f.AdviceFor(r); next != "" {
		text += "; " + next
	}
	return text
}

// AdviceFor is for ace's own front ends. It returns the advice with its commands, or "".
// r.Command must be set.
func (f Finding) AdviceFor(r advice.Reader) string {
	switch {
	case f.steps != nil:
		return r.Render(*f.steps)
	case f.AdviceCommand != "":
		return f.Advice + ": " + r.Command(f.AdviceCommand)
	}
	return f.Advice
}

// KeyFindings returns those findings of [Endpoint.Status] that need only an identity's key
// event log, for a caller that cannot unlock its keys.
func KeyFindings(log *kel.State, now int64) []Finding { return publicFindings(diagnosis.Key(log, now)) }

func publicFindings(findings []*diagnosis.Finding) (list []Finding) {
	for _, f := range findings {
		list = append(list, publicFinding(f))
	}
	return list
}

func publicFinding(f *diagnosis.Finding) Finding {
	return Finding{
		Code: f.Code, Severity: f.Severity, Peer: f.Peer, Message: f.Message,
		Command: f.Command, Advice: f.Advice, AdviceCommand: f.AdviceCommand, Err: f.Err,
		steps: f.Steps,
	}
}
