#!/usr/bin/env bash
# Adds a release's parked posts, a waiting withdrawal and a locked web page to its recording.
# Run it after record.sh. Needs GNU tar and bzip2.
#
#   internal/testing/compat/record_parked.sh BINARY NAME
set -euo pipefail

[ $# -eq 2 ] || { echo "usage: $0 BINARY NAME" >&2; exit 2; }
binary=$(realpath "$1")
target=$(realpath "$(dirname "$0")/../../../testdata/compat")/$2
[ ! -e "$target/parked" ] || { echo "$target/parked exists: a release is recorded only once" >&2; exit 2; }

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

# write_parked fills Bob's queue, so that three posts and a withdrawal wait at Alice.
write_parked() {
  local bob mistake text
  bob=$(ace identity show bob --jq .ace_id)
  mistake=$(ace --as alice send team 'A withdrawn post' --jq .post_id)
  exchange bob alice

  ace relay quota set "$bob" --entries 1 --bytes 1MiB
  for text in Relayed Probe 'Parked first' 'Parked second'; do ace --as alice send team "$text"; done
  ace --as alice room withdraw "$mistake"
  ace relay quota set "$bob" --entries 100 --bytes 10MiB
}

# write_lock leaves Carol's page closed by ace lock.
write_lock() {
  echo 'test key passphrase' >key.pass
  ace init --yes --relay dev --name carol --passphrase-file key.pass \
    --next-root-out "$work/carol.next-root" --next-root-passphrase-file key.pass
  "${isolated[@]}" "$binary" --as carol --passphrase-file key.pass web \
    --http "unix:$work/web.sock" --public-url https://ace.example --no-link >/dev/null 2>&1 &
  until ace --as carol --passphrase-file key.pass web link >/dev/null 2>&1; do sleep 0.2; done
  ace --as carol lock
}

"${isolated[@]}" "$binary" relay serve --dev >/dev/null 2>&1 &
ace wait relay --relay dev
for name in alice bob; do
  ace init --yes --relay dev --name $name --next-root-out "$work/$name.next-root"
done
ace --as alice room create team --display-name alice
ace --as alice room invite team --no-wait --jq '.. | .link? // empty | strings' | sed -n 1p |
  ace --as bob join --no-wait --display-name bob
exchange alice bob
write_lock
write_parked
kill $(jobs -p)
wait
rm -f relay/audit.log # names the local user
date +%s >"$out/time"
if grep -rlF "$work" .; then echo 'these files contain a path of this machine' >&2; exit 1; fi
tar --sort=name --owner=0 --group=0 --numeric-owner -cf - -- * | bzip2 -9 >"$out/state.tar.bz2"
for name in alice bob; do record_list --as $name room read team; done >"$out/home.txtar"

chmod a+r "$out"/*
mv "$out" "$target/parked"
