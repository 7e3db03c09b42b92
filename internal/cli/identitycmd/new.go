package identitycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/cli/command"
)

func newIdentityNewCmd(a *command.Invocation) *cobra.Command {
	o := initOptions{noPublish: true}
	c := &cobra.Command{
		Use:   "new NAME [--relay URL] [flags]",
		Short: "Create an identity without publishing it",
		Long: `Create an identity as ace init does, but do not contact the relay. Publish it
later with ace publish. The name of an existing or destroyed identity cannot be
used again.`,
		Example: "  ace identity new work --relay https://relay.example",
	}
	o.addTo(c.Flags())
	return a.Leaf(c, 1, 1, []any{initResult{}}, func(ctx context.Context, args []string) error {
		o.name = args[0]
		return runInit(ctx, a, o)
	})
}
