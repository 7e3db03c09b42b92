package identitycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// cardChange holds the flags of ace card set.
type cardChange struct {
	flags *pflag.FlagSet

	description, image, contact, handle, confirm string
	tags, pay, erc8004, settlement, accept       []string
	clear                                        []string
	listed, reconnect, noPublish                 bool
}

func newCardSetCmd(a *command.Invocation) *cobra.Command {
	var o cardChange
	c := &cobra.Command{
		Use:   "set [flags]",
		Short: "Change your card and publish it",
		Long: `Change your card and publish it. A list such as --tag replaces the previous
list, and --clear removes a value. If a value is invalid, nothing changes. If
the relay is unreachable, the change is saved; ace publish, ace maintain or
ace listen publishes it later.

A handle is permanent: it cannot be renamed or passed on. To claim one, type it
at the prompt, or pass --yes and --confirm HANDLE.

--reconnect lets a lapsed contact find you if its ace lacks sealed permits.
While a contact's permit has lapsed, a closed card is published as open, and the
requests of strangers are dropped unseen. Messages to that contact are queued
meanwhile, and texts and files are retried for 30 days unless you set
outbox.expire.

--accept and --reconnect are local settings and are not published.`,
		Example: `  ace card set --description 'Translates' --tag translation --listed
  ace card set --pay eip155:8453:0x8a5b... --settlement stripe-link
  ace card set --clear tag,image`,
	}
	f := c.Flags()
	o.flags = f
	f.StringVar(&o.description, "description", "", "one line of `TEXT`, at most 256 characters")
	f.StringVar(&o.image, "image", "", "HTTPS `URL` of a picture")
	f.StringSliceVar(&o.tags, "tag", nil, "`TAG` that others can search for (at most 10)")
	f.StringSliceVar(&o.pay, "pay", nil, "CAIP-10 `ACCOUNT` for payments to you (at most 8)")
	f.StringSliceVar(&o.erc8004, "erc8004", nil, "your entry in an agent registry, as `REGISTRY=ID` (at most 4)")
	f.StringSliceVar(&o.settlement, "settlement", nil, "payment `METHOD` that you accept: stripe-link, or stablecoin:ASSET with a CAIP-19 asset ID")
	f.StringVar(&o.contact, "contact", "", contactUsage)
	f.BoolVar(&o.listed, "listed", false, "list the card in the relay's directory; --listed=false removes it")
	f.BoolVar(&o.reconnect, "reconnect", false, "let contacts reach you again after a long absence; --reconnect=false turns it off")
	f.StringVar(&o.handle, "handle", "", handleUsage)
	f.StringSliceVar(&o.accept, "accept", nil, acceptUsage)
	f.StringSliceVar(&o.clear, "clear", nil, "remove these `MEMBERS`: "+strings.Join(clearable[:], ", "))
	a.CompleteOption(c, "contact", command.Fixed("open", "closed"))
	a.CompleteOption(c, "clear", command.Fixed(clearable[:]...))
	a.CompleteOption(c, "accept", command.ProfileValues)
	f.StringVar(&o.confirm, "confirm", "", "with --yes, repeat the `HANDLE` to claim")
	f.BoolVar(&o.noPublish, "no-publish", false, "save the change without publishing it")
	return a.Leaf(c, 0, 0, []any{cardSetResult{}}, func(ctx context.Context, _ []string) error { return runCardSet(ctx, a, o) })
}

// clearable lists the values of --clear.
var clearable = [...]string{"description", "image", "tag", "pay", "erc8004", "settlement", "accept"}

// cardSetResult is the saved card. Published is null if it was not published.
type cardSetResult struct {
	ownCardResult
	Published *view.PublishedResult `json:"published"`
}

func (r cardSetResult) Render(p *view.Page) {
	r.ownCardResult.Render(p)
	if r.Published != nil {
		r.Published.Render(p)
	}
}

func runCardSet(ctx context.Context, a *command.Invocation, o cardChange) error {
	if err := o.normalize(); err != nil {
		return err
	}
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	before := id.Settings
	if err := o.apply(&id.Settings); err != nil {
		return err
	}
	if err := a.CheckPublic(id, before); err != nil {
		return err
	}
	s, err := o.open(ctx, a, id)
	if err != nil {
		return err
	}
	defer s.Close()
	if _, err := s.Endpoint().Draft(); err != nil {
		return app.AsUsage(nameCardFlag(err))
	}
	if err := o.claim(ctx, a, s, before); err != nil {
		return err
	}
	if err := a.ChangeSettings(id, o.apply); err != nil {
		return err
	}
	answer := cardSetResult{}
	var publishErr error
	if !o.noPublish && s.Relay() != "" {
		answer.Published, publishErr = o.publish(ctx, a, s, before)
	}
	if answer.ownCardResult, err = newOwnCardResult(ctx, s); err != nil {
		return err
	}
	if publishErr != nil && id.Settings.Handle == before.Handle && before.Handle != o.handle && o.handle != "" {
		return publishErr // the relay refused the handle, so it was not saved
	}
	return errors.Join(a.Print(answer), publishErr)
}

// open opens the identity. Only a handle needs a relay: the other members also apply to
// mesh neighbours, and are published when a relay is added.
func (o cardChange) open(ctx context.Context, a *command.Invocation, id *app.Identity) (*app.Session, error) {
	relay, err := a.HomeRelay(id)
	switch {
	case err != nil:
		return nil, err
	case relay != "":
		return a.OpenAs(ctx, id)
	case o.flags.Changed("handle"):
		return nil, a.ErrNoRelay(id)
	}
	return a.Unlock(ctx, id)
}

// normalize converts the flag values to their canonical forms.
func (o *cardChange) normalize() (err error) {
	o.description, o.image = userinput.Trim(o.description), userinput.Trim(o.image)
	o.confirm = strings.TrimPrefix(userinput.Word(o.confirm), "@")
	o.tags = userinput.Tags(o.tags...)
	for _, list := range []*[]string{&o.pay, &o.erc8004, &o.settlement, &o.accept, &o.clear} {
		*list = userinput.List(*list...)
	}
	for i, name := range o.clear {
		if o.clear[i], err = userinput.Enum("--clear", name, clearable[:]...); err != nil {
			return app.AsUsage(err)
		}
	}
	if o.flags.Changed("contact") {
		if o.contact, err = parseContact(o.contact); err != nil {
			return err
		}
	}
	o.handle, err = parseHandle(o.handle)
	return err
}

// nameCardFlag restates an error about a card member in terms of the flag that
// sets it.
func nameCardFlag(err error) error {
	invalid, ok := errors.AsType[*wire.MemberError](err)
	if !ok {
		return err
	}
	flag, ok := map[string]string{
		"description": "description", "image": "image", "tags": "tag", "pay": "pay",
		"erc8004": "erc8004", "agentRegistry": "erc8004", "agentId": "erc8004",
	}[invalid.Member]
	switch {
	case !ok:
		return err
	case strings.HasPrefix(invalid.Rule, "must "):
		return apperr.Usagef("--%s %s", flag, invalid.Rule)
	}
	return apperr.Usagef("--%s: %s", flag, invalid.Rule)
}

// apply changes the settings according to the flags.
func (o cardChange) apply(s *config.Settings) error {
	if err := o.clearMembers(s); err != nil {
		return err
	}
	given := o.flags.Changed
	for name, list := range map[string]struct {
		from []string
		to   *[]string
	}{"tag": {o.tags, &s.Tags}, "pay": {o.pay, &s.Pay}, "settlement": {o.settlement, &s.Settlement}} {
		if given(name) {
			*list.to = list.from
		}
	}
	for name, text := range map[string]struct {
		from string
		to   *string
	}{"description": {o.description, &s.Description}, "image": {o.image, &s.Image}, "contact": {o.contact, &s.Contact}, "handle": {o.handle, &s.Handle}} {
		if given(name) {
			*text.to = text.from
		}
	}
	if given("listed") {
		s.Listed = o.listed
	}
	if given("reconnect") {
		s.Reconnect = o.reconnect
	}
	if given("settlement") && !slices.Contains(s.Profiles, profile.CommerceID) {
		return apperr.SetHint(apperr.Usagef("--settlement needs the profile %s, which is not enabled", profile.CommerceID), "enable it first: ace profile install commerce")
	}
	if err := o.applyRegistry(s); err != nil {
		return err
	}
	return o.applyAccept(s)
}

func (o cardChange) clearMembers(s *config.Settings) error {
	for _, name := range o.clear {
		if o.flags.Changed(name) {
			return apperr.Usagef("--clear %s and --%s cannot be used together", name, name)
		}
		switch name {
		case "description":
			s.Description = ""
		case "image":
			s.Image = ""
		case "tag":
			s.Tags = nil
		case "pay":
			s.Pay = nil
		case "erc8004":
			s.ERC8004 = nil
		case "settlement":
			s.Settlement = nil
		case "accept":
			s.Accept = nil
		}
	}
	return nil
}

func (o cardChange) applyRegistry(s *config.Settings) error {
	if !o.flags.Changed("erc8004") {
		return nil
	}
	s.ERC8004 = nil
	for _, text := range o.erc8004 {
		registry, id, ok := strings.Cut(text, "=")
		if !ok {
			return apperr.Usagef("--erc8004 must be REGISTRY=ID, such as eip155:1:0x8004…=7, not %q", text)
		}
		s.ERC8004 = append(s.ERC8004, config.RegistryEntry{Registry: registry, ID: id})
	}
	return nil
}

func (o cardChange) applyAccept(s *config.Settings) error {
	if !o.flags.Changed("accept") {
		return nil
	}
	known, err := s.Vocabulary()
	if err != nil {
		return err
	}
	accepted, err := known.Named(o.accept)
	if err != nil {
		return err
	}
	s.Accept = map[string]string{}
	for _, m := range accepted {
		s.Accept[m.ID] = m.Digest
	}
	return nil
}

// claim asks for confirmation before a handle is claimed. An identity can have only
// one handle at a relay (04#card-record).
func (o cardChange) claim(ctx context.Context, a *command.Invocation, s *app.Session, before config.Settings) error {
	if !o.flags.Changed("handle") {
		if o.confirm != "" {
			return apperr.Usagef("--confirm needs --handle")
		}
		return nil
	}
	signed, at, err := s.Endpoint().OwnCard(ctx)
	if err != nil {
		return err
	}
	if signed != nil && at == s.Relay() && signed.Home == s.Relay() && signed.Handle != "" && signed.Handle != o.handle {
		return apperr.Usagef("a handle is permanent, and this identity already has %s", config.HandleAddress(signed.Handle, s.Relay()))
	}
	if o.handle == before.Handle {
		return nil
	}
	return a.ConfirmName(ctx, fmt.Sprintf("Claim the permanent handle %s?", config.HandleAddress(o.handle, s.Relay())), o.handle, o.confirm)
}

// publish publishes the saved card. If the relay refuses a new handle, the previous
// one is restored in the settings.
func (o cardChange) publish(ctx context.Context, a *command.Invocation, s *app.Session, before config.Settings) (*view.PublishedResult, error) {
	answer, err := a.PublishWith(ctx, s, core.PublishOptions{Unasked: true})
	switch {
	case err == nil:
		return &answer, nil
	case errors.Is(err, core.ErrWithdrawn):
		a.Warn("%s is unregistered, so the change is only saved; to publish it: %s", s.Identity().Name, commandFor(a, s.Identity().Name, "publish"))
		return nil, nil
	case o.flags.Changed("handle") && o.handle != before.Handle && errors.Is(err, fault.RelayRejected):
		return nil, errors.Join(err, a.ChangeSettings(s.Identity(), func(s *config.Settings) error {
			s.Handle = before.Handle
			return nil
		}))
	}
	return nil, apperr.DefaultHint(err, "the change is saved; to publish it: %s", commandFor(a, s.Identity().Name, "publish"))
}
