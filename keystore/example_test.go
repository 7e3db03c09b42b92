package keystore_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/keystore"
)

// Create an identity on disk and open an endpoint with its keys.
func Example() {
	home, err := os.MkdirTemp("", "ace-example-")
	if err != nil {
		log.Panic(err)
	}
	defer os.RemoveAll(home)
	now := time.Now().Unix()

	// Later runs call keystore.Open with the same Dir instead.
	identity, err := keystore.Create(keystore.CreateOptions{
		Dir:          filepath.Join(home, "identities", "alice"),
		NextRootPath: filepath.Join(home, "alice.next-root"), // move this file offline
		Lifetime:     30 * 24 * 60 * 60,
	}, now)
	if err != nil {
		log.Panic(err)
	}
	keys, err := identity.Unlock(nil, now) // nil: no passphrase was set
	if err != nil {
		log.Panic(err)
	}
	defer keys.Destroy()

	// To exchange messages, also set Relay and Profiles.
	endpoint, err := core.Open(context.Background(), core.Config{
		Identity:  keys.Identity,
		VaultKey:  keys.Vault,
		StorePath: filepath.Join(identity.Dir(), "store.db"),
	})
	if err != nil {
		log.Panic(err)
	}
	defer endpoint.Close()
	fmt.Println(endpoint.ACEID() == keys.Identity.ACEID())
	// Output: true
}
