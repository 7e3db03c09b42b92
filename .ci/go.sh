# The steps that need nothing but Go.

STATICCHECK=v0.8.2
FUZZ_SECONDS=${FUZZ_SECONDS:-1}
CRASH_KILLS=60 # of a round
SIM_FIRST=1000 # the first of the simulated worlds, behind those of the tests
SIM_SEEDS=1840 # 2,000 with those
FUZZ_TOTAL=120 # seconds for all targets together, building apart

# go_test is go test, and keeps what failed for the end of the run: one dump of
# goroutines buries all else in a log.
go_test() {
  local log=$WORK/test.$BASHPID
  go test "$@" 2>&1 | tee "$log" && return
  grep -E -B 2 -A 5 -m 4 -e '--- FAIL|FAIL: .*txtar|^panic: |DATA RACE|unexpected goroutines' "$log" | cut -c 1-240 >>"$WORK/complaints" || true
  return 1
}

check_format() {
  local files
  files=$(gofmt -l .)
  [ -z "$files" ] || fail "not formatted: $files"
}

check_modules() {
  go mod tidy -diff
  go mod verify
}

# cross_build builds for another machine, where nothing runs it here, without
# optimising: that shows as well that it builds, in two thirds of the time.
cross_build() {
  local flags=()
  [ "$1" = "$(go env GOHOSTOS)/$(go env GOHOSTARCH)" ] || flags=('-gcflags=all=-N -l')
  GOOS=${1%/*} GOARCH=${1#*/} go build "${flags[@]}" -o "$WORK/cross/ace" ./cmd/ace
}

# race_packages are those that start a goroutine or guard something, or whose tests
# do, but for those that only start the program, which is built without the
# detector, and the simulation, in which one thing happens at a time.
race_packages() {
  local package dir
  go list -f '{{.ImportPath}} {{.Dir}}' ./... | while read -r package dir; do
    case $package in */internal/crash | */internal/sim) continue ;; esac
    if grep -qE '"sync("|/)|^[[:space:]]*go [a-z(]' "$dir"/*.go; then echo "$package"; fi
  done
}

# race_tests also leaves out vet, which the run without the detector has had.
# Programs that tests start are not to wait a second each at their end, as the
# detector has them do.
# It leaves SQLite's own code as it is: the detector follows memory of Go alone, of
# which that has none, and made it five times slower. A connection that two
# goroutines use at a time is found all the same, by what modernc.org/libc keeps
# for each. Nor does it follow scrypt and circl, whose work is one goroutine's own
# and nothing but reading and writing memory, and the allocator of C memory, which
# stands behind one lock; and the pointers of libc are not checked.
race_tests() {
  command -v "$(go env CC)" >/dev/null || skip "no C compiler, which the race detector needs"
  local packages
  packages=$(race_packages)
  local unfollowed=() name
  for name in modernc.org/sqlite/lib modernc.org/memory golang.org/x/crypto/scrypt 'github.com/cloudflare/circl/...'; do
    unfollowed+=("-gcflags=$name=-race=false")
  done
  # shellcheck disable=SC2086 # one argument each
  GORACE=atexit_sleep_ms=0 CGO_ENABLED=1 go_test -race "${unfollowed[@]}" -gcflags=modernc.org/libc=-d=checkptr=0 -p 3 -short -shuffle=on -vet=off -timeout 15m $packages
}

# crash_round is a short round of the crash harness; make crash KILLS=10000 is
# the long one.
crash_round() {
  go vet -tags failpoint ./internal/failpoint # no other package has files for the tag
  go_test ./internal/crash -count=1 -run 'TestCrash$' -kills "$CRASH_KILLS" -timeout 5m -v
}

# soak_minute is a short soak of each kind, and the stream of a listener cut at
# every offset; make soak MINUTES=10 and make soak-node MINUTES=10 are longer ones.
soak_minute() {
  go_test ./internal/crash -count=1 -run 'TestSoak$|TestNodeSoak$|TestListenCut$' -minutes 1 -stride 50 -timeout 15m -v
}

# play_worlds is a short round of the simulation; make sim SEEDS=100000 is a long one.
play_worlds() {
  go_test ./internal/sim -count=1 -run 'TestSim$' -seed "$SIM_FIRST" -seeds "$SIM_SEEDS" -timeout 60m
}

# fuzz_all runs every fuzz target for a short while.
fuzz_all() {
  local folder targets=() each package names name
  for folder in $(grep -rl --include='*_test.go' '^func Fuzz' . | xargs -n 1 dirname | sort -u); do
    package=$(go list "$folder")
    fuzz_build "$package"
    names=$(fuzz_binary "$package" -test.list '^Fuzz')
    for name in $names; do targets+=("$package $name"); done
  done
  [ ${#targets[@]} -gt 0 ] || fail 'no fuzz target found'
  each=$((FUZZ_TOTAL / ${#targets[@]}))
  [ $each -le "$FUZZ_SECONDS" ] || each=$FUZZ_SECONDS
  [ $each -ge 1 ] || each=1
  for name in "${targets[@]}"; do
    # shellcheck disable=SC2086 # a package and a target
    fuzz_one $name "$each"
  done
}

# fuzz_build builds the test program of a package once for all its targets: go
# test would link it again for each.
fuzz_build() { go test -c -fuzz . -o "$WORK/fuzz/$1.test" "$1"; }

# fuzz_binary runs it as go test would, in the folder of the package.
fuzz_binary() {
  local package=$1
  shift
  (cd "$(go list -f '{{.Dir}}' "$package")" && exec "$WORK/fuzz/$package.test" -test.fuzzcachedir "$(go env GOCACHE)/fuzz/$package" "$@") </dev/null
}

fuzz_one() {
  local log=$WORK/fuzz.log
  printf '%s %s: %d s\n' "$1" "$2" "$3"
  if fuzz_target "$@" >"$log" 2>&1; then return; fi
  # Go's fuzzer now and then reports its own deadline as a failure: only that is
  # tried again.
  grep -q 'context deadline exceeded' "$log" && ! grep -q 'Failing input written' "$log" || fail "$2 in $1" "$log"
  fuzz_target "$@" >"$log" 2>&1 || fail "$2 in $1" "$log"
}

fuzz_target() {
  fuzz_binary "$1" -test.run '^$' -test.fuzz "^$2\$" -test.fuzztime "$3s" -test.fuzzminimizetime 1x -test.parallel 2
}

# run_demo is the first command of README.md.
run_demo() {
  XDG_CONFIG_HOME=$WORK/demo XDG_DATA_HOME=$WORK/demo \
    go run ./cmd/ace demo | tee "$WORK/demo.out"
  grep -qi 'receipt' "$WORK/demo.out" || fail 'the demo printed no receipt'
}

tree_state() { git status --porcelain 2>/dev/null || true; }

same_tree() {
  [ -z "$1" ] || skip 'the tree had changes before'
  local now
  now=$(tree_state)
  [ -z "$now" ] || fail "the run changed the tree: $now"
}
