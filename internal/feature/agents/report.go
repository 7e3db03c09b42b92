package agents

import (
	"context"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/notify"
)

// burstSeconds is how long a reported message keeps later ones in the same state from being reported.
const burstSeconds = 86400

// Sentence says why mail in a state for which [State.IsStuck] is true waits for an agent.
func (s State) Sentence(agent string) string {
	switch s {
	case Confined:
		return "Mail for the agent " + agent + " is left to you, because its token is confined to another conversation."
	case Suspended:
		return "Mail waits for the agent " + agent + ", which is suspended."
	case Overdue:
		return fmt.Sprintf("The agent %s has not read its mail for %d minutes or more.", agent, ReadTimeoutSeconds/60)
	}
	return "Mail waits for the agent " + agent + ", which is not running."
}

// needsReport reports whether the owner has yet to be told that a message is stuck. An agent may
// end after it has read a message, because its next session is notified again.
func (v view) needsReport(r route) bool {
	_, s := v.state(r)
	return s.IsStuck() && s != r.reported && (s != Stopped || r.readBy == "")
}

// report tells the owner that a message is stuck, unless other mail of the agent already is.
func (v view) report(tx *store.Tx, r route) error {
	if !v.needsReport(r) {
		return nil
	}
	agent, s := v.state(r)
	told, err := tx.ForFeature().Row("SELECT 1 FROM message m INDEXED BY message_waiting"+routeJoin+` WHERE m.handled = 0 AND m.quiet = 0 AND m.seq > 0
		AND r.reported = ? AND coalesce(nullif(r.agent, ''), r.holder) = ? AND m.received_at > ? LIMIT 1`, []any{string(s), agent, r.ReceivedAt - burstSeconds}, new(int64))
	if err == nil {
		_, err = tx.ForFeature().Exec("UPDATE agent_mail SET reported = ? WHERE message_id = ? AND peer = ?", string(s), r.MessageID, r.Peer)
	}
	if err != nil || told {
		return err
	}
	return notify.Owner(tx, s.Sentence(agent), v.now)
}

// reportNew tells the owner if a message that has just been routed is stuck.
func (r *Registry) reportNew(tx *feature.Tx, m feature.Message) error {
	route, _, err := routeOf(tx, Mail{m.Peer, m.ID})
	if err != nil || route.agent == "" || route.agent == unnamed {
		return err
	}
	v, _ := r.view() // a broken folder must not stop receiving
	return v.report(tx.Store, route)
}

// ReportStuck tells the owner of the mail that has become stuck since it arrived. It takes the
// store's write lock only if there is such mail.
func (r *Registry) ReportStuck(ctx context.Context) error {
	var stuck []route
	err := r.read(ctx, func(tx SQL, v view) error {
		named, err := tx.Row("SELECT 1 FROM agent /* scans: the first row is enough */ LIMIT 1", nil, new(int64))
		if named {
			stuck, err = unhandled(tx, v.needsReport)
		}
		return err
	})
	for batch := range slices.Chunk(stuck, 256) {
		if err != nil {
			break
		}
		err = r.transact(ctx, true, func(tx *store.Tx) error {
			v, err := r.view()
			for i := 0; err == nil && i < len(batch); i++ {
				if batch[i], _, err = routeOf(tx.ForFeature(), batch[i].Mail); err == nil { // another process may have been first
					err = v.report(tx, batch[i])
				}
			}
			return err
		})
	}
	return err
}
