package dial

import (
	"errors"
	"fmt"
	"net/netip"
	"syscall"
)

// explainLocalNetwork names the permission without which macOS reports "no route to host" for an
// address on the local network. It returns any other error unchanged.
func explainLocalNetwork(goos string, addr netip.Addr, err error) error {
	isLocal := addr.IsPrivate() || addr.IsLinkLocalUnicast()
	if goos != "darwin" || !isLocal || !errors.Is(err, syscall.EHOSTUNREACH) {
		return err
	}
	return fmt.Errorf("%w; if that machine is running, allow ace or the program that starts it "+
		"in System Settings > Privacy & Security > Local Network", err)
}
