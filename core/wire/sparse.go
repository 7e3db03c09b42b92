package wire

import "slices"

// Keep says what [ParseSparse] keeps of a value.
type Keep struct {
	// Depth is the deepest level whose objects keep members; the value itself
	// is at depth 0.
	Depth int
	// Members is how many members an object keeps at most: the first ones of
	// the text.
	Members int
	// Name is a member that is kept in addition to those.
	Name string
}

var keepNothing = Keep{Depth: -1}

// ParseSparse is [Parse] for text that should be a closed object without arrays.
// It accepts the same texts, but drops all array elements and anything wider or
// deeper than keep.
//
// It is for untrusted input. A full tree takes up to 45 times the memory of its
// text, and a sparse one only a small multiple. keep must cover every valid
// value, plus one extra member per object. A decoder then gives the same result
// for either tree, because the unknown member or wrong kind that causes the
// failure is kept.
func ParseSparse(data []byte, maxDepth int, keep Keep) (Value, error) {
	p, err := newParser(data, maxDepth)
	if err != nil {
		return Value{}, err
	}
	return p.finish(p.sparse(0, keep))
}

func (p *parser) sparse(depth int, keep Keep) Value {
	switch p.peek() {
	case '{':
		return p.sparseObject(depth, keep)
	case '[':
		p.skipElements(depth, keep)
		return Value{kind: Array}
	}
	return p.value(depth)
}

func (p *parser) skipElements(depth int, keep Keep) {
	if !p.enter(depth) {
		return
	}
	if p.peek() == ']' {
		p.at++
		return
	}
	for {
		p.sparse(depth+1, keep)
		if p.err != nil || !p.more(']') {
			return
		}
	}
}

// sparseObject remembers every key, so that it detects duplicates among dropped
// members.
func (p *parser) sparseObject(depth int, keep Keep) Value {
	v := Value{kind: Object}
	start := p.at
	if !p.enter(depth) {
		return v
	}
	if p.peek() == '}' {
		p.at++
		return v
	}
	var keys []string
	for {
		key, ok := p.memberName()
		if !ok {
			return v
		}
		if depth <= keep.Depth && (len(v.members) < keep.Members || key == keep.Name) {
			v.members = append(v.members, Member{key, p.sparse(depth+1, keep)})
		} else {
			p.sparse(depth+1, keepNothing)
		}
		keys = withRoom(p, keys)
		keys = append(keys, key)
		if p.err != nil || !p.more('}') {
			break
		}
	}
	p.checkDistinct(keys, start)
	if p.err == nil {
		p.sortMembers(v.members, start)
	}
	return v
}

func (p *parser) checkDistinct(keys []string, start int) {
	slices.Sort(keys)
	for i := 1; i < len(keys); i++ {
		if keys[i] == keys[i-1] {
			p.duplicate(keys[i], start)
			return
		}
	}
}
