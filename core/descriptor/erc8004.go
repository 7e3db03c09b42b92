package descriptor

import (
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/wire"
)

// maxRegistrationDepth bounds the nesting of a registration file.
const maxRegistrationDepth = 32

// ClaimsACE reports whether an ERC-8004 registration file lists aceID among its
// services. That is the on-chain owner's half of an erc8004 claim
// (04#card-record). The caller must fetch the file from the agent's tokenURI on
// the chain. Text that is not a JSON object gives a plain error.
func ClaimsACE(registration []byte, aceID string) (bool, error) {
	file, err := wire.Parse(registration, maxRegistrationDepth)
	if err != nil {
		return false, fmt.Errorf("registration file: %w", err)
	}
	if file.Kind() != wire.Object {
		return false, errors.New("registration file: is not a JSON object")
	}
	services, _ := file.Get("services")
	for _, service := range services.Items() {
		if memberIs(service, "name", "ACE") && memberIs(service, "endpoint", aceID) {
			return true, nil
		}
	}
	return false, nil
}

func memberIs(v wire.Value, name, want string) bool {
	member, _ := v.Get(name)
	s, ok := member.AsString()
	return ok && s == want
}
