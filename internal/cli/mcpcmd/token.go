package mcpcmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

const defaultLifetime = 30 * 24 * time.Hour

// NewTokenCmd returns ace token and its subcommands.
func NewTokenCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "token", Short: "Manage the tokens of agents that use ace mcp --http"},
		newTokenCreateCmd(a), newTokenListCmd(a), newTokenRevokeCmd(a))
}

// tokenResult is a token without its secret.
type tokenResult struct {
	Name      string   `json:"name"`
	Scopes    []string `json:"scopes"`
	CreatedAt int64    `json:"created_at"`
	ExpiresAt int64    `json:"expires_at"`
	Expired   bool     `json:"expired"`
	Agent     *string  `json:"agent"`
	Only      *string  `json:"only"` // an ACE ID, or room/ and the ID of a room
	OnlyName  *string  `json:"only_name"`
}

func newTokenResult(t token.Token, onlyName string, now int64) tokenResult {
	return tokenResult{t.Name, shortNames(t.Scopes), t.CreatedAt, t.ExpiresAt, t.Expired(now), view.OrNull(t.Agent), view.OrNull(t.Only), view.OrNull(onlyName)}
}

// conversation describes the confinement of a token. It is "" if there is none.
func (t tokenResult) conversation() string {
	if t.Only == nil {
		return ""
	}
	return termtext.Line(*cmp.Or(t.OnlyName, t.Only))
}

// conversationName returns the present name of a token's peer or room, or "". It needs no keys.
func conversationName(ctx context.Context, id *app.Identity, only string) (name string) {
	if only != "" {
		_ = store.Keyless(id.StorePath()).View(ctx, func(tx *store.Tx) (err error) { // the ID serves too
			name, err = tx.Name(only)
			return err
		})
	}
	return name
}

func shortNames(scopes []token.Scope) []string {
	names := []string{}
	for _, s := range scopes {
		names = append(names, s.Short())
	}
	return names
}

type createdResult struct {
	tokenResult
	Token string `json:"token"`
}

func (r createdResult) Render(p *view.Page) {
	rights := strings.Join(r.Scopes, ", ")
	if r.Only != nil {
		rights += "; only " + r.conversation()
	}
	p.Say("created the token %s (%s); it expires %s and is shown only once:", r.Name, rights, p.At(r.ExpiresAt))
	p.Line("%s", r.Token)
}

func newTokenCreateCmd(a *command.Invocation) *cobra.Command {
	var scopes []string
	var lifetime time.Duration
	var agent string
	var only repeatedText
	c := &cobra.Command{
		Use:               "create NAME [--scope SCOPES] [--only ROOM-OR-PEER] [flags]",
		ValidArgsFunction: cobra.NoFileCompletions,
		Short:             "Create a token and print it once",
		Long: `Create a bearer token for ace mcp --http and print it. Only its hash is stored,
so it cannot be shown again. The audit log records its use under NAME.

With --agent, the token's calls get that agent's mail and claim the mail for
nobody in particular. Give each consumer its own token. See ace agent --help.

With --only, the token has one conversation: the posts of a room, or the direct
messages with a peer. It cannot write to, read or learn of any other. After a
rename, it can use both names. Its scopes can be read and send.

SCOPES
  read        read messages, threads, rooms and contacts; look up peers
  send        send, retry, abandon and withdraw; mark messages as handled
  connect     ask for contact, reject requests, block, import and publish
  admission   invite, accept, unblock and change rooms; the server also needs
              --allow-admission`,
		Example: `  ace token create assistant
  ace token create monitor --scope read --expires 7d
  ace token create ci --scope send --only team`,
	}
	c.Flags().StringSliceVar(&scopes, "scope", []string{"read", "send"}, "allow these `SCOPES`")
	a.CompleteOption(c, "scope", command.Fixed(shortNames(token.Scopes())...))
	c.Flags().StringVar(&agent, "agent", "", "the token acts as the agent `NAME`")
	command.NoEnv(c.Flags(), "agent")
	c.Flags().Var(&only, "only", "confine the token to the conversation with `ROOM-OR-PEER`")
	command.NoEnv(c.Flags(), "only")
	command.DurationVar(c.Flags(), &lifetime, "expires", defaultLifetime, "the token is valid for `DURATION`")
	return a.Leaf(c, 1, 1, []any{createdResult{}}, func(ctx context.Context, args []string) error {
		if err := a.LeaveToOwner(app.CreateToken); err != nil {
			return err
		}
		if c.Flags().Changed("only") && userinput.Trim(only.String()) == "" { // an unset variable must not yield a token for everything
			return apperr.Usagef("--only needs a room or a peer")
		}
		if len(only) > 1 {
			a.Warn("a token has one conversation, so the last --only replaces the others; for %q, create another token", only[0])
		}
		return runTokenCreate(ctx, a, userinput.Word(args[0]), agent, only.String(), scopes, lifetime)
	})
}

// repeatedText is the value of a text flag that keeps the values which the last one has replaced.
type repeatedText []string

func (r *repeatedText) Set(value string) error {
	*r = append(*r, value)
	return nil
}

func (r *repeatedText) String() string {
	if len(*r) == 0 {
		return ""
	}
	return (*r)[len(*r)-1]
}

func (*repeatedText) Type() string { return "string" }

func runTokenCreate(ctx context.Context, a *command.Invocation, name, agent, only string, scopes []string, lifetime time.Duration) (err error) {
	if lifetime < time.Second {
		return apperr.Usagef("--expires must be at least 1s")
	}
	now := a.Now()
	t := token.Token{Name: name, CreatedAt: now, ExpiresAt: now + int64(lifetime/time.Second)}
	if t.Agent, err = a.AgentName(agent); err != nil {
		return err
	}
	if t.Scopes, err = parseScopes(scopes); err != nil {
		return err
	}
	if only != "" {
		if slices.Contains(t.Scopes, token.Connect) || slices.Contains(t.Scopes, token.Admission) {
			return apperr.SetHint(apperr.Usagef("--only allows only the scopes read and send"), "create a second token for contacts and admission")
		}
		if t.Only, err = resolveConversation(ctx, a, only); err != nil {
			return err
		}
	}
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	onlyName := conversationName(ctx, id, t.Only)
	if onlyName != "" && !strings.Contains(onlyName, "/") { // ROOM/MEMBER would name another conversation
		t.Names = []string{onlyName}
	}
	secret, err := a.CreateToken(id, t)
	if apperr.ExitOf(err) == apperr.ExitUsage {
		return apperr.SetHint(err, "choose another name, or remove a token with ace token revoke NAME")
	}
	if err != nil {
		return err
	}
	if t.Agent != "" {
		_ = a.AgentsOf(id).Add(ctx, t.Agent) // otherwise the token's first call makes the name known
	}
	return a.Print(createdResult{newTokenResult(t, onlyName, now), secret})
}

// resolveConversation returns the ACE ID of a typed peer, or the address of a typed room.
func resolveConversation(ctx context.Context, a *command.Invocation, typed string) (string, error) {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return "", err
	}
	defer s.Close()
	to, err := peers.Of(s).ResolveRecipient(ctx, typed)
	if _, agent := peers.SplitRecipient(to); agent != "" {
		return "", apperr.SetHint(apperr.Usagef("--only takes a room or a peer, not an agent"), "omit +%s", agent)
	}
	return to, err
}

// parseScopes accepts scopes with or without their prefix.
func parseScopes(typed []string) ([]token.Scope, error) {
	var names []string
	for _, word := range userinput.List(typed...) {
		name, err := userinput.Enum("--scope", token.Scope(userinput.Word(word)).Short(), shortNames(token.Scopes())...)
		if err != nil {
			return nil, app.AsUsage(err)
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return nil, apperr.Usagef("--scope needs at least one scope, such as read")
	}
	return slices.DeleteFunc(token.Scopes(), func(s token.Scope) bool { return !slices.Contains(names, s.Short()) }), nil
}

type tokenList []tokenResult

func (r tokenList) Render(p *view.Page) {
	columns := 4
	if slices.ContainsFunc(r, func(t tokenResult) bool { return t.Only != nil }) {
		columns++
	}
	p.Head([]string{"NAME", "SCOPES", "STATE", "EXPIRES", "ONLY"}[:columns]...)
	for _, t := range r {
		state := "valid"
		if t.Expired {
			state = "expired"
		}
		p.Row([]string{termtext.Line(t.Name), termtext.Line(strings.Join(t.Scopes, ",")), state, p.Time(t.ExpiresAt), cmp.Or(t.conversation(), "-")}[:columns]...)
	}
}

func listTokens(ctx context.Context, a *command.Invocation) (tokenList, error) {
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	tokens, err := id.Tokens().List()
	list := tokenList{}
	for _, t := range tokens {
		list = append(list, newTokenResult(t, conversationName(ctx, id, t.Only), a.Now()))
	}
	return list, err
}

func newTokenListCmd(a *command.Invocation) *cobra.Command {
	var failEmpty bool
	c := &cobra.Command{Use: "list [--fail-empty]", Short: "List tokens with their scopes, expiry and confinement"}
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, "exit with 3 if there are no tokens")
	return a.Leaf(c, 0, 0, []any{tokenList{}}, func(ctx context.Context, _ []string) error {
		list, err := listTokens(ctx, a)
		if err != nil {
			return err
		}
		return a.PrintList(list, len(list), failEmpty)
	})
}

type revokedResult struct {
	Name string `json:"name"`
}

func (r revokedResult) Render(p *view.Page) { p.Line("revoked the token %s", r.Name) }

func newTokenRevokeCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "revoke NAME",
		ValidArgsFunction: a.Complete(1, tokenValues),
		Short:             "Revoke a token",
		Long: `Revoke a token. A running ace mcp refuses it from its next request on. Messages
that the agent has already queued stay in the outbox; see ace outbox list.`,
	}
	return a.Leaf(c, 1, 1, []any{revokedResult{}}, func(_ context.Context, args []string) error {
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		t, err := a.RevokeToken(id, userinput.Word(args[0]))
		if err != nil {
			return apperr.DefaultHint(err, "see the names with ace token list")
		}
		return a.Print(revokedResult{t.Name})
	})
}

func tokenValues(a *command.Invocation) (values []command.Offered) {
	list, _ := listTokens(context.Background(), a) // completion is optional
	for _, t := range list {
		values = append(values, command.Offered{Value: t.Name})
	}
	return values
}
