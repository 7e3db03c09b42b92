// Package desktop shows notifications: through the freedesktop.org notification service
// on Linux, and through osascript on macOS.
package desktop

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"time"

	"github.com/godbus/dbus/v5"
)

// timeout limits the wait for a desktop that does not respond.
const timeout = 5 * time.Second

// Notify shows one line of plain text. It connects each time, because a service can start
// before the desktop and outlive it.
func Notify(ctx context.Context, text string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if runtime.GOOS == "darwin" {
		// The text is an argument of the script, so that it is never parsed as AppleScript.
		return exec.CommandContext(ctx, "osascript", "-e", "on run argv", "-e", `display notification (item 1 of argv) with title "ace"`, "-e", "end run", "--", text).Run()
	}
	bus, err := dbus.SessionBusPrivateNoAutoStartup(dbus.WithContext(ctx))
	if err != nil {
		return fmt.Errorf("this process has no D-Bus session: %w", err)
	}
	defer bus.Close()
	if err := bus.Auth(nil); err != nil {
		return err
	}
	if err := bus.Hello(); err != nil {
		return err
	}
	// The text is the summary, because a body may be parsed as markup.
	const noReplacedID, icon, body, defaultExpiry = uint32(0), "mail-unread", "", int32(-1)
	return bus.Object("org.freedesktop.Notifications", "/org/freedesktop/Notifications").CallWithContext(ctx, "org.freedesktop.Notifications.Notify", 0,
		"ace", noReplacedID, icon, text, body, []string{}, map[string]dbus.Variant{}, defaultExpiry).Err
}
