package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
)

// HandleOwner returns the ACE ID that holds a handle (04#card-record). It needs no
// identity and pins nothing, so it suits a recovery on a new machine.
//
// Codes: unknown_peer, and those of relays and of 04#card-record.
func (n Network) HandleOwner(ctx context.Context, handle descriptor.HandleAddress, urls wire.URLPolicy, now int64) (string, error) {
	client := n.newClient(relayclient.Config{URLs: urls, Configured: []string{handle.Home}})
	defer client.Close()
	served, err := client.Handle(ctx, handle.Home, handle.Name)
	if err != nil {
		return "", err
	}
	card, err := descriptor.VerifyCardValue(served, now, descriptor.Options{URLs: urls})
	if err != nil {
		return "", err
	}
	return card.ACEID, handle.CheckResolved(card, "", "")
}
