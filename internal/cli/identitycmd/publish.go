package identitycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// NewPublishCmd returns ace publish.
func NewPublishCmd(a *command.Invocation) *cobra.Command {
	var force bool
	var handle, ext string
	c := &cobra.Command{
		Use:   "publish [--force] [--handle NAME] [--ext FILE]",
		Short: "Publish your identity at its relays",
		Long: `Register at your relays and publish your descriptor and card, so that peers
can find and reach you. The descriptor lists your keys, relays and profiles.

A document is published only if the relay lacks it, it has changed, or the
descriptor is halfway to its expiry. ace listen and ace maintain do this
automatically.

--ext sets what the descriptor says for third-party profiles. The file holds a
JSON object that maps each enabled profile's ID to an object. It replaces the
previous values, and {} removes them. Anyone can read them with ace lookup.`,
		Example: "  ace publish\n  ace publish --relay https://relay.example --handle alice\n  ace publish --ext ext.json",
	}
	c.Flags().BoolVar(&force, "force", false, "publish even if nothing has changed")
	c.Flags().StringVar(&handle, "handle", "", handleUsage)
	c.Flags().StringVar(&ext, "ext", "", "publish the third-party profile values in `FILE` (- for standard input)")
	return a.Leaf(c, 0, 0, []any{view.PublishedResult{}}, func(ctx context.Context, _ []string) error {
		return runPublish(ctx, a, force, handle, ext)
	})
}

func runPublish(ctx context.Context, a *command.Invocation, force bool, handle, ext string) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	before := id.Settings
	changed, err := adopt(ctx, a, id, handle)
	if err == nil && ext != "" {
		changed, err = true, adoptExt(a, &id.Settings, ext)
	}
	if err == nil {
		err = a.CheckPublic(id, before)
	}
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
		return apperr.DefaultHint(err, "a handle is permanent, and this identity already has %s", config.HandleAddress(before.Handle, s.Relay()))
	}
	if err != nil {
		return err
	}
	if changed {
		new := id.Settings
		err := a.ChangeSettings(id, func(s *config.Settings) error {
			s.Relay, s.Dev, s.FollowDev, s.Handle = new.Relay, new.Dev, new.FollowDev, new.Handle
			s.ThirdPartyExt = new.ThirdPartyExt
			return nil
		})
		if err != nil {
			return err
		}
	}
	return a.Print(answer)
}

// refusedClock fails if the relay refuses this machine's clock. With nothing to
// publish, no other signed request would reveal that.
func refusedClock(ctx context.Context, a *command.Invocation, s *app.Session) error {
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if err := s.Endpoint().KeyAtRelay(ctx); apperr.RemoteIs(err, fault.StaleTimestamp) {
		return err
	}
	return nil
}

// adopt applies --handle, and --relay if the identity has no relay, to the settings in
// memory. The caller saves them after publishing.
func adopt(ctx context.Context, a *command.Invocation, id *app.Identity, handle string) (changed bool, err error) {
	if handle, err = parseHandle(handle); err != nil {
		return false, err
	}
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
