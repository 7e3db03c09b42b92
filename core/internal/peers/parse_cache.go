package peers

import (
	"bytes"
	"sync"
)

// parseCache caches parsed rows by name, and parses a row again when its bytes change.
// It is safe for concurrent use. Callers share the returned values and must not modify
// them.
type parseCache[T any] struct {
	mu   sync.Mutex
	rows map[string]parsedRow[T]
}

type parsedRow[T any] struct {
	raw []byte
	v   T
}

// read returns the parsed value of raw, from the cache if possible.
func (p *parseCache[T]) read(name string, raw []byte, parse func([]byte) (T, error)) (T, error) {
	p.mu.Lock()
	row, ok := p.rows[name]
	p.mu.Unlock()
	if ok && bytes.Equal(row.raw, raw) {
		return row.v, nil
	}
	v, err := parse(raw)
	if err != nil {
		return v, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rows == nil {
		p.rows = map[string]parsedRow[T]{}
	}
	for other := range p.rows {
		if len(p.rows) < CacheSize {
			break
		}
		delete(p.rows, other) // evict an arbitrary row
	}
	p.rows[name] = parsedRow[T]{raw, v}
	return v, nil
}
