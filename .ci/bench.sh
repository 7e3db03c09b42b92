# The steps that run each benchmark once, at its smallest size. They check that it still
# works, and ignore its figures. The program is its own baseline.

# smallest_go_benchmarks includes those of the PostgreSQL store.
smallest_go_benchmarks() {
  local folders log=$WORK/bench.log once=(go test -vet=off -short -run '^$' -bench . -benchtime 1x)
  need_postgres
  [ -x "$ACE" ] || go build -o "$ACE" ./cmd/ace
  export ACE_BENCH_PROGRAM=$ACE ACE_TEST_POSTGRES=1
  mapfile -t folders < <(grep -rl --include='*_test.go' '^func Benchmark' . | xargs -n 1 dirname | sort -u | grep -vx ./bench)
  { "${once[@]}" "${folders[@]}" && "${once[@]}" ./bench -baseline "$ACE"; } >"$log" 2>&1 || {
    grep -A 5 -e '--- FAIL' -e '^panic: ' "$log" || true
    fail 'a benchmark failed' "$log"
  }
  ! grep -E '^Benchmark.*\s[+-]?(Inf|NaN) ' "$log" || fail 'a side of a benchmark has not run'
  printf '%d benchmarks\n' "$(grep -c '^Benchmark' "$log")"
}

# smallest_bench_programs omits the comparisons with other programs. The text of bench/files
# must arrive during a transfer, so that row needs a larger file. bench/peers needs a disk.
smallest_bench_programs() {
  [ -x "$ACE" ] || go build -o "$ACE" ./cmd/ace
  go run ./bench/pipeline -ace "$ACE" -baseline "$ACE" -rounds 1 -queued 1 -batch 1 -singles 1
  go run ./bench/files -ace "$ACE" -baseline "$ACE" -rounds 1 -size 1 -large 1 -rows wire,speed,delay,memory
  go run ./bench/files -ace "$ACE" -rounds 1 -size 128 -rows text
  go run -C bench/peers . -ace "$ACE" -dir /var/tmp -rounds 1 -seconds 1 -warmup 0 -clients 1 -systems relay,relay-batch -rows sends,streams -streams 400
}
