package secretscan

import "bytes"

const (
	// credentialReach is how many bytes a credential may take until it is recognised.
	credentialReach = 4096
	// lookBehind is how many bytes before a credential decide whether it starts a word.
	lookBehind = 32
)

// Finding says what kind of secret a text has, and where. It has no part of the secret.
// The zero value means that none was found.
type Finding struct {
	Kind string // for a person, as in "a GitHub token"
	Line int64  // starts at 1
}

// Search finds the first private key, token of a well-known provider or secret of ace in
// the bytes that are added to it. Its memory does not grow with their number, and the result
// does not depend on how they are divided. The zero value is ready for use.
type Search struct {
	window  []byte
	from    int   // the positions of window before it have been searched
	lines   int64 // line breaks before from
	started bool  // wide is known
	wide    bool  // the text is UTF-16
	found   Finding
}

// First returns the first secret in text.
func First(text []byte) Finding {
	var s Search
	s.Add(text)
	return s.Finish()
}

// Add searches the next bytes, and reports whether a secret has been found.
func (s *Search) Add(p []byte) (found bool) {
	if s.found.Kind != "" {
		return true
	}
	added := len(s.window)
	s.window = append(s.window, p...)
	if !s.started && len(s.window) >= 2 {
		s.started, s.wide, added = true, isUTF16(s.window), 0
	}
	if s.wide {
		s.window = append(s.window[:added], bytes.ReplaceAll(s.window[added:], []byte{0}, nil)...)
	}
	if len(s.window) > 2*credentialReach {
		s.advance(len(s.window) - credentialReach)
		s.window, s.from = append(s.window[:0], s.window[s.from-lookBehind:]...), lookBehind
	}
	return s.found.Kind != ""
}

// Finish returns the first secret, and clears the search's copy of the content.
func (s *Search) Finish() Finding {
	if s.found.Kind == "" {
		s.advance(len(s.window))
	}
	clear(s.window[:cap(s.window)])
	return s.found
}

// advance searches the positions of the window before to.
func (s *Search) advance(to int) {
	kind, at, _ := credentials().find(s.window, s.from, to)
	if kind != "" {
		s.found = Finding{kind, s.lines + int64(bytes.Count(s.window[s.from:at], []byte("\n"))) + 1}
	}
	s.lines += int64(bytes.Count(s.window[s.from:to], []byte("\n")))
	s.from = to
}

// isUTF16 reports whether text starts with the byte order mark of UTF-16. Some editors
// and shells save text in that encoding.
func isUTF16(text []byte) bool {
	return bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff"))
}
