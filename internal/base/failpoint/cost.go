package failpoint

// The lowest parameters of scrypt that a key file may name.
const leastN, leastR = 1 << 14, 1

var (
	cheap     bool
	copyStore func(path string)
)

// CheapKeys makes this process write key files with the lowest accepted scrypt
// cost, until end is called. Call it before starting concurrent work. It is only
// for tests, which layers_test.go enforces.
func CheapKeys() (end func()) {
	cheap = true
	return func() { cheap = false }
}

// Cost returns the N and r of scrypt for new key files.
func Cost(n, r int) (int, int) {
	if cheap {
		return leastN, leastR
	}
	return n, r
}

// CopyStores makes [NewStore] call place. Like [CheapKeys], it is only for tests.
func CopyStores(place func(path string)) { copyStore = place }

// NewStore is called before an endpoint creates its store at path, if there is none.
func NewStore(path string) {
	if copyStore != nil {
		copyStore(path)
	}
}
