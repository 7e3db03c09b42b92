package kel

// forkPoint returns the first seq at which two logs differ, or the length of the
// shorter one if it is a prefix. It compares canonical bytes and ignores
// signatures, so signing an event again does not fork the log.
func forkPoint(a, b []Event) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i].Hash != b[i].Hash {
			return i
		}
	}
	return n
}

// supersedes is 01#verifier-rules rule 6 for two logs that differ at the given
// seq: a rot replaces pinned events if none of them is a rot. Only the holder of
// the committed next root can sign it, which verifying the candidate has
// checked.
func supersedes(candidate, pinned []Event, at int) bool {
	if candidate[at].Type != Rotation {
		return false
	}
	for _, e := range pinned[at:] {
		if e.Type == Rotation {
			return false
		}
	}
	return true
}
