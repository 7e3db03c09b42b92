package agents

import (
	"cmp"
	"context"
	"slices"
	"strings"
)

// Audience is who is notified of an agent's messages. Each audience is notified of a message once.
// The zero value is the agent's instance.
type Audience struct {
	// Cursor, if not "", makes all instances with that cursor one audience. Their claims outlast
	// them by 15 minutes.
	Cursor string
	// Session, if not "", is one run of a client that uses the instance of a token.
	Session string
	// Running, if not nil, reports whether another session still runs. What that session was
	// notified of is left to it. The session "" is the instance itself.
	Running func(session string) bool
}

// key returns what agent_announced has for an audience.
func (v view) key(to Audience) string {
	if to.Cursor != "" {
		return v.name + "/" + to.Cursor
	}
	return v.name + "@" + cmp.Or(to.Session, v.instance)
}

// isLeftToOther reports whether another running session was notified of a message.
func (v view) isLeftToOther(tx SQL, to Audience, m Mail) (announced bool, err error) {
	var key string
	err = tx.Rows("SELECT cursor FROM agent_announced WHERE message_id = ? AND peer = ?", []any{m.MessageID, m.Peer}, func() error {
		session, isSession := strings.CutPrefix(key, v.name+"@")
		if session == v.instance {
			session = ""
		}
		announced = announced || isSession && to.Running(session)
		return nil
	}, &key)
	return announced, err
}

// unannounced returns the agent's messages of which an audience has yet to be notified.
func (v view) unannounced(tx SQL, to Audience) ([]route, error) {
	if v.instance == "" {
		return nil, nil
	}
	list, err := unhandledFor(tx, v.key(to), func(r route) bool { return !v.hasExpired(r) && v.gets(r) })
	if to.Running == nil {
		return list, err
	}
	list = slices.DeleteFunc(list, func(r route) (announced bool) {
		if err == nil {
			announced, err = v.isLeftToOther(tx, to, r.Mail)
		}
		return announced
	})
	return list, err
}

// Unannounced claims and returns the unhandled messages that the agent's instance has not been
// given, oldest first, and at most limit of them unless that is 0. They count as read. It returns
// none if the agent does not run. See [Agent.SetAnnounced].
func (a *Agent) Unannounced(ctx context.Context, limit int) ([]Claimed, error) {
	return a.claim(ctx, true, func(tx SQL, v view) ([]route, error) {
		list, err := v.unannounced(tx, Audience{})
		if limit > 0 {
			list = list[:min(len(list), limit)]
		}
		return list, err
	})
}

// Waking is [Agent.Unannounced] for a notice that wakes the agent, which then has to read the
// messages. It omits those in the trash.
func (a *Agent) Waking(ctx context.Context, to Audience) ([]Claimed, error) {
	return a.claim(ctx, false, func(tx SQL, v view) ([]route, error) {
		list, err := v.unannounced(tx, to)
		list = slices.DeleteFunc(list, func(r route) (trashed bool) {
			if err == nil {
				trashed, err = IsTrashed(tx, r.Mail)
			}
			return trashed
		})
		return list, err
	})
}

// SetAnnounced records that the result of [Agent.Unannounced] or [Agent.Waking] has reached an
// audience.
func (a *Agent) SetAnnounced(ctx context.Context, to Audience, list []Claimed) error {
	v, err := a.view()
	if err != nil || len(list) == 0 {
		return err
	}
	if to.Cursor != "" {
		if err := a.registry.startLease(lease{v.name, v.instance}); err != nil {
			return err
		}
	}
	return a.registry.db(ctx, true, func(tx SQL) (err error) {
		for i := 0; err == nil && i < len(list); i++ {
			if to.Session != "" { // what an earlier session has read is new to this one
				_, err = tx.Exec(`UPDATE agent_mail SET read_by = '', reported = '', claimed_at = ?1 WHERE message_id = ?2 AND peer = ?3
					AND EXISTS (SELECT 1 FROM agent_announced WHERE message_id = ?2 AND peer = ?3)`, v.now, list[i].MessageID, list[i].Peer)
			}
			if err == nil {
				_, err = tx.Exec("INSERT OR IGNORE INTO agent_announced SELECT message_id, peer, ? FROM message WHERE message_id = ? AND peer = ?",
					v.key(to), list[i].MessageID, list[i].Peer)
			}
		}
		return err
	})
}
