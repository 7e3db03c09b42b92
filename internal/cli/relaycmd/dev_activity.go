package relaycmd

import (
	"context"
	"fmt"
	"time"

	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/relaysvc"
)

const (
	activityInterval = time.Second      // between polls
	activityLines    = 10 * time.Second // between lines
)

// showActivity prints the relay's counters to standard error when they change,
// until ctx is cancelled. It prints nothing with --exec, or if each event has a line.
func (d *devRun) showActivity(ctx context.Context, server *relaysvc.Server) {
	if d.Flags.Quiet || d.Flags.JSON || d.o.exec || d.showsEvents() {
		return
	}
	ticker := time.NewTicker(activityInterval)
	defer ticker.Stop()
	var shown relaysvc.Activity
	var at time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now, err := server.Activity(ctx)
		if err != nil || now == shown || time.Since(at) < activityLines {
			continue
		}
		shown, at = now, time.Now()
		d.drawActivity(now)
	}
}

func (d *devRun) drawActivity(now relaysvc.Activity) {
	text := fmt.Sprintf("%s, %s, %s, %d queued", view.Count(now.Sends, "send"), view.Count(now.Streams, "stream"), view.Count(now.Agents, "agent"), now.Queued)
	fmt.Fprintln(d.IO.Err, text)
}
