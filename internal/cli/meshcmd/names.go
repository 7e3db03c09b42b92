package meshcmd

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// names maps ACE IDs to petnames. A known peer without one maps to "".
type names map[string]string

// maxNames bounds the peers whose names are read.
const maxNames = 10_000

// petnames reads an identity's petnames, which needs no keys. Without a readable
// store, peers appear by ID.
func petnames(ctx context.Context, id *app.Identity) names {
	known, _ := store.ReadKnown(ctx, id.StorePath(), maxNames)
	all := names{}
	for _, peer := range known.Peers {
		all[peer[0]] = peer[1]
	}
	return all
}

// short shows a peer by its petname on a terminal, and by its ID in a pipe.
func (n names) short(p *view.Page, aceID string) string {
	if !p.TTY {
		return aceID
	}
	return p.Peer(aceID, view.OrNull(n[aceID]))
}

func (n names) full(p *view.Page, aceID string) string {
	return p.PeerFull(aceID, view.OrNull(n[aceID]))
}

// resolve turns the value of a flag into an ACE ID. It accepts an ID, a petname or
// the prefix of a known ID. It returns "" for "".
func (n names) resolve(flag, typed string) (string, error) {
	if typed == "" {
		return "", nil
	}
	if id, err := userinput.ACEID(flag, typed); err == nil {
		return id, nil
	}
	var ids []string
	for id, name := range n {
		if name != "" && name == userinput.Trim(typed) {
			return id, nil
		}
		ids = append(ids, id)
	}
	id, err := userinput.CompleteID(typed, ids)
	if errors.Is(err, userinput.ErrNoMatch) {
		return "", apperr.SetHint(apperr.Usagef("%s: no peer matches %.80q", flag, typed), "give a petname, or an ACE ID from ace custody list")
	}
	return id, app.AsUsage(err)
}
