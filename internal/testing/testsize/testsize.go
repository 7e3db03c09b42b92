// Package testsize chooses between the quick and the full round of a test that
// loops over many seeds, crash points or offsets.
//
// "go test ./..." runs the quick rounds. With ACE_TEST_FULL=1 in the environment
// it runs the full ones, as .ci/run does. ACE_TEST_FULL=nightly repeats some more often,
// and adds the tests that call [Nightly].
//
// Call Full and Pick inside a test, not in a package-level initializer: the go
// command's test cache only tracks variables that are read while tests run.
package testsize

import (
	"flag"
	"os"
	"testing"
)

// Full reports whether ACE_TEST_FULL asks for the full rounds. Any value other
// than "" and "0" does.
func Full() bool {
	value := os.Getenv("ACE_TEST_FULL")
	return value != "" && value != "0"
}

// Pick returns full in a full round and quick otherwise.
func Pick[T any](quick, full T) T {
	if Full() {
		return full
	}
	return quick
}

// Rounds is [Pick] for a loop that has a third size for ACE_TEST_FULL=nightly.
func Rounds[T any](quick, full, nightly T) T {
	if isNightly() {
		return nightly
	}
	return Pick(quick, full)
}

// Quick reports whether this is a quick round in which -run selects no tests.
func Quick() bool { return !Full() && !selected() }

// Nightly skips a test unless ACE_TEST_FULL=nightly is set or -run selects it.
func Nightly(t testing.TB) {
	t.Helper()
	if !selected() && !isNightly() {
		t.Skip("skipped a nightly test: set ACE_TEST_FULL=nightly or select it with -run")
	}
}

func isNightly() bool { return os.Getenv("ACE_TEST_FULL") == "nightly" }

// selected reports whether -run names the tests.
func selected() bool { return flag.Lookup("test.run").Value.String() != "" }

// Long skips a slow test if [Quick] reports true.
func Long(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skip("skipped a long test: set ACE_TEST_FULL=1 or select it with -run")
	}
}

// Concurrent is [Long] for a test in which goroutines overlap. The test also runs with
// -short, which selects the tests for the race detector.
func Concurrent(t testing.TB) {
	t.Helper()
	if !testing.Short() {
		Long(t)
	}
}

// Bench returns the size of a benchmark. With -short it returns smallest, which only
// shows that the benchmark still runs.
func Bench[T any](usual, smallest T) T {
	if testing.Short() {
		return smallest
	}
	return usual
}
