package command

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/keystore"
)

// maxCompletions limits the completions of each kind.
const maxCompletions = 50

// Offered is a completion value and its description.
type Offered struct{ Value, About string }

// Complete returns a completion function for the first most arguments, or for all if
// most is negative. It reads only local files and never prompts.
func (a *Invocation) Complete(most int, values func(*Invocation) []Offered) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if most >= 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		// The environment and the configuration say where to look. Their errors are
		// reported when the command runs.
		if a.readEnv(cmd) != nil || a.expandPaths(cmd) != nil || a.readConfig(cmd) != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		var list []string
		for _, v := range values(a) {
			if isShellSafe(v.Value) && strings.HasPrefix(v.Value, typed) && !slices.Contains(args, v.Value) {
				list = append(list, v.Value+"\t"+termtext.Line(v.About))
			}
		}
		return list, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	}
}

// isShellSafe reports whether a value needs no quoting. It keeps a thread ID such as
// "$(…)", chosen by a peer, off the command line.
func isShellSafe(value string) bool {
	return value != "" && value[0] != '-' && !strings.ContainsFunc(value, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._:-@", r)
	})
}

// Known returns the peers, threads and messages in the current identity's store.
func (a *Invocation) Known() store.Known {
	name, err := a.IdentityName()
	if err != nil || app.CheckName(name) != nil {
		return store.Known{}
	}
	k, _ := store.ReadKnown(context.Background(), filepath.Join(a.IdentityDir(name), app.StoreFile), maxCompletions)
	return k // possibly partial
}

// label returns the description of a peer in a completion.
func label(k store.Known, aceID string) string {
	for _, p := range k.Peers {
		if p[0] == aceID && p[1] != "" {
			return p[1]
		}
	}
	return view.ShortID(aceID)
}

// PeerValues offers known peers by petname or ACE ID.
func PeerValues(a *Invocation) (list []Offered) {
	for _, p := range a.Known().Peers {
		if p[1] != "" {
			list = append(list, Offered{p[1], view.ShortID(p[0])})
		} else {
			list = append(list, Offered{p[0], "no name yet"})
		}
	}
	return list
}

// RecipientValues offers known peers, and the rooms to which the user can write.
func RecipientValues(a *Invocation) []Offered {
	return withRooms(a, func(state room.State) bool { return state == room.Joined })
}

// SourceValues offers known peers and all rooms, as filters for received messages.
func SourceValues(a *Invocation) []Offered {
	return withRooms(a, func(room.State) bool { return true })
}

func withRooms(a *Invocation, offers func(room.State) bool) []Offered {
	list := PeerValues(a)
	for _, r := range a.Known().Rooms {
		if offers(room.State(r[1])) {
			list = append(list, Offered{r[0], "room"})
		}
	}
	return list
}

// ThreadValues offers recent thread IDs.
func ThreadValues(a *Invocation) []Offered {
	k := a.Known()
	return Labelled(k, k.Threads, "with ")
}

// ReceivedValues offers the IDs of recently received messages.
func ReceivedValues(a *Invocation) []Offered {
	k := a.Known()
	return Labelled(k, k.Received, "from ")
}

// SentValues offers the IDs of recent outgoing messages.
func SentValues(a *Invocation) []Offered {
	k := a.Known()
	return Labelled(k, k.Sent, "to ")
}

// Labelled converts (value, ACE ID) pairs to completions that name the peer.
func Labelled(k store.Known, pairs [][2]string, preposition string) (list []Offered) {
	for _, p := range pairs {
		list = append(list, Offered{p[0], preposition + label(k, p[1])})
	}
	return list
}

// IdentityValues offers the names of local identities.
func IdentityValues(a *Invocation) (list []Offered) {
	names, _ := keystore.List(a.IdentitiesDir())
	for _, name := range names {
		list = append(list, Offered{Value: name})
	}
	return list
}

// ProfileValues offers what --profiles and ace profile take.
func ProfileValues(a *Invocation) (list []Offered) {
	known := config.Official()
	if name, err := a.IdentityName(); err == nil {
		if s, err := config.ReadSettings(a.IdentityDir(name)); err == nil {
			if all, err := s.Vocabulary(); err == nil {
				known = all
			}
		}
	}
	for _, m := range known[1:] {
		list = append(list, Offered{Value: m.ID})
	}
	return list
}

// TypeValues offers the message types of the identity's enabled profiles.
func TypeValues(a *Invocation) (list []Offered) {
	name, err := a.IdentityName()
	if err != nil {
		return nil
	}
	settings, err := config.ReadSettings(a.IdentityDir(name))
	if err != nil {
		return nil
	}
	enabled, err := settings.Enabled()
	if err != nil {
		return nil
	}

	for _, typeName := range config.Vocabulary(enabled).TypeNames() {
		list = append(list, Offered{Value: typeName})
	}
	return list
}

// CodeValues offers error codes.
func CodeValues(*Invocation) (list []Offered) {
	for _, e := range apperr.Explanations() {
		list = append(list, Offered{e.Code, e.Meaning})
	}
	return list
}

// Fixed offers values that are always the same.
func Fixed(values ...string) func(*Invocation) []Offered {
	return func(*Invocation) (list []Offered) {
		for _, v := range values {
			list = append(list, Offered{Value: v})
		}
		return list
	}
}

// CompleteOption offers values for an option of a command, if this run is a completion. Cobra
// keeps the function in a global map, so a process that runs many commands would keep the
// memory of each.
func (a *Invocation) CompleteOption(c *cobra.Command, option string, values func(*Invocation) []Offered) {
	if !slices.Contains(a.Args, cobra.ShellCompRequestCmd) && !slices.Contains(a.Args, cobra.ShellCompNoDescRequestCmd) {
		return
	}
	// The option was added just before, so registering cannot fail.
	_ = c.RegisterFlagCompletionFunc(option, a.Complete(-1, values))
}
