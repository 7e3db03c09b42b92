#!/usr/bin/env bash
# Adds a release's file blobs, registration codes, access tables and keyring entry to its
# recording. Run it after record.sh. Needs GNU tar, bzip2, D-Bus and GNOME Keyring.
#
#   internal/testing/compat/record_private.sh BINARY NAME
set -euo pipefail

[ $# -eq 2 ] || { echo "usage: $0 BINARY NAME" >&2; exit 2; }
binary=$(realpath "$1")
target=$(realpath "$(dirname "$0")/../../../testdata/compat")/$2
[ ! -e "$target/private" ] || { echo "$target/private exists: a release is recorded only once" >&2; exit 2; }

work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
out=$work/out
mkdir "$out" "$work/state" "$work/desktop"
cd "$work/state"
umask 077
exec </dev/null

isolated=(env -i HOME="$work" XDG_RUNTIME_DIR="$work" ACE_HOME=home ACE_RELAY_DATA=relay ACE_UTC=1)
ace() { "${isolated[@]}" "$binary" "$@"; }
record() { echo "-- $* --"; ace "$@"; }
archive() { tar --sort=name --owner=0 --group=0 --numeric-owner -cf - -- "$@" | bzip2 -9; }

# write_access leaves two spent codes, an unused one, an allowed identity and a ban.
write_access() {
  for name in alice bob unused; do ace relay invite --note $name --expires 30d --jq .code >$name.code; done
  for name in alice bob; do
    ace init --yes --relay dev --name $name --contact open --accept text \
      --registration-code-file $name.code --next-root-out "$work/$name.next-root"
  done
  ace relay allow "ace:sha256:$(printf 'a%.0s' {1..64})" --note allowed
  ace relay ban 203.0.113.0/24 --note banned
}

# write_files leaves a delivered file, and one that Alice has queued but not sent.
write_files() {
  local bob
  bob=$(ace identity show bob --jq .ace_id)
  ace --as alice connect "$bob"
  ace --as bob pull
  ace --as alice pull
  echo 'A delivered file' | ace --as alice send "$bob" --file - --name delivered.txt 'Its caption'
  ace --as bob pull
  ace --as alice pull
  echo 'A queued file' | ace --as alice send "$bob" --file - --name queued.txt --no-attempt
}

# record_keyring archives a home whose identity has its passphrase in GNOME Keyring.
record_keyring() (
  cd "$work/desktop"
  env -i PATH="$PATH" HOME="$PWD" XDG_RUNTIME_DIR="$work" dbus-run-session -- bash -ec '
    printf "login password" | gnome-keyring-daemon --unlock --components=secrets
    "$0" init --yes --keyring --next-root-out "$1"' "$binary" "$work/keyring.next-root" >&2
  archive .local
)

"${isolated[@]}" "$binary" relay serve --dev --registration closed >/dev/null 2>&1 &
ace wait relay --relay dev
write_access
write_files
for list in invite allow ban; do
  record relay $list --list
  record relay $list --list --json
done >"$out/relay.txtar"
kill $(jobs -p)
wait
rm relay/audit.log # names the local user
date +%s >"$out/time"
if grep -rlF "$work" .; then echo 'these files contain a path of this machine' >&2; exit 1; fi
archive * >"$out/state.tar.bz2"
for name in alice bob; do
  record --as $name file list
  record --as $name file list --json
done >"$out/home.txtar"
record_keyring >"$out/keyring.tar.bz2"

chmod a+r "$out"/*
mv "$out" "$target/private"
