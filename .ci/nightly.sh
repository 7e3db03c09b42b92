# The steps that the default run leaves out, because they take long or need a service.

GOVULNCHECK=golang.org/x/vuln/cmd/govulncheck@v1.10.0
ACTIONLINT=github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

# check_vulnerabilities downloads the Go vulnerability database.
check_vulnerabilities() { go run "$GOVULNCHECK" ./...; }

check_workflows() { go run "$ACTIONLINT" .github/workflows/*.yml; }

# nightly_sim starts at another seed each day.
nightly_sim() { make sim SEEDS=10000 SEED=$(($(date +%s) / 86400 * 10000)); }

# nightly_journeys starts at another seed each day.
nightly_journeys() { make journeys SEEDS=200 SEED=$(($(date +%s) / 86400 * 200)); }

nightly_calendars() { record_failures go test -vet=off -timeout 0 ./internal/testing/calendar -run TestCalendars -seeds 40; }

mixed_rooms() {
  local release
  for release in d338760 b1182884; do # the last with only the first room profile, and the first with both
    unset ACE_TEST_ROOM_RELEASE
    build_release "$release" ACE_TEST_ROOM_RELEASE
    record_failures go test -vet=off -count=1 -run TestARoomWithTheRelease ./internal/cli/roomcmd || return
  done
}

nightly_fuzz() { FUZZ_SECONDS=60 fuzz_all; }

nightly_full() { ACE_TEST_FULL=nightly record_failures go test -vet=off -timeout 1h ./...; }

nightly_race() { race_all -run . -timeout 1h; }
