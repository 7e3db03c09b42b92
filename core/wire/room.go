package wire

// manyElements is the length at which a list is grown to its final size. That
// needs a scan of the text, so the threshold is high to limit the scans that
// nested lists can cause.
const manyElements = 1 << 14

// withRoom returns the list with room for another element. A hostile text can
// be one list of millions of short values, and growing it step by step would
// take several times the memory of its elements.
func withRoom[E any](p *parser, list []E) []E {
	if len(list) < manyElements || len(list) < cap(list) {
		return list
	}
	grown := make([]E, len(list), len(list)+p.elementsLeft())
	copy(grown, list)
	return grown
}

// elementsLeft returns how many elements remain in the enclosing array or
// object. It is exact for valid JSON. Otherwise it is at most the number that
// would fit, at two bytes per element.
func (p *parser) elementsLeft() int {
	n, depth, quoted := 1, 0, false
	for i := p.at; i < len(p.text) && depth >= 0; i++ {
		switch c := p.text[i]; {
		case quoted && c == '\\':
			i++
		case quoted:
			quoted = c != '"'
		case c == '"':
			quoted = true
		case c == '[' || c == '{':
			depth++
		case c == ']' || c == '}':
			depth--
		case c == ',' && depth == 0:
			n++
		}
	}
	return min(n, (len(p.text)-p.at)/2+1)
}
