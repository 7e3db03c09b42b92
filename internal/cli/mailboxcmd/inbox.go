package mailboxcmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

type inboxOptions struct {
	unread, markRead, failEmpty, follow      bool
	unhandled                                bool // unread, with the handler's attempts
	from, messageType, thread, since, folder string
	limit                                    int
}

// InboxCmd returns the constructor of ace inbox. The flag --tui calls openTUI.
func InboxCmd(openTUI func(context.Context, *command.Invocation) error) func(*command.Invocation) *cobra.Command {
	return func(a *command.Invocation) *cobra.Command {
		var o inboxOptions
		c := &cobra.Command{Use: "inbox [flags]", Short: "List received messages", Long: inboxLong, Example: inboxExample}
		o.addFlags(a, c)
		tui := c.Flags().Bool("tui", false, "open the full-screen inbox, like ace tui")
		c.AddCommand(newInboxListCmd(a), newInboxPruneCmd(a))
		a.Leaf(c, 0, 0, []any{inboxList{}, inboxEntry{}}, func(ctx context.Context, _ []string) error {
			if *tui && o != (inboxOptions{}) {
				return apperr.SetHint(apperr.Usagef("--tui cannot be used with %s", listFlag(c)), `open ace tui and press \ to filter`)
			}
			if *tui {
				return openTUI(ctx, a)
			}
			err := runInboxList(ctx, a, o)
			if err == nil && o == (inboxOptions{}) && a.IO.OutTTY && a.Interactive() {
				a.Say("To read and reply in a full-screen inbox, run ace tui.")
			}
			return err
		})
		run := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			a.Options.Command = cmd.CommandPath()
			if len(args) > 0 {
				return a.UnknownCommand(cmd, args[0])
			}
			return run(cmd, args)
		}
		return c
	}
}

// listFlag returns one of the list's flags that the user has set.
func listFlag(c *cobra.Command) (name string) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && f.Name != "tui" {
			name = "--" + f.Name
		}
	})
	return name
}

func newInboxListCmd(a *command.Invocation) *cobra.Command {
	var o inboxOptions
	c := &cobra.Command{Use: "list [flags]", Short: "List received messages, newest last", Long: inboxLong, Example: inboxExample}
	o.addFlags(a, c)
	return a.Leaf(c, 0, 0, []any{inboxList{}, inboxEntry{}}, func(ctx context.Context, _ []string) error { return runInboxList(ctx, a, o) })
}

const inboxLong = `List received messages, newest last. At a terminal, the command first fetches
for at most 2 seconds, and a message is new until you have opened it, for
example with ace read. A pipe and --json list what is stored; to fetch new
messages, run ace pull or ace listen. Only --mark-read marks anything.

Archived and trashed messages are left out unless --in selects them. --unread
and --unhandled cover every folder, so that a script misses no message. For
messages that your policy withheld, see ace quarantine.

--follow prints the list and then each new message until you interrupt it. With
--json it prints one object per line. It receives from the relay itself, unless
another process such as ace listen already does.`

const inboxExample = `  ace inbox --from bob --since 2h
  ace inbox list --type rfq --json
  ace inbox --follow --unread --jq .untrusted.body`

func (o *inboxOptions) addFlags(a *command.Invocation, c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&o.unread, "unread", false, "list only messages that are not marked as handled")
	f.BoolVar(&o.unhandled, "unhandled", false, "like --unread, and show the handler's attempts")
	f.StringVar(&o.from, "from", "", "list only messages from `PEER`, or the posts of a room")
	f.StringVar(&o.messageType, "type", "", "list only messages of `TYPE`, such as text or rfq")
	f.StringVar(&o.thread, "thread", "", "list only messages in `THREAD`, an ID or its start")
	f.StringVar(&o.since, "since", "", "list only messages since `TIME`: 2h, 7d, a date or Unix seconds")
	f.StringVar(&o.folder, "in", "", "list `FOLDER`: inbox, archive, trash or all")
	f.IntVar(&o.limit, "limit", 0, "list only the newest `N` messages; 0 means all")
	f.BoolVar(&o.follow, "follow", false, "keep running and print messages as they arrive")
	f.BoolVar(&o.markRead, "mark-read", false, "mark the listed messages as handled, like ace ack")
	f.BoolVar(&o.failEmpty, "fail-empty", false, "exit with status 3 if the list is empty")
	a.CompleteOption(c, "from", command.SourceValues)
	a.CompleteOption(c, "thread", command.ThreadValues)
	a.CompleteOption(c, "type", command.TypeValues)
	a.CompleteOption(c, "in", command.Fixed("inbox", "archive", "trash", "all"))
}

// filter validates the flags. Its peer, type and thread are still as typed.
func (o inboxOptions) filter(a *command.Invocation) (f mailbox.Filter, err error) {
	f = mailbox.Filter{Received: true, Type: o.messageType, Thread: o.thread, Unhandled: o.unread || o.unhandled, Folder: mailbox.Inbox}
	switch {
	case o.limit < 0:
		return f, apperr.Usagef("--limit must not be negative")
	case o.follow && o.failEmpty:
		return f, apperr.Usagef("--follow and --fail-empty cannot be used together")
	case f.Unhandled:
		f.Folder = mailbox.All
	}
	if f.Folder, err = mailbox.ParseFolder("--in", cmp.Or(o.folder, string(f.Folder))); err != nil {
		return f, app.AsUsage(err)
	}
	f.Since, err = a.Since("--since", o.since)
	return f, err
}

// sayLastFetched explains an empty list for which the command has not fetched.
func sayLastFetched(a *command.Invocation, s *app.Session) {
	switch at, live := s.LastFetched(); {
	case s.Relay() == "":
	case live:
		a.Say("No messages. New ones are being received as they arrive.")
	case at == 0:
		a.Say("No messages. To fetch new ones: %s", s.Command("pull"))
	default:
		a.Say("No messages. They were last fetched %s; to fetch again: %s", a.NewPage(nil).At(at), s.Command("pull"))
	}
}

func runInboxList(ctx context.Context, a *command.Invocation, o inboxOptions) error {
	typed, err := o.filter(a)
	if err != nil {
		return err
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()

	var fetched bool
	if !o.follow {
		var finishFetch func()
		fetched, finishFetch = a.FetchFirst(ctx, s)
		defer finishFetch()
	}

	from, agent, err := peers.Of(s).ResolveAuthor(ctx, o.from, peers.Of(s).ResolveSource)
	if err != nil {
		return err
	}
	f, warnings, err := peers.Of(s).ResolveFilter(ctx, typed)
	if err != nil {
		return app.AsUsage(err)
	}
	warn(a, warnings)
	f.Peer, f.Agent = from, agent
	if o.follow {
		return follow(ctx, a, s, f, o)
	}
	messages, err := storedFor(ctx, s, f, o.limit)
	if err != nil {
		return err
	}
	list, err := newInboxList(ctx, a, s, messages...)
	if err != nil {
		return err
	}
	if len(list) == 0 && fetched {
		a.Say("No messages.")
	} else if len(list) == 0 {
		sayLastFetched(a, s)
	}
	var result view.Result = list
	if o.unhandled {
		result = unhandledList{list}
	} else if o.unread && len(list) > 0 && a.IO.OutTTY && byPerson(a) {
		defer a.Say("--unread lists what is not marked as handled. For what you have not seen, run ace search is:unread.")
	}
	if err := a.PrintList(result, len(list), o.failEmpty); err != nil || !o.markRead {
		return err
	}
	return markRead(ctx, a, s, list)
}

// storedFor returns the newest messages that match f, oldest first. If the command acts as an
// agent, it leaves out the messages of other agents.
func storedFor(ctx context.Context, s *app.Session, f mailbox.Filter, limit int) ([]mailbox.Message, error) {
	agent := s.Agent(ctx)
	if agent == nil {
		return news.NewReader(s).Tail(ctx, mailbox.Query{Filter: f, Limit: limit})
	}

	all, err := news.NewReader(s).Tail(ctx, mailbox.Query{Filter: f})
	if err != nil {
		return nil, err
	}

	var own []mailbox.Message
	for _, m := range slices.Backward(all) {
		gets, err := agent.Take(ctx, mailOf(m))
		if err != nil {
			return nil, err
		}
		if !gets {
			continue
		}

		own = append(own, m)
		if len(own) == limit {
			break
		}
	}

	slices.Reverse(own)
	return own, nil
}

// follow prints the stored messages and then new ones, until a signal, --timeout or
// a failure ends it.
func follow(ctx context.Context, a *command.Invocation, s *app.Session, f mailbox.Filter, o inboxOptions) error {
	ctx, stop := a.GivenDeadline(ctx)
	defer stop()
	var receiver sync.WaitGroup
	var receiveErr error
	receiver.Go(func() {
		defer stop()
		err := s.Run(ctx, app.RunOptions{Follow: true, Forever: true}, func(e app.Event) {
			if c := e.Connection; c != nil && c.InSeconds > 0 {
				a.Warn("not receiving: %s; retrying in %d s", c.Reason, c.InSeconds)
			}
			if e.Upkeep != nil {
				a.WarnOfKey(e.Upkeep.KeyEnds)
			}
		})
		if ctx.Err() == nil {
			receiveErr = err
		}
	})
	err := news.NewReader(s).FollowMessages(ctx, f, o.limit, func(m mailbox.Message) error {
		// The message is marked even if a signal arrives right after it is printed.
		ctx := context.WithoutCancel(ctx)
		if own, err := s.Agent(ctx).Take(ctx, mailOf(m)); !own {
			return err
		}
		list, err := newInboxList(ctx, a, s, m)
		if err != nil {
			return err
		}
		if err := a.Print(list[0]); err != nil || !o.markRead {
			return err
		}
		return markRead(ctx, a, s, list)
	})
	if ctx.Err() != nil {
		err = nil
	}
	stop()
	receiver.Wait()
	return cmp.Or(err, receiveErr)
}

// markRead marks messages as handled. It warns about each one that a handler has
// failed on, because the handler will not get it again.
func markRead(ctx context.Context, a *command.Invocation, s *app.Session, list inboxList) error {
	return s.Use(func(e *core.Endpoint) error {
		for _, m := range list {
			if err := markIfStored(ctx, e, m.From, m.MessageID); err != nil {
				return err
			}
			if m.Handling != nil && m.Handling.Failures > 0 {
				a.Warn("the handler failed on this message and will not get it again; to undo that: ace unack %s", m.MessageID)
			}
		}
		return nil
	})
}

// markIfStored marks a message as handled, unless it was deleted since it was listed.
func markIfStored(ctx context.Context, e *core.Endpoint, from, messageID string) error {
	if err := e.MarkHandled(ctx, from, messageID); !errors.Is(err, fault.InvalidArgument) {
		return err
	}
	return nil
}
