package identitycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewPublishCmd(a *command.Invocation) *cobra.Command {
	var force bool
	var handle string
	c := &cobra.Command{
		Use:   "publish [--force] [--handle NAME]",
		Short: "Register at the home relay and publish descriptor and card",
		Long: `Register at the home relay when need be, and publish the descriptor and the
card when the relay lacks them, they have changed, or the descriptor has lived
half of its life.`,
	}
	c.Flags().BoolVar(&force, "force", false, "publish new ones in any case")
	c.Flags().StringVar(&handle, "handle", "", "claim this `NAME` at the relay, for good, where none is yet")
	return a.Leaf(c, 0, 0, []any{view.PublishedResult{}}, func(ctx context.Context, _ []string) error {
		return runPublish(ctx, a, force, handle)
	})
}

func runPublish(ctx context.Context, a *command.Invocation, force bool, handle string) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	before := id.Settings
	changed, err := adopt(ctx, a, id, handle)
	if err != nil {
		return err
	}
	s, err := a.OpenSettled(ctx, id, false)
	if err != nil {
		return err
	}
	defer s.Close()
	answer, err := publish(ctx, a, s, force)
	if err == nil && answer.Nothing() {
		err = refusedClock(ctx, a, s)
	}
	if err != nil && before.Handle != "" && before.Handle != id.Settings.Handle {
		return apperr.WithHint(err, "a handle is for good: %s cannot be given up once it is claimed", config.HandleAddress(before.Handle, s.Relay()))
	}
	if err != nil {
		return err
	}
	if changed {
		new := id.Settings
		err := a.ChangeSettings(id, func(s *config.Settings) error {
			s.Relay, s.Dev, s.FollowDev, s.Handle = new.Relay, new.Dev, new.FollowDev, new.Handle
			return nil
		})
		if err != nil {
			return err
		}
	}
	return a.Print(answer)
}

// refusedClock tells of a relay that takes nothing signed by the clock: where there was
// nothing to publish it has not been asked for anything that is.
func refusedClock(ctx context.Context, a *command.Invocation, s *app.Session) error {
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if err := s.Endpoint().KeyAtRelay(ctx); apperr.RemoteIs(err, fault.StaleTimestamp) {
		return err
	}
	return nil
}

// adopt takes the relay of the command line for an identity that has none, and the
// handle. They are kept once they have been published.
func adopt(ctx context.Context, a *command.Invocation, id *app.Identity, handle string) (changed bool, err error) {
	s := &id.Settings
	if s.Relay == "" && a.Options.Relay != "" {
		if err := chooseRelay(ctx, a, s, id.Name); err != nil {
			return false, err
		}
		changed = true
	}
	if handle == "" || handle == s.Handle {
		return changed, nil
	}
	s.Handle = handle
	return true, checkHandle(ctx, a, *s)
}

func publish(ctx context.Context, a *command.Invocation, s *app.Session, force bool) (view.PublishedResult, error) {
	return a.PublishWith(ctx, s, core.PublishOptions{Force: force})
}
