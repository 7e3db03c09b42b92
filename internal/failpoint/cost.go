package failpoint

// leastCost is the lowest N of scrypt that a key file may name.
const leastCost = 1 << 14

var cheap bool

// CheapKeys has this process write key files at the least cost that is read,
// until end is called. It is for tests, before anything runs beside it;
// layers_test.go keeps it out of the product.
func CheapKeys() (end func()) {
	cheap = true
	return func() { cheap = false }
}
