#!/usr/bin/env bash
# Runs BenchmarkRoom of this checkout and of the release b1182884 in turns.
# Compare cpu-ms/post, cpu-ms/join-at-50 and requests/idle-pull.
#
#   bench/rooms.sh [ROUNDS]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

git archive b1182884 | tar -x -C "$work"
go test -C "$work" -vet=off -c -o "$work/release.test" ./internal/feature/room
go test -vet=off -c -o "$work/checkout.test" ./internal/feature/room

for _ in $(seq "${1:-1}"); do
  for program in release checkout; do
    printf '%s\t' "$program"
    "$work/$program.test" -test.run '^$' -test.bench Room -test.benchtime 20x | grep -v '^\(goos\|goarch\|pkg\|cpu\|PASS\)'
  done
done
