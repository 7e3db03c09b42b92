package testsize

import (
	"flag"
	"runtime"
	"strconv"
)

// MinParallel lets at least n parallel tests run at once, even on fewer cores. It
// suits packages whose tests mostly wait for timers, disks or processes. Call it at
// the start of TestMain. An explicit -parallel flag overrides it.
func MinParallel(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
}
