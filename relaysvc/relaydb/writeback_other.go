//go:build !linux

package relaydb

import "os"

// writeRange does nothing, because only Linux can write a part of a file.
func writeRange(*os.File, int64, int64) error { return nil }
