# Runs steps. Each step has its own shell, is timed, and counts as passed, failed or
# skipped. A failed step does not stop the later ones.

SKIP_STATUS=75
touch "$WORK"/{passed,failed,skipped} # one line per step
touch "$WORK/failures"                # output of failed tests

# step NAME COMMAND... runs one step. When the step exits, it kills the processes
# that it registered with "child". Steps run side by side and keep two cores busy, so a
# step's CPU time tells what it adds to the whole run.
step() {
  local name=$1 status reason=$WORK/skip.$BASHPID clock=$WORK/time.$BASHPID TIMEFORMAT='%0R %0U %0S'
  local real user system took
  shift
  printf '\n=== %s\n' "$name"
  rm -f "$reason"
  # Bash ignores -e inside a command whose status is tested, so read $? instead.
  set +e
  # The subshell keeps background jobs that end meanwhile out of the CPU time.
  (time in_own_shell "$@" 2>&3 3>&-) 3>&2 2>"$clock"
  status=$?
  set -e
  read -r real user system <"$clock"
  took="$real s, $((user + system)) s of CPU"
  case $status in
    0) echo "$name" >>"$WORK/passed"; printf -- '--- passed: %s (%s)\n' "$name" "$took" ;;
    "$SKIP_STATUS")
      name+=": $(cat "$reason" 2>/dev/null || true)"
      echo "$name" >>"$WORK/skipped"
      frame "SKIPPED: $name"
      ;;
    *) echo "$name" >>"$WORK/failed"; printf -- '--- FAILED: %s (%s, status %d)\n' "$name" "$took" "$status" ;;
  esac
}

in_own_shell() (
  set -e
  children=()
  trap end_children EXIT
  "$@"
)

# in_background COMMAND... runs steps concurrently, in their own process group.
# wait_for_background waits for them and prints their output.
background=()
in_background() {
  set -m
  (
    set +m
    "$@"
  ) >"$WORK/background.${#background[@]}" 2>&1 &
  background+=($!)
  set +m
}

# when_idle COMMAND... gives the rest of a background job the lowest CPU priority.
when_idle() {
  local pid=$BASHPID
  chrt --idle --pid 0 "$pid" 2>/dev/null || renice -n 19 -p "$pid" >/dev/null || true
  "$@"
}

wait_for_background() {
  local i
  for i in "${!background[@]}"; do
    wait "${background[i]}" || echo 'background steps' >>"$WORK/failed"
    cat "$WORK/background.$i"
  done
  background=()
}

stop_background() {
  local pid
  for pid in "${background[@]}"; do kill -- "-$pid" 2>/dev/null || true; done
}

# skip REASON exits the current step and counts it as skipped.
skip() {
  printf '%s' "$1" >"$reason"
  exit "$SKIP_STATUS"
}

# fail REASON [FILE...] fails the current step and prints the last lines of each file.
fail() {
  printf 'error: %s\n' "$1" >&2
  shift
  local file
  for file in "$@"; do
    printf -- '--- last lines of %s\n' "$(basename "$file")" >&2
    tail -n 30 "$file" >&2 || true
  done
  exit 1
}

have() { command -v "$1" >/dev/null; }

# use_memory_for_temporary_files sets TMPDIR to /dev/shm if that has 4 GiB free and
# allows programs to run. It keeps a TMPDIR that the user has chosen.
use_memory_for_temporary_files() {
  [ "${TMPDIR:-/tmp}" = /tmp ] && [ -w /dev/shm ] || return 0
  [ "$(df -Pk /dev/shm | awk 'NR == 2 { print $4 }')" -ge $((4 << 20)) ] || return 0
  local probe
  probe=$(mktemp /dev/shm/ace-ci.XXXXXX) || return 0
  if echo '#!/bin/sh' >"$probe" && chmod +x "$probe" && "$probe" 2>/dev/null; then export TMPDIR=/dev/shm; fi
  rm -f "$probe"
}

# apt_install PACKAGE... installs Debian packages. It fails unless CI=true, so that
# it never changes a developer's machine.
apt_install() {
  [ "${CI:-}" = true ] && have apt-get || return 1
  local sudo=()
  [ $EUID -eq 0 ] || sudo=(sudo -n)
  "${sudo[@]}" apt-get update -q &&
    "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "$@"
}

# child PID registers a process to be killed when the current step exits.
child() { children+=("$1"); }

end_children() {
  local status=$? pid
  for pid in "${children[@]}"; do kill "$pid" 2>/dev/null || true; done
  for pid in "${children[@]}"; do
    ends_within 10 "$pid" || kill -KILL "$pid" 2>/dev/null || true
  done
  exit "$status"
}

# ends_within SECONDS PID waits for a process to exit.
ends_within() {
  local until=$((SECONDS + $1))
  while kill -0 "$2" 2>/dev/null; do
    [ $SECONDS -lt $until ] || return 1
    sleep 0.1
  done
}

# line_within SECONDS FILE PATTERN PID waits until the process has written a matching
# line to FILE, and prints that line.
line_within() {
  local until=$((SECONDS + $1))
  while ! grep -m 1 -e "$3" "$2" 2>/dev/null; do
    kill -0 "$4" 2>/dev/null || return 1
    [ $SECONDS -lt $until ] || return 1
    sleep 0.1
  done
}

# json_string NAME prints the value of a string member of the JSON line on stdin.
json_string() { sed -n "s/.*\"$1\" *: *\"\([^\"]*\)\".*/\1/p" | head -n 1; }

frame() {
  local bar
  bar=$(printf '%*s' $((${#1} + 4)) '' | tr ' ' '#')
  printf '\n%s\n# %s #\n%s\n' "$bar" "$1" "$bar"
}

# summary prints the results, with the counts last. It fails if any step failed.
summary() {
  local what passed failed skipped
  for what in passed failed skipped; do mapfile -t "$what" <"$WORK/$what"; done
  for what in "${skipped[@]}"; do frame "SKIPPED: $what"; done
  [ ${#failed[@]} -eq 0 ] || printf '\n'
  cat "$WORK/failures"
  for what in "${failed[@]}"; do printf 'FAILED: %s\n' "$what"; done
  printf '\n%d s in total\n' "$SECONDS"
  printf '%d passed, %d failed, %d skipped\n' "${#passed[@]}" "${#failed[@]}" "${#skipped[@]}"
  [ ${#failed[@]} -eq 0 ]
}
