package core_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
)

// Alice sends a file from an io.Reader, and Bob reads it as one.
func ExampleEndpoint_StageFile() {
	ctx := context.Background()
	relay, stop := startRelay()
	defer stop()
	join := func() *core.Endpoint {
		endpoint := check(core.Open(ctx, core.Config{
			Identity: check(kel.Ephemeral(time.Now().Unix())),
			Relay:    relay,
			Profiles: []*profile.Manifest{file.Manifest()},
			Accept:   map[string]string{file.ID: file.Manifest().Digest},
			Card:     descriptor.CardRecord{Contact: descriptor.ContactOpen},
			Loopback: true,
		}))
		check(endpoint.Publish(ctx, core.PublishOptions{}))
		return endpoint
	}
	alice, bob := join(), join()
	defer alice.Close()
	defer bob.Close()
	check(alice.Connect(ctx, bob.ACEID(), file.ID, ""))
	check(bob.Pull(ctx, 0, nil))
	check(alice.Pull(ctx, 0, nil))

	staged := check(alice.StageFile(ctx, "notes.txt", strings.NewReader("any bytes\n")))
	defer staged.Close()
	out := check(alice.Enqueue(ctx, staged.Message(bob.ACEID())))

	// Each round moves what the relay has room for. A long-running program runs Keep and Listen instead.
	for out.SettledAt == 0 {
		check(out, alice.SendFiles(ctx))
		check(bob.Pull(ctx, 0, nil))
		check(alice.Pull(ctx, 0, nil))
		out = check(alice.OutboxEntry(ctx, out.MessageID))
	}
	fmt.Println(out.State)

	received := check(bob.Files(ctx, ""))[0]
	content := check(bob.OpenFile(ctx, received.Peer, received.MessageID))
	defer content.Close()
	fmt.Print(file.SafeName(received.Name), ": ")
	check(io.Copy(os.Stdout, content))
	// Output:
	// delivered
	// notes.txt: any bytes
}
