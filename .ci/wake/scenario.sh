# The checks that all clients share. The harness sources this file and passes the file of
# one client. That file points the client at the scripted model, and defines:
#
#   CLIENT      its name for ace mcp config
#   start       starts its terminal interface and confirms what ace says to confirm
#   one_shot    runs one prompt without a terminal
#   arm         optional: the model's part in being woken
#   more        optional: further checks while it is idle
#   FIRST_STEPS optional: the steps of the model before it can call a tool
#
# The harness provides $T, $MOCK, $BOB and the functions that are not defined here.

NOTICE='Automatic notice from your ACE mailbox'
FIRST_STEPS=()
arm() { :; }
more() { :; }
source "$1"

# notices prints how many notices the model's latest request contains.
notices() { grep '"main":true' "$T/wire.jsonl" | tail -n 1 | grep -o "$NOTICE" | wc -l; }
notices_above() { [ "$(notices)" -gt "$1" ]; }
turns_above() { [ "$(turns)" -gt "$1" ]; }
watchers() { ps -eo args | grep -c '^[^ ]*ace mcp hook .*--wait'; }
no_watcher() { [ "$(watchers)" = 0 ]; }
never_saw() { ! saw "$1"; }
say() { plan "${@:3}" "{\"text\":\"$2\"}"; type_ "$1"; until_ 90 shows "$2"; }

# wakes NAME checks that mail starts a turn within 5 s. The time runs from the
# end of the sender's command until the model has the request.
wakes() {
  local before sent delay=never
  sleep 3
  before=$(notices)
  mail "PEER-TEXT $1"
  sent=$(date +%s.%N)
  if until_ 40 notices_above "$before"; then
    delay=$(jq -s --argjson sent "$sent" 'map(select(.main)) | (last.t - $sent) * 10 | round / 10' "$T/wire.jsonl")
  fi
  check "$1: mail starts a turn within 5 s (took $delay s)" awk -v delay="$delay" 'BEGIN { exit !(delay != "never" && delay <= 5) }'
}

tells_when_busy() {
  local before requests
  before=$(notices) requests=$(turns)
  plan '{"tool":"ace_identity","sleep":6}' '{"text":"WORK-DONE"}'
  type_ work
  until_ 60 turns_above "$requests"
  mail 'PEER-TEXT busy'
  until_ 60 shows WORK-DONE
  check 'busy: the notice arrives before the turn ends' \
    test "$(grep '"main":true' "$T/wire.jsonl" | grep -m 1 '"step":{"text":"WORK-DONE"}' | grep -o "$NOTICE" | wc -l)" -gt "$before"
}

# leftovers lists the settings files that still start ace.
leftovers() { grep -ls -e ' mcp hook ' -e '"--as"' .mcp.json .claude/* ~/.codex/{config.toml,hooks.json} ~/.gemini/settings.json ~/.config/opencode/*.js*; }

ace mcp config "$CLIENT" --wake --unattended --write || exit 2
start
say hello HELLO-DONE "${FIRST_STEPS[@]}" "$(send_step from-agent)"
check 'the model sends without a question' until_ 20 bob_has from-agent
arm; wakes idle
arm; wakes 'idle again'
sleep 3; arm; tells_when_busy
check 'no notice has text of the peer' never_saw PEER-TEXT
sleep 3; say read READ-DONE '{"tool":"ace_inbox"}'
check 'the model reads without a question' saw 'PEER-TEXT idle'
more
arm; sleep 2
check 'one watcher runs' test "$(watchers)" = 1
screen >"$T/screen"
tm kill-server
check 'the watcher exits with its client' until_ 10 no_watcher

mail one-shot-mail
plan "${FIRST_STEPS[@]}" '{"tool":"ace_inbox"}' '{"text":"ONE-SHOT-DONE"}'
check 'a one-shot run exits' one_shot
check 'a one-shot run reads' saw one-shot-mail
check 'a one-shot run leaves no watcher' until_ 10 no_watcher

ace mcp config "$CLIENT" --remove
check '--remove leaves nothing in the settings' test -z "$(leftovers)"
