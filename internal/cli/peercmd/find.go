package peercmd

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type findOptions struct {
	core.FindOptions
	all, failEmpty bool
}

// The default values of --limit, without and with --all.
const (
	findLimit    = wire.MaxInboxPage
	findAllLimit = 10_000
)

// NewFindCmd returns ace find.
func NewFindCmd(a *command.Invocation) *cobra.Command {
	var o findOptions
	c := &cobra.Command{
		Use:   "find [--tag TAG] [--profile ID] [--all] [flags]",
		Short: "Search your relay's directory",
		Long: `List the identities in your relay's public directory. Each card's signature is
verified, but its description and tags are only the author's claims. The relay
applies --profile, so confirm a peer's profiles with ace lookup.

--all reads the whole directory, up to --limit entries. With --json it prints
one line for each page.`,
		Example: `  ace find --tag translation
  ace find --all --json | jq -r '.cards[].ace_id'`,
	}
	f := c.Flags()
	f.StringVar(&o.Tag, "tag", "", "list only cards with `TAG`")
	f.StringVar(&o.Profile, "profile", "", "list only identities that support `PROFILE`")
	a.CompleteOption(c, "profile", command.ProfileValues)
	f.IntVar(&o.Limit, "limit", 0, "read at most `N` entries (default 100, with --all 10000)")
	f.StringVar(&o.Cursor, "cursor", "", "continue at the `CURSOR` of an earlier result")
	f.BoolVar(&o.all, "all", false, "read all pages")
	f.BoolVar(&o.failEmpty, "fail-empty", false, "exit with 3 if nothing is found")
	return a.Leaf(c, 0, 0, []any{findResult{}}, func(ctx context.Context, _ []string) error { return runFind(ctx, a, o) })
}

// findResult is a part of a directory. Cursor is the start of the next part, or null
// at the end.
type findResult struct {
	Relay   string          `json:"relay"`
	Cards   []foundResult   `json:"cards"`
	Refused []apperr.Report `json:"refused"` // invalid entries, which are omitted
	Cursor  *string         `json:"cursor"`
}

type foundResult struct {
	ACEID    string  `json:"ace_id"`
	PeerName *string `json:"peer_name"`
	view.CardResult
}

func (r findResult) Render(p *view.Page) {
	p.Head("PEER", "CONTACT", "TAGS", "DESCRIPTION (unverified)")
	for _, c := range r.Cards {
		// A listed peer is usually not pinned, so only its full ID or handle can be
		// passed to other commands.
		name := c.ACEID
		if known := cmp.Or(c.PeerName, c.Handle); known != nil {
			name = termtext.Line(*known)
		}
		tags, description := termtext.Line(strings.Join(c.Untrusted.Tags, " ")), p.Quote(c.Untrusted.Description)
		if p.TTY {
			p.Row(name, c.Contact, tags, description)
			continue
		}
		p.Row(c.ACEID, name, c.Contact, tags, description)
	}
}

func newFindResult(a *command.Invocation, relay string, page core.FoundPage) findResult {
	r := findResult{Relay: relay, Cards: []foundResult{}, Refused: []apperr.Report{}, Cursor: view.OrNull(page.Cursor)}
	for _, c := range page.Cards {
		r.Cards = append(r.Cards, foundResult{c.ACEID, view.OrNull(c.Name), view.DescribeCard(c.CardBundle)})
	}
	for _, err := range page.Refused {
		r.Refused = append(r.Refused, apperr.NewReport(err, a.Options.Command))
	}
	return r
}

// join appends a page to a result.
func (r *findResult) join(page findResult) {
	r.Cards = append(r.Cards, page.Cards...)
	r.Refused = append(r.Refused, page.Refused...)
	r.Cursor = page.Cursor
}

func runFind(ctx context.Context, a *command.Invocation, o findOptions) error {
	if err := o.complete(); err != nil {
		return err
	}
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := findDeadline(ctx, a, o.all)
	defer cancel()
	result, read := newFindResult(a, s.Relay(), core.FoundPage{}), 0
	err = s.Endpoint().Find(ctx, o.FindOptions, func(page core.FoundPage) error {
		part := newFindResult(a, s.Relay(), page)
		result.join(part)
		read += len(page.Cards) + len(page.Refused)
		if empty := len(page.Cards)+len(page.Refused) == 0; !o.all || empty && page.Cursor != "" {
			return nil
		}
		if page.Cursor != "" {
			a.Say("read %d entries so far", read)
		}
		return a.Print(part)
	})
	if err != nil {
		return o.failed(ctx, err, result.Cursor)
	}
	if n := len(result.Refused); n > 0 {
		a.Warn("omitted %s that failed verification; --json shows the reasons", view.Count(n, "card"))
	}
	if o.all {
		return endFind(a, o, result)
	}
	if result.Cursor != nil {
		defer a.Say("the directory has more entries; list them with --all")
	}
	return a.PrintList(result, len(result.Cards), o.failEmpty)
}

// complete normalises the options and applies the defaults.
func (o *findOptions) complete() error {
	o.Profile, o.Cursor = userinput.Trim(o.Profile), userinput.Trim(o.Cursor)
	switch tags := userinput.Tags(o.Tag); len(tags) {
	case 0:
	case 1:
		o.Tag = tags[0]
	default:
		return apperr.Usagef("--tag takes one tag, not %q", o.Tag)
	}
	if known, ok := config.Official().Profile(o.Profile); ok {
		o.Profile = known.ID
	} else if o.Profile != "" && !wire.IsNamespacedID(o.Profile) {
		return apperr.Usagef("--profile must be text, commerce, delegation or a full profile ID, not %q", o.Profile)
	}
	switch {
	case o.Limit < 0:
		return apperr.Usagef("--limit must be 0 or more, not %d", o.Limit)
	case o.Limit == 0 && o.all:
		o.Limit = findAllLimit
	case o.Limit == 0:
		o.Limit = findLimit
	}
	return nil
}

// findDeadline applies --timeout. With --all there is no default timeout.
func findDeadline(ctx context.Context, a *command.Invocation, all bool) (context.Context, context.CancelFunc) {
	if all {
		return a.GivenDeadline(ctx)
	}
	return a.Deadline(ctx)
}

// failed adds a hint with the cursor at which to continue.
func (o findOptions) failed(ctx context.Context, err error, cursor *string) error {
	if cursor == nil || *cursor == "" {
		return err
	}
	if errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		err = fault.New(fault.RelayUnavailable, "timed out (see --timeout)")
	}
	return apperr.DefaultHint(err, "continue the search with --cursor %s", termtext.Line(*cursor))
}

// endFind ends a search whose pages have been printed.
func endFind(a *command.Invocation, o findOptions, result findResult) error {
	if result.Cursor != nil {
		a.Warn("stopped at the limit of %d; raise --limit, or continue with --cursor %s", o.Limit, termtext.Line(*result.Cursor))
	}
	if len(result.Cards) == 0 && o.failEmpty {
		return &apperr.StatusError{Status: apperr.ExitEmpty, Code: apperr.CodeEmpty, Err: errors.New("nothing found")}
	}
	return nil
}
