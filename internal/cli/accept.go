package cli

import (
	"maps"
	"slices"

	"github.com/ace-toolkit/ace/core/wire"
)

// acceptRule accepts contact requests for a profile by themselves, where they are
// for the profile with this digest (08#digests).
type acceptRule struct {
	Digest string `toml:"digest"`
}

// checkAccept refuses rules that no contact request can match, whatever profiles an
// identity has.
func (c *config) checkAccept(path string) error {
	for _, id := range slices.Sorted(maps.Keys(c.Accept)) {
		digest := c.Accept[id].Digest
		switch {
		case !wire.IsNamespacedID(id):
			return hintf(usagef("%s: accept: %q is no profile ID", path, id), "%s", profileMeant(id))
		case digest == "":
			return hintf(usagef("%s: accept.%q has no digest", path, id), "%s", listsDigests)
		case !wire.IsHexDigest(digest):
			return hintf(usagef("%s: accept.%q: digest %.80q is not 64 lower-case hex digits", path, id, digest), "%s", listsDigests)
		}
	}
	return nil
}

const listsDigests = "ace profile list shows the IDs of profiles and their digests"

// profileMeant is the hint for what was written in place of a profile ID.
func profileMeant(word string) string {
	if m, ok := official().profile(word); ok {
		return "did you mean \"" + m.ID + "\"?"
	}
	return listsDigests
}
