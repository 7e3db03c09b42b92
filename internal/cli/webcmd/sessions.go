package webcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/signin"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type linkResult struct {
	Link      string `json:"link"`
	ExpiresAt int64  `json:"expires_at"`
}

func newLinkCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "link",
		Short: "Print a sign-in link and its QR code",
		Long: `Print a link that signs one browser in to the running ace web, and its QR code.
The link works once, for ten minutes. Whoever uses it can read your messages,
write as you and approve what your agents write, for 30 days.`,
		Example: "  ace web link",
	}
	return a.Leaf(c, 0, 0, []any{linkResult{}}, func(context.Context, []string) error {
		if err := a.LeaveToOwner(app.SignIn); err != nil {
			return err
		}
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		site, running, err := id.SignIns().Running(a.Now())
		if err != nil {
			return err
		}
		if !running {
			return apperr.SetHint(apperr.Usagef("ace web is not running for %s", id.Name), "run %s, which prints a link", a.CommandLine(id.Name, "web"))
		}
		return printLink(a, id, site, true)
	})
}

func printLink(a *command.Invocation, id *app.Identity, site signin.Site, qr bool) error {
	link, expiresAt, err := id.SignIns().CreateLink(site, a.Now())
	if err != nil {
		return err
	}
	if a.Flags.JSON {
		return a.PrintJSON(linkResult{link, expiresAt})
	}
	if site.Public {
		a.Say("Open this link to sign in. It works once, for ten minutes.")
	} else {
		a.Say("Open this link on this machine to sign in. It works once, for ten minutes. For a phone, start ace web with --public-url.")
	}
	if _, err := fmt.Fprintln(a.IO.Out, link); err != nil || !qr { // on one line, whatever the terminal's width
		return err
	}
	return a.ShowQR(link)
}

type sessionResult struct {
	ID        string `json:"id"`
	Browser   string `json:"browser"`
	Origin    string `json:"origin"`
	CreatedAt int64  `json:"created_at"`
	ExpiresAt int64  `json:"expires_at"`
}

type sessionList []sessionResult

func (r sessionList) Render(p *view.Page) {
	p.Head("ID", "BROWSER", "SIGNED IN", "EXPIRES")
	for _, s := range r {
		p.Row(termtext.Line(s.ID), termtext.Line(s.Browser), p.Time(s.CreatedAt), p.Time(s.ExpiresAt))
	}
}

func listSessions(a *command.Invocation) (sessionList, error) {
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	sessions, err := id.SignIns().Sessions(a.Now())
	list := sessionList{}
	for _, s := range sessions {
		list = append(list, sessionResult{s.ID, s.Browser, s.Origin, s.CreatedAt, s.ExpiresAt})
	}
	return list, err
}

func newSessionsCmd(a *command.Invocation) *cobra.Command {
	var failEmpty bool
	c := &cobra.Command{Use: "sessions [--fail-empty]", Short: "List the browsers that are signed in"}
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, "exit with 3 if no browser is signed in")
	return a.Leaf(c, 0, 0, []any{sessionList{}}, func(context.Context, []string) error {
		list, err := listSessions(a)
		if err != nil {
			return err
		}
		return a.PrintList(list, len(list), failEmpty)
	})
}

type revokedResult struct {
	IDs []string `json:"ids"`
}

func (r revokedResult) Render(p *view.Page) { p.Line("ended %s", view.Count(len(r.IDs), "session")) }

func newRevokeCmd(a *command.Invocation) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:               "revoke ID | --all",
		ValidArgsFunction: a.Complete(1, sessionValues),
		Short:             "Sign a browser out",
		Long:              "End a session from ace web sessions. The page refuses that browser from its next\nrequest on.",
		Example:           "  ace web revoke 3f9a61c0\n  ace web revoke --all",
	}
	c.Flags().BoolVar(&all, "all", false, "end every session, and every link that has not been used")
	command.NoEnv(c.Flags(), "all")
	return a.Leaf(c, 0, 1, []any{revokedResult{}}, func(_ context.Context, args []string) error {
		if all == (len(args) == 1) {
			return apperr.SetHint(apperr.Usagef("give either the ID of a session or --all"), "see the IDs with ace web sessions")
		}
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		if !all {
			session := userinput.Word(args[0])
			if err := id.SignIns().Revoke(session, a.Now()); err != nil {
				return apperr.DefaultHint(app.AsUsage(err), "see the IDs with ace web sessions")
			}
			return a.Print(revokedResult{[]string{session}})
		}
		ended, err := id.SignIns().RevokeAll(a.Now())
		if err != nil {
			return err
		}
		result := revokedResult{[]string{}}
		for _, s := range ended {
			result.IDs = append(result.IDs, s.ID)
		}
		return a.Print(result)
	})
}

func sessionValues(a *command.Invocation) (values []command.Offered) {
	list, _ := listSessions(a) // completion is optional
	for _, s := range list {
		values = append(values, command.Offered{Value: s.ID})
	}
	return values
}
