# The steps that use only the Go toolchain.

STATICCHECK=v0.8.2
FUZZ_SECONDS=${FUZZ_SECONDS:-1}
MODULES=(. bench/peers .ci/image .ci/crosscheck)

# record_failures COMMAND... runs tests and saves the first failures for the
# summary, because one goroutine dump can hide them in the log.
record_failures() {
  local log=$WORK/test.$BASHPID
  "$@" 2>&1 | tee "$log" && return
  grep -E -B 2 -A 5 -m 4 -e '--- FAIL|FAIL: .*txtar|^panic: |^fatal error: |^SIG[A-Z]+: |ThreadSanitizer|DATA RACE|unexpected goroutines' "$log" | cut -c 1-240 >>"$WORK/failures" || true
  return 1
}

check_format() {
  local files
  files=$(gofmt -l .)
  [ -z "$files" ] || fail "not formatted: $files"
}

check_modules() {
  local module
  for module in "${MODULES[@]}"; do go mod tidy -C "$module" -diff; done
  go mod verify
}

run_staticcheck() {
  GOBIN=$WORK/bin go install "honnef.co/go/tools/cmd/staticcheck@$STATICCHECK"
  lint "$WORK/bin/staticcheck"
}

# lint COMMAND... runs a linter on the code and tests of every module.
lint() {
  local module status=0
  for module in "${MODULES[@]}"; do
    (cd "$module" && "$@" ./...) || status=1
    (cd "$module" && lint_tagged "$@") || status=1
  done
  return $status
}

# lint_tagged COMMAND... lints the files that build constraints exclude on
# linux/amd64: the portable fallbacks and the failpoints. It names the files that
# each such package has on darwin/arm64, because Go ignores the constraints of named
# files. Running the linter with GOOS=darwin would analyse all dependencies again.
lint_tagged() {
  local packages dir excluded files file status=0
  packages=$(GOOS=linux GOARCH=amd64 go list -f '{{with .IgnoredGoFiles}}{{$.Dir}}:{{join . " "}}{{end}}' ./...) || return
  [ -n "$packages" ] || return 0
  while IFS=: read -r dir excluded; do
    if [[ $dir == */internal/sys/fsinfo || $dir == */internal/sys/tcpinfo || $dir == */internal/sys/sysinfo ]]; then # need macOS's own types, and have few dependencies
      GOOS=darwin GOARCH=arm64 "$@" "$dir" || status=1
      continue
    fi
    if [[ $dir == */internal/sys/suspend ]]; then # likewise, and has a file for all other systems
      GOOS=darwin GOARCH=arm64 "$@" "$dir" || status=1
      (cd "$dir" && "$@" suspend.go stopped_other.go) || status=1
      continue
    fi
    files=$(GOOS=darwin GOARCH=arm64 go list -tags failpoint -f '{{join .GoFiles " "}} {{join .TestGoFiles " "}}' "$dir") || return
    for file in $excluded; do
      [[ " $files " == *" $file "* ]] || fail "$dir/$file is never linted: extend lint_tagged in .ci/go.sh"
    done
    # shellcheck disable=SC2086 # one argument per file
    (cd "$dir" && "$@" $files) || status=1
  done <<<"$packages"
  return $status
}

cross_build() { GOOS=${1%/*} GOARCH=${1#*/} go build -o "$WORK/cross/ace" ./cmd/ace; }

# full_round ARGUMENT... is go test with the full sizes; see internal/testing/testsize.
full_round() { ACE_TEST_FULL=1 record_failures go test -vet=off -timeout 15m "$@"; }

# with_long_tmpdir COMMAND... runs a command with a TMPDIR of 49 bytes, as on macOS, where
# that leaves little room for the path of a socket. It keeps a TMPDIR that is already long.
with_long_tmpdir() {
  local parent=${TMPDIR:-/tmp} dir status=0
  if [ ${#parent} -gt 38 ]; then
    "$@"
    return
  fi

  dir=${parent%/}/ace
  while [ ${#dir} -lt 42 ]; do dir+=-; done
  dir=$(mktemp -d "$dir.XXXXXX")
  chmod 1777 "$dir" # some tests run programs as another user

  TMPDIR=$dir GOTMPDIR=$dir "$@" || status=$?
  rm -rf "$dir"
  return $status
}

# all_full_rounds [TEST...] is the README's go test ./... with the full sizes, except for the
# named tests. The simulated worlds have their own step. The crash tests take longest, so
# they start first.
all_full_rounds() {
  local omitted=(TestSim "$@") IFS='|'
  with_long_tmpdir full_round -skip "^(${omitted[*]})\$" ./internal/testing/crash ./...
}

# full_rounds_before_race omits the tests that the race group would only repeat.
full_rounds_before_race() {
  local repeated=()
  if have "$(go env CC)"; then mapfile -t repeated < <(same_under_race); fi
  printf '%d tests run only under the race detector\n' ${#repeated[@]}
  all_full_rounds "${repeated[@]}"
}

# same_under_race lists the tests of RACE_PACKAGES that depend neither on the round nor on
# -short. It lists no test of a package whose helpers depend on them, and no name that such
# a test or another package also uses.
same_under_race() {
  local files
  mapfile -t files < <(go list -f '{{range .TestGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{range .XTestGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}' ./... | grep .)
  RACED=$(go list -f '{{.Dir}}' "${RACE_PACKAGES[@]}") awk '
    BEGIN { split(ENVIRON["RACED"], list, "\n"); for (i in list) raced[list[i]] = 1 }
    FNR == 1 { dir = FILENAME; sub(/\/[^\/]*$/, "", dir); name = "" }
    /^(func|var) / { name = $2; sub(/\(.*/, "", name) }
    /^func Test.*testing\.T\)/ { names[++n] = name; dirs[n] = dir }
    /testsize\.(Full|Long|Nightly|Pick|Quick|Rounds)[[(]|testing\.Short\(|^\/\/go:build.*race/ {
      if (name ~ /^(Test|Benchmark|Fuzz)/) needed[name] = 1; else delete raced[dir]
    }
    END {
      for (i = 1; i <= n; i++) if (!(dirs[i] in raced)) needed[names[i]] = 1
      for (i = 1; i <= n; i++) if (!(names[i] in needed)) print names[i]
    }' "${files[@]}"
}

# Some packages are compiled without the race detector, to save time:
# - SQLite uses no Go memory, and instrumenting it makes it five times slower. The
#   detector still finds a shared connection through its state in modernc.org/libc.
# - The C memory allocator is guarded by a single lock.
# - The cryptography and the encodings loop over bytes that their callers own.
# Pointer checks are off in modernc.org/libc.
RACE_FLAGS=(
  -race
  -gcflags={modernc.org/sqlite/lib,modernc.org/memory}='-dwarf=false -race=false'
  -gcflags={golang.org/x/crypto/scrypt,github.com/cloudflare/circl/...}='-dwarf=false -race=false'
  -gcflags={encoding/base64,unicode/utf8,./core/wire}='-dwarf=false -race=false'
  -gcflags=modernc.org/libc='-dwarf=false -d=checkptr=0'
)

# RACE_PACKAGES own the queues, workers and streams. The simulation runs them together.
RACE_PACKAGES=(./core ./core/{delivery,internal/...,relayclient,sqlconn} ./relaysvc ./relaysvc/relaydb ./internal/app ./internal/app/{custodian,files,meshhost,news,peers,receiver,rekey,send} ./internal/{feature/handler,mesh,testing/bubble,testing/sim})

# concurrent_packages lists the packages whose code or tests start a goroutine or import
# sync. It omits the crash tests, which run a binary built without the detector, and the
# sequential compatibility tests.
concurrent_packages() {
  local package dir
  go list -f '{{.ImportPath}} {{.Dir}}' ./... | while read -r package dir; do
    case $package in
      */internal/testing/crash | */internal/testing/compat) continue ;;
    esac
    if grep -qE '"sync("|/)|^[[:space:]]*go [a-z(]' "$dir"/*.go; then echo "$package"; fi
  done
}

need_c_compiler() {
  have "$(go env CC)" || apt_install gcc libc6-dev || skip 'the race detector needs a C compiler'
}

# race_compile fills the build cache, so that the compiler does not compete with
# the tests later.
race_compile() {
  need_c_compiler
  CGO_ENABLED=1 go list -test -export "${RACE_FLAGS[@]}" "${RACE_PACKAGES[@]}" >/dev/null
}

# race_tests ARGUMENT... uses -short to omit tests without concurrency. The flag -run includes
# the long ones. GORACE removes the detector's one-second pause at the exit of each process that
# a test starts.
race_tests() {
  need_c_compiler
  CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 with_long_tmpdir record_failures go test "${RACE_FLAGS[@]}" -p 2 -short -shuffle=on -vet=off -timeout 15m "$@"
}

# race_all FLAG... runs the tests of all concurrent packages, the commands included.
race_all() {
  local packages
  packages=$(concurrent_packages)
  # shellcheck disable=SC2086 # one argument per package
  race_tests "$@" $packages
}

# fuzz_all runs every fuzz target for FUZZ_SECONDS.
fuzz_all() {
  local folders folder names name
  folders=$(grep -rl --include='*_test.go' '^func Fuzz' . | xargs -n 1 dirname | sort -u)
  [ -n "$folders" ] || fail 'no fuzz target found'
  for folder in $folders; do
    fuzz_build "$folder"
    names=$(cd "$folder" && "$WORK/fuzz.test" -test.list '^Fuzz')
    for name in $names; do fuzz_one "$folder" "$name"; done
  done
}

# fuzz_build FOLDER links one test binary for all targets of a package. For
# one-second runs it instruments only this module, because compiling the
# dependencies again would take longer than the fuzzing.
fuzz_build() {
  local instrument=-fuzz=.
  [ "$FUZZ_SECONDS" -gt 1 ] || instrument="-gcflags=$(go list -m)/...=-dwarf=false -d=libfuzzer"
  go test -c -vet=off -ldflags='-s -w' "$instrument" -o "$WORK/fuzz.test" "$1"
}

# fuzz_one FOLDER TARGET fuzzes one target. Go's fuzzer sometimes reports its own
# deadline as a failure. Only that failure is retried.
fuzz_one() {
  local log=$WORK/fuzz.log
  printf '%s %s: %d s\n' "$1" "$2" "$FUZZ_SECONDS"
  if fuzz_target "$@" >"$log" 2>&1; then return; fi
  grep -q 'context deadline exceeded' "$log" && ! grep -q 'Failing input written' "$log" || fail "$2 in $1" "$log"
  fuzz_target "$@" >"$log" 2>&1 || fail "$2 in $1" "$log"
}

# fuzz_target FOLDER TARGET uses the same working folder and corpus as go test.
fuzz_target() (
  cd "$1" && "$WORK/fuzz.test" -test.fuzzcachedir "$(go env GOCACHE)/fuzz/$(go list -find)" \
    -test.run '^$' -test.fuzz "^$2\$" -test.fuzztime "${FUZZ_SECONDS}s" -test.fuzzminimizetime 1x -test.parallel $((FUZZ_SECONDS > 1 ? 2 : 1))
)

# run_demo runs the first command of README.md.
run_demo() {
  XDG_CONFIG_HOME=$WORK/demo XDG_DATA_HOME=$WORK/demo \
    go run ./cmd/ace demo | tee "$WORK/demo.out"
  grep -qi 'receipt' "$WORK/demo.out" || fail 'the demo printed no receipt'
}

tree_state() { git status --porcelain 2>/dev/null || true; }

# same_tree STATE fails if the run changed a working tree that was clean.
same_tree() {
  [ -z "$1" ] || skip 'the tree had uncommitted changes before the run'
  local now
  now=$(tree_state)
  [ -z "$now" ] || fail "the run changed the tree: $now"
}

# spec_tests runs the tests that compare the repository with the specification. go test
# runs them too, but does not show that it skips them.
spec_tests() {
  [ -d "$SHARED/spec" ] || skip "no specification in $SHARED: set ACE_SHARED"
  ACE_SHARED=$(cd "$SHARED" && pwd) record_failures go test -vet=off -run '^Test(SlugList|SentencesAreThoseOfTheChapters|Chapter)$' . ./relaysvc
}
