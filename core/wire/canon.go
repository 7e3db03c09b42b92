package wire

import (
	"math"
	"slices"
	"strconv"
)

// Canonical returns canonicalStateBytes(v), the one serialization used for
// hashing, signing and size limits (02#canonical-json).
func (v Value) Canonical() []byte { return v.AppendCanonical(nil) }

// AppendCanonical appends the canonical JSON of v to dst (02#canonical-json).
// Members are in code point order, which is the byte order of their UTF-8.
func (v Value) AppendCanonical(dst []byte) []byte {
	switch v.kind {
	case Bool:
		return strconv.AppendBool(dst, v.truth)
	case Number:
		return appendNumber(dst, v.num)
	case String:
		return appendString(dst, v.str)
	case Array:
		return appendArray(dst, v.items)
	case Object:
		return appendObject(dst, v.members)
	}
	return append(dst, "null"...)
}

func appendArray(dst []byte, items []Value) []byte {
	dst = append(dst, '[')
	for i, item := range items {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = item.AppendCanonical(dst)
	}
	return append(dst, ']')
}

func appendObject(dst []byte, members []Member) []byte {
	dst = append(dst, '{')
	for i, m := range members {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendString(dst, m.Key)
		dst = append(dst, ':')
		dst = m.Value.AppendCanonical(dst)
	}
	return append(dst, '}')
}

// appendNumber writes ECMAScript's Number::toString of f, as RFC 8785 § 3.2.2.3
// asks: the shortest digits that read back as f, in positional notation for
// exponents from -7 to 20.
func appendNumber(dst []byte, f float64) []byte {
	abs := math.Abs(f)
	if abs == 0 {
		return append(dst, '0')
	}
	if abs >= 1e-6 && abs < 1e21 {
		return strconv.AppendFloat(dst, f, 'f', -1, 64)
	}
	dst = strconv.AppendFloat(dst, f, 'e', -1, 64)
	// Go writes at least two digits of the exponent, ECMAScript the fewest.
	if n := len(dst); n >= 4 && dst[n-2] == '0' && (dst[n-3] == '-' || dst[n-3] == '+') {
		dst[n-2] = dst[n-1]
		dst = dst[:n-1]
	}
	return dst
}

const lowerHex = "0123456789abcdef"

func appendString(dst []byte, s string) []byte {
	if len(s) > 1<<16 { // leave room for what follows, so that s is not copied again
		dst = slices.Grow(dst, len(s)+len(s)/64)
	}
	dst = append(dst, '"')
	for {
		n := plainPrefix(s)
		dst = append(dst, s[:n]...)
		if n == len(s) {
			return append(dst, '"')
		}
		dst, s = appendEscape(dst, s[n]), s[n+1:]
	}
}

func appendEscape(dst []byte, c byte) []byte {
	switch c {
	case '"', '\\':
		return append(dst, '\\', c)
	case '\b':
		return append(dst, '\\', 'b')
	case '\t':
		return append(dst, '\\', 't')
	case '\n':
		return append(dst, '\\', 'n')
	case '\f':
		return append(dst, '\\', 'f')
	case '\r':
		return append(dst, '\\', 'r')
	}
	return append(dst, '\\', 'u', '0', '0', lowerHex[c>>4], lowerHex[c&15])
}
