package local_test

import (
	"context"
	"fmt"
	"log"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/local"
	"github.com/ace-toolkit/ace/core/profile"
)

// The program restates no store path, relay or profile, and the owner's policy
// applies to its messages.
func ExampleOpen() {
	// This stands for ace init, ace connect and a policy that asks before each message.
	defer setUpAliceAndBob()()

	ctx := context.Background()
	alice, err := local.Open(ctx, local.Options{Name: "alice"})
	if err != nil {
		log.Panic(err)
	}
	defer alice.Close()

	contacts, err := alice.Contacts(ctx)
	if err != nil {
		log.Panic(err)
	}
	bob := contacts[0]
	out, err := alice.Enqueue(ctx, core.OutMessage{To: bob.ACEID, Body: profile.TextBody("hello")})
	if err != nil {
		log.Panic(err)
	}
	fmt.Println("to", bob.Name+":", out.State)
	// Output: to bob: pending_approval
}
