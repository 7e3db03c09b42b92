package wire

import (
	"encoding/binary"
	"strings"
)

// isPlain reports whether a byte of a string stands for itself.
func isPlain(c byte) bool { return c >= 0x20 && c != '"' && c != '\\' }

// Masks for checking eight bytes at a time.
const ones, highs = 0x0101010101010101, 0x8080808080808080

// plainBlock is the number of bytes of a long string that are checked at a time.
const plainBlock = 1024

// plainPrefix returns how many of the first bytes of s are plain. Most of a large packet is
// one string, so it skips whole blocks once the string has proved to be long.
func plainPrefix(s string) int {
	n := plainWords(s[:min(len(s), plainBlock)])
	if n < plainBlock {
		return n
	}
	for n+plainBlock <= len(s) && isPlainBlock(s[n:n+plainBlock]) {
		n += plainBlock
	}
	return n + plainWords(s[n:])
}

// isPlainBlock reports whether all of s is plain. Its length is plainBlock.
func isPlainBlock(s string) bool {
	var control uint64
	for rest := s; len(rest) >= 32; rest = rest[32:] {
		a, b, c, d := word(rest), word(rest[8:]), word(rest[16:]), word(rest[24:])
		control |= (a-0x20*ones)&^a | (b-0x20*ones)&^b | (c-0x20*ones)&^c | (d-0x20*ones)&^d
	}
	return control&highs == 0 && strings.IndexByte(s, '"') < 0 && strings.IndexByte(s, '\\') < 0
}

func word(s string) uint64 { return binary.LittleEndian.Uint64([]byte(s[:8])) }

// plainWords is plainPrefix, eight bytes at a time.
func plainWords(s string) int {
	n := 0
	for ; n+8 <= len(s); n += 8 {
		w := word(s[n:])
		// Subtracting sets the high bit of an ASCII byte only if some byte is too small.
		if ((w-0x20*ones)|((w^'"'*ones)-ones)|((w^'\\'*ones)-ones))&^w&highs != 0 {
			break
		}
	}
	for n < len(s) && isPlain(s[n]) {
		n++
	}
	return n
}
