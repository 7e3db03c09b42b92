#!/usr/bin/env bash
# Adds a release's signed rosters, withdrawn and shared posts, confined token, browser session
# and state of notices to its recording. Run it after record.sh. Needs GNU tar, bzip2 and curl.
#
#   internal/testing/compat/record_team.sh BINARY NAME
set -euo pipefail

[ $# -eq 2 ] || { echo "usage: $0 BINARY NAME" >&2; exit 2; }
binary=$(realpath "$1")
target=$(realpath "$(dirname "$0")/../../../testdata/compat")/$2
[ ! -e "$target/team" ] || { echo "$target/team exists: a release is recorded only once" >&2; exit 2; }

work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
out=$work/out
mkdir "$out" "$work/state"
cd "$work/state"
umask 077
exec </dev/null

isolated=(env -i HOME="$work" XDG_RUNTIME_DIR="$work" ACE_HOME=home ACE_RELAY_DATA=relay ACE_UTC=1)
ace() { "${isolated[@]}" "$binary" "$@"; }
record() { echo "-- $* --"; ace "$@"; }
record_list() { record "$@"; record "$@" --json; }
exchange() { for _ in 1 2 3; do for name in "$@"; do ace --as "$name" pull; done; done; }

join() {
  ace --as "$2" room invite team --no-wait --jq '.. | .link? // empty | strings' | sed -n 1p | ace --as "$1" join --no-wait --display-name "$1"
  exchange "$2" "$1"
}

# write_room leaves a room that Alice has transferred to Bob. Dave has joined last, and has
# an earlier post because Alice has shared it.
write_room() {
  local mistake
  ace --as alice room create team --display-name alice
  join bob alice
  join carol alice
  exchange alice bob carol
  ace --as alice send team 'An early post'
  mistake=$(ace --as alice send team 'A withdrawn post' --jq .post_id)
  exchange bob carol alice
  ace --as alice room withdraw "$mistake"
  ace --as alice room transfer team bob --yes
  exchange alice bob carol
  join dave bob
  exchange alice bob carol dave
  ace --as alice room share team dave --last 10 --yes
  exchange dave alice bob carol
}

# write_unfinished leaves a withdrawal and a leave that Carol has not fetched.
write_unfinished() {
  local mistake
  mistake=$(ace --as bob send team 'A post that Carol still has' --jq .post_id)
  exchange alice carol dave bob
  ace --as bob room withdraw "$mistake"
  ace --as alice room leave team --yes
  exchange bob dave alice
}

# write_notices leaves one message that Dave's agent has heard of, and one that it has not.
write_notices() {
  ace --as dave wait news --agent review --timeout 1s || true
  ace --as dave send +review 'Announced'
  ace --as dave wait news --agent review --timeout 10s
  ace --as dave send +review 'Not announced'
}

# write_session signs a browser in to Bob's page, and saves its cookie.
write_session() {
  local link
  "${isolated[@]}" "$binary" --as bob web --http "unix:$work/web.sock" --public-url https://ace.example --no-link >/dev/null 2>&1 &
  until link=$(ace --as bob web link --jq .link 2>/dev/null) && [ -S "$work/web.sock" ]; do sleep 0.2; done
  curl -sS -i -X POST --unix-socket "$work/web.sock" "http://${link#https://}" | sed -n 's/^Set-Cookie: \([^;]*\);.*/\1/p' >cookie
  [ -s cookie ]
}

"${isolated[@]}" "$binary" relay serve --dev >/dev/null 2>&1 &
ace wait relay --relay dev
for name in alice bob carol dave; do
  ace init --yes --relay dev --name $name --next-root-out "$work/$name.next-root"
done
write_room
write_unfinished
write_notices
ace --as bob token create job --only team --expires 30d >job.token
write_session
kill $(jobs -p)
wait
rm -f relay/audit.log # names the local user
date +%s >"$out/time"
if grep -rlF "$work" .; then echo 'these files contain a path of this machine' >&2; exit 1; fi
tar --sort=name --owner=0 --group=0 --numeric-owner -cf - -- * | bzip2 -9 >"$out/state.tar.bz2"
{
  for name in bob carol dave; do
    record_list --as $name room list
    record_list --as $name room show team
    record_list --as $name room read team
    record --as $name room read team --all --json
  done
  record_list --as alice room list
  record_list --as bob token list
  record_list --as bob web sessions
} >"$out/home.txtar"

chmod a+r "$out"/*
mv "$out" "$target/team"
