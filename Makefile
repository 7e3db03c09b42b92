# Shortcuts for development. .ci/run runs every check that a change must pass.

export CGO_ENABLED ?= 0

.PHONY: all build dist test test-full race lint fuzz gen cover bench bench-relay bench-pipeline bench-files crash soak soak-node sim journeys interop

all: build lint test

build:
	go build -o ace ./cmd/ace

# Builds the release archives. TARGETS selects the platforms; see .ci/dist.
dist:
	.ci/dist

# Runs the quick tests, with a short round of each exhaustive loop.
test:
	go test ./...

# Runs the tests with the full rounds, the sizes that .ci/run uses.
test-full:
	ACE_TEST_FULL=1 go test -timeout 30m ./...

race:
	.ci/run race-all

lint:
	.ci/run static

# Runs each fuzz target for one second. Use FUZZ_SECONDS=60 for a longer run.
fuzz:
	.ci/run fuzz

# Generates man/ and completions/ from the command definitions.
gen:
	go run ./cmd/ace gen

cover:
	go test -coverpkg=./... -coverprofile=cover.out ./...
	go tool cover -func=cover.out | tail -n 1

bench:
	go test -run '^$$' -bench . -benchmem -count 7 ./bench/...

# Compares the relay with PostgreSQL, Redis and NATS, where they are installed.
# For a short run: make bench-relay ROUNDS=1 SECONDS=1 QUEUED=10000.
ROUNDS ?= 7
SECONDS ?= 3
QUEUED ?= 1000000
bench-relay:
	go run -C bench/peers . -rounds $(ROUNDS) -seconds $(SECONDS) -queued $(QUEUED) $(BENCH_FLAGS)

# Measures sending and receiving through the commands. BASELINE is the path of an
# earlier ace binary to compare with.
bench-pipeline: build
	go run ./bench/pipeline -ace ./ace -baseline "$(BASELINE)" $(BENCH_FLAGS)

# Measures file transfers. It needs 5 GB in TMPDIR.
bench-files: build
	go run ./bench/files -ace ./ace -baseline "$(BASELINE)" $(BENCH_FLAGS)

# Kills commands at every failpoint, then kills and restarts the relay under load.
# Use KILLS=10000 for a long run, and SEED=n to repeat the plan of an earlier run.
KILLS ?= 60
SEED ?= 0
crash:
	ACE_TEST_FULL=1 go test ./internal/testing/crash -count=1 -run 'Killed$$' -everywhere -timeout 0
	go test ./internal/testing/crash -count=1 -run 'TestCrash$$' -kills $(KILLS) -seed $(SEED) -timeout 0 -v

# Restarts and kills two listeners and their relay while keys are replaced. A failed
# soak keeps its folder for inspection.
MINUTES ?= 1
soak:
	go test ./internal/testing/crash -count=1 -run 'TestSoak$$' -minutes $(MINUTES) -seed $(SEED) -timeout 0 -v

# Like soak, with handlers that fail, hang and flood their output, and a relay that
# drops, duplicates, delays and refuses requests.
soak-node:
	go test ./internal/testing/crash -count=1 -run 'TestNodeSoak$$' -minutes $(MINUTES) -seed $(SEED) -timeout 0 -v

# Simulates endpoints and relays on all cores and reports progress every minute.
# Use SEEDS=100000 for a long run, and SEED=n SEEDS=1 to replay one seed.
SEEDS ?= 2000
sim:
	go test ./internal/testing/sim -count=1 -run 'TestSim$$' -seeds $(SEEDS) -seed $(SEED) -timeout 0 -v

# Runs generated histories of a team through the commands, tools and pages.
journeys: SEEDS = 300
journeys:
	go test ./internal/testing/journey -count=1 -run 'TestJourneys$$' -seeds $(SEEDS) -seed $(SEED) -timeout 0 -v

# Tests ace against the JavaScript implementation that comes with the specification.
interop:
	.ci/run interop conformance
