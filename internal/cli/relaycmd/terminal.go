package relaycmd

import (
	"context"
	"log/slog"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// printReady announces a relay that serves requests: in sentences at a terminal, and otherwise
// with the JSON line that programs wait for.
func printReady(a *command.Invocation, ready view.RelayReady) error {
	if a.IO.OutTTY && !a.Flags.JSON {
		return a.Print(readyText(ready))
	}
	if err := a.PrintJSON(ready); err != nil {
		return err
	}
	a.Say("relay %s is ready; press Ctrl-C to stop it", ready.URL)
	if ready.Fingerprint != "" {
		a.Say("its address with the fingerprint is %s#%s; ace relay invite prints a code for a member", ready.URL, ready.Fingerprint)
	}
	return nil
}

type readyText view.RelayReady

func (r readyText) Render(p *view.Page) {
	p.Line("relay %s is ready; press Ctrl-C to stop it", r.URL)
	p.Row("data", r.Data)
	if r.Fingerprint != "" {
		p.Row("full address", r.URL+"#"+r.Fingerprint)
	}
	if r.Echo != "" {
		p.Row("echo agent", r.Echo)
	}
	if !r.Dev {
		p.Line("To keep it running in the background, run ace relay install in another terminal.")
	}
}

// sayStopped reports the end of a relay. Logs keep their released line.
func sayStopped(a *command.Invocation, url string) {
	if a.IO.ErrTTY {
		a.Say("the relay %s has stopped", url)
	} else {
		a.Say("relay %s has drained", url)
	}
}

// relayLog returns the relay's log handler. A terminal gets sentences, unless the operator has
// chosen a format or a level, or asks for details.
func relayLog(a *command.Invocation, l *relayconf.Loaded, level slog.Leveler) slog.Handler {
	options := &slog.HandlerOptions{Level: level}
	if l.LogFormat == relayconf.FormatJSON {
		return slog.NewJSONHandler(a.IO.Err, options)
	}
	text := slog.NewTextHandler(a.IO.Err, options)
	if !a.IO.ErrTTY || a.Flags.Verbose > 0 || l.Origin("log.format") != relayconf.FromDefault || l.Origin("log.level") != relayconf.FromDefault {
		return text
	}
	return terminalLog{text, a}
}

// terminalLog shows the records of a relay as the notices of other commands. Errors, and all
// records while debug logging is on, keep the format of the log.
type terminalLog struct {
	slog.Handler
	app *command.Invocation
}

func (t terminalLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelError || t.Enabled(ctx, slog.LevelDebug) {
		return t.Handler.Handle(ctx, r)
	}
	var details []string
	r.Attrs(func(attr slog.Attr) bool {
		details = append(details, attr.Key+": "+termtext.Line(attr.Value.String()))
		return true
	})
	line := r.Message
	if len(details) > 0 {
		line += " (" + strings.Join(details, ", ") + ")"
	}
	switch {
	case r.Message == "request":
	case r.Message == "draining":
		t.app.Say("finishing the requests in progress; press Ctrl-C again to stop at once")
	case strings.HasPrefix(r.Message, "created a TLS key"): // every first start does
		t.app.Say("the relay has created its key; save it with ace relay backup, because members trust only this key")
	case r.Level >= slog.LevelWarn:
		t.app.Warn("%s", line)
	default:
		t.app.Say("%s", line)
	}
	return nil
}
