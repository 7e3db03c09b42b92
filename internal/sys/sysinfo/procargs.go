package sysinfo

import (
	"encoding/binary"
	"strings"
)

// parseProcArgs returns the arguments in a value of kern.procargs2 on macOS, or one empty word.
// That value has their number, the executable's path, padding, the arguments and the environment.
func parseProcArgs(data []byte) []string {
	const countSize = 4
	if len(data) < countSize {
		return []string{""}
	}
	count := int(binary.NativeEndian.Uint32(data))

	_, afterPath, _ := strings.Cut(string(data[countSize:]), "\x00")
	words := strings.Split(strings.TrimLeft(afterPath, "\x00"), "\x00")
	if count < 1 || count > len(words) {
		return []string{""}
	}
	return words[:count]
}
