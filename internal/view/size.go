package view

import "fmt"

// Size formats a number of bytes with a binary unit, such as "141 KiB".
func Size(bytes int64) string {
	const kib, mib = 1 << 10, 1 << 20
	switch {
	case bytes < kib:
		return Count(bytes, "byte")
	case bytes < mib:
		return fmt.Sprintf("%d KiB", (bytes+kib/2)/kib)
	case bytes%mib == 0:
		return fmt.Sprintf("%d MiB", bytes/mib)
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/mib)
}
