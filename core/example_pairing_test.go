package core_test

import (
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/pairing"
)

// Alice makes a link and gives it to Bob privately. Neither needs the other's ACE ID.
func ExampleEndpoint_CreateLink() {
	ctx := context.Background()
	relay, stop := startRelay()
	defer stop()
	alice, bob := join(ctx, relay), join(ctx, relay)
	defer alice.Close()
	defer bob.Close()

	made := check(alice.CreateLink(ctx, core.LinkOptions{PairingNames: core.PairingNames{Petname: "bob"}}))
	link := check(pairing.Parse(made.Link.Reveal()))
	check(bob.Join(ctx, link, core.PairingNames{Petname: "alice"}))

	check(alice.Pull(ctx, 0, nil))
	check(bob.Pull(ctx, 0, nil))
	p, _, err := bob.Pairing(ctx, made.ID)
	fmt.Println(p.State, p.Peer == alice.ACEID(), err)
	// Output: paired true <nil>
}
