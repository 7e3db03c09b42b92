package doctorcmd

import (
	"context"

	"github.com/ace-toolkit/ace/internal/app/view"
)

// examineService reports each installed service that is not running, runs an outdated binary
// or is installed wrongly. A relay's service is checked even without an identity.
func (c *checkup) examineService(ctx context.Context) {
	for _, w := range c.Services().Findings(ctx, c.name) {
		c.add(severityWarning, "service", "%s.", view.Capitalize(w.Problem)).advise("%s", w.Advice)
	}
}
