package relayapi

import (
	"crypto/sha256"
	"strings"

	"github.com/ace-toolkit/ace/core/suite"
)

// Fingerprint identifies the TLS key of a relay that has no certificate from an
// authority. It is the hex SHA-256 of the key's DER SubjectPublicKeyInfo.
func Fingerprint(subjectPublicKeyInfo []byte) string { return suite.Hex256(subjectPublicKeyInfo) }

// IsFingerprint reports whether s has the form of a [Fingerprint].
func IsFingerprint(s string) bool {
	return len(s) == 2*sha256.Size && strings.Trim(s, "0123456789abcdef") == ""
}
