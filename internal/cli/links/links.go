// Package links is what ace pair, ace join and ace room share: the flags of a link, how it is
// made and printed, its registration code, and the decision about its holder.
package links

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Host holds what another command package implements.
type Host struct {
	// SetUp opens the identity to act as, and creates and publishes it if necessary.
	SetUp func(ctx context.Context, a *command.Invocation, nextRootOut string, needRelay func() error) (*app.Session, error)
}

// Options are the flags of a command that makes or uses a link.
type Options struct {
	core.PairingNames
	NextRootOut string
	NoWait      bool
}

// AddTo defines the flags. audience completes "the NAME that ...".
func (o *Options) AddTo(f *pflag.FlagSet, audience string) {
	f.StringVar(&o.DisplayName, "display-name", "", "the `NAME` that "+audience+" (default: your handle, identity or login name; for a room, your name in other rooms)")
	f.BoolVar(&o.NoWait, "no-wait", false, "return at once; a later pull, listener, TUI or MCP server finishes")
	f.StringVar(&o.NextRootOut, "next-root-out", "", "write the recovery key of a new identity to `FILE`")
}

// Check trims and validates the names.
func (o *Options) Check() error {
	o.Petname, o.DisplayName = userinput.Trim(o.Petname), userinput.Trim(o.DisplayName)
	if _, err := peers.ParseLink(o.Petname); err == nil {
		return apperr.SetHint(apperr.Usagef("a link is not a name"), "to use a link, run ace join")
	}
	return app.AsUsage(o.PairingNames.Check())
}

// MakeOptions are the flags of a command that makes a link.
type MakeOptions struct {
	Options
	expires     time.Duration
	confirm, qr bool
	flags       *pflag.FlagSet
}

// AddTo defines the flags. audience completes "the NAME that ...".
func (o *MakeOptions) AddTo(f *pflag.FlagSet, audience string) {
	o.flags = f
	o.Options.AddTo(f, audience)
	command.DurationVar(f, &o.expires, "expires", core.DefaultLinkLifetime*time.Second, "the link expires after `DURATION`, at most 30d")
	f.BoolVar(&o.confirm, "confirm", false, "ask you before admitting the person who uses the link")
	f.BoolVar(&o.qr, "qr", false, "also draw the link as a QR code, on standard error")
}

// Check validates the flags.
func (o *MakeOptions) Check() error {
	if o.expires < time.Second || o.expires/time.Second > core.MaxLinkLifetime {
		return apperr.Usagef("--expires must be between 1s and %dd", core.MaxLinkLifetime/86400)
	}
	return o.Options.Check()
}

// LinkFlag returns the name of a given flag that has no effect without a link, or "".
func (o *MakeOptions) LinkFlag() string {
	names := []string{"expires", "confirm", "qr"}
	if i := slices.IndexFunc(names, o.flags.Changed); i >= 0 {
		return names[i]
	}
	return ""
}

// Request describes the link that [Make] is to make.
type Request struct {
	For    string // who gets the link, such as "bob" or "4 people"; may be ""
	Places int
	Exists bool // Create will return an earlier link again
	Create func(context.Context, core.LinkOptions) (core.CreatedLink, error)
}

// Make makes a link with a registration code if the relay is private, and prints it.
func Make(ctx context.Context, a *command.Invocation, s *app.Session, o MakeOptions, r Request) (made core.CreatedLink, err error) {
	options := core.LinkOptions{PairingNames: o.PairingNames, Confirm: o.confirm}
	if o.flags.Changed("expires") {
		options.Lifetime = int64(o.expires / time.Second)
	}
	if options.Code, err = givenCode(ctx, a, s, r, !r.Exists && !a.LinkCodes(s.Endpoint()).IssuesAt(ctx, s.Relay())); err != nil {
		return made, err
	}
	now := s.Now() // a second later, 7 d would be shown as 6 d
	made, err = r.Create(ctx, options)
	if err != nil {
		return made, err
	}
	return made, show(ctx, a, s, made, r, now, o.qr)
}

// givenCode returns a given registration code that this identity has not used itself. If
// there is none and the relay is private, it may ask for one on a terminal.
func givenCode(ctx context.Context, a *command.Invocation, s *app.Session, r Request, mayAsk bool) (code relayapi.RegistrationCode, err error) {
	own := s.Identity().Settings.RegisteredWith
	isSpare := func(c relayapi.RegistrationCode) bool { return c.Digest() != own }
	if own != "" && !slices.ContainsFunc(a.Codes, isSpare) && a.Interactive() && !a.Flags.Yes && mayAsk {
		if r.Places > 1 {
			a.Say("Your relay is private, so newcomers need a code from ace relay invite --people %d.", r.Places)
		} else {
			a.Say("Your relay is private, so a newcomer needs a code of their own from ace relay invite.")
		}
		if _, err := a.AskCodes(ctx, "Paste a code for "+cmp.Or(r.For, "them")+", or press Enter if they already use ace"); err != nil {
			return code, err
		}
	}
	if i := slices.IndexFunc(a.Codes, isSpare); i >= 0 {
		return a.Codes[i], nil
	}
	return code, nil
}

func show(ctx context.Context, a *command.Invocation, s *app.Session, made core.CreatedLink, r Request, now int64, qr bool) (err error) {
	text, who := made.Link.Reveal(), cmp.Or(r.For, "the other person")
	switch {
	case made.Renewed && made.EarlierExpiry < made.ExpiresAt:
		a.Say("This extends your earlier link for %s. An earlier copy keeps its own expiry, %s, so send this one. To replace the link, first run: %s",
			who, view.UTC(made.EarlierExpiry), s.Command("pair --cancel "+made.ID))
	case made.Renewed:
		a.Say("Your earlier link for %s still works, and expires with this one. To replace it, first run: %s", who, s.Command("pair --cancel "+made.ID))
	}
	if made.Link.Code.Relay() == "" && s.Identity().Settings.RegisteredWith != "" {
		a.Say("The link has no registration code, so a newcomer needs one from the relay's operator.")
	}
	page := a.NewPage(nil)
	page.Now = func() int64 { return now }
	if r.Places > 1 {
		a.Say("Give this link to %s, who each run ace join with it. It works %d times and expires %s.", who, r.Places, page.At(made.ExpiresAt))
	} else {
		a.Say("Give this link to %s, who runs ace join with it. It works once and expires %s.", who, page.At(made.ExpiresAt))
	}
	result := peers.Of(s).PairingResult(ctx, made.Pairing)
	result.Link = &text
	if a.Flags.JSON {
		err = a.PrintJSON(result)
	} else { // on one line, whatever the terminal's width
		_, err = fmt.Fprintln(a.IO.Out, text)
	}
	if err != nil || !qr {
		return err
	}
	return a.ShowQR(text)
}
