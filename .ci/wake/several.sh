# Three clients share one identity, each in a repository of its own. All three have a question
# open at the same time, and each must be woken for its own answers only.

here=$(dirname "${BASH_SOURCE[0]}")
NOTICE='Automatic notice from your ACE mailbox: [^.]*new message' # every agent is told of contacts
AGENTS=(claude-code codex opencode)
# Each client speaks another API, so the path of a request tells which one made it.
declare -A API=([claude-code]=/messages [codex]=/responses [opencode]=/chat/completions)

tm() { tmux -S "$T/run/tmux-$CLIENT" "$@"; }
wakes() { :; } # the start of Claude Code would test this
say() { plan "${@:3}" "{\"text\":\"$2\"}"; type_ "$1"; until_ 120 shows "$2" || { screen | tee "$T/screen"; return 1; }; }
latest() { jq -cs --arg api "${API[$1]}" 'map(select(.main and (.path | endswith($api)))) | last.body' "$T/wire.jsonl"; }
notices() { for client in "${AGENTS[@]}"; do latest "$client" | grep -o "$NOTICE" | wc -l; done | xargs; }
notices_are() { [ "$(notices)" = "$1" ]; }
question() { bob inbox list --json | jq -r --arg text "$1" '.[] | select(.untrusted.body.message == $text).message_id'; }
answer() { until_ 20 bob_has "QUESTION-$1" && bob reply "$(question "QUESTION-$1")" "ANSWER-$1" >/dev/null 2>&1; }

# ask ROUND lets every client ask without waiting for the answer.
ask() {
  for CLIENT in "${AGENTS[@]}"; do
    check "$CLIENT asks" say ask "ASKED-$1" "{\"tool\":\"ace_ask\",\"args\":{\"to\":\"$BOB\",\"text\":\"QUESTION-$1-$CLIENT\",\"waitSeconds\":0}}"
  done
}

# settles COUNTS waits for these numbers of notices, and checks that no further one follows.
settles() { until_ 60 notices_are "$1" && sleep 5 && notices_are "$1" || { echo "     notices: $(notices), want $1"; return 1; }; }

reads_only_its_own() {
  say read READ-DONE '{"tool":"ace_inbox"}' &&
    [ "$(latest "$CLIENT" | grep -o 'ANSWER-[12]-[a-z-]*' | sort -u | xargs)" = "ANSWER-1-$CLIENT ANSWER-2-$CLIENT" ]
}

for name in "${AGENTS[@]}"; do
  git init -q "$T/project/$name" && cd "$T/project/$name" || exit 2
  source "$here/$name.sh"
  ace mcp config "$CLIENT" --wake --unattended --write || exit 2
  check "$CLIENT: nothing of its settings can be committed" test -z "$(git status --porcelain)"
  start
  [ "$CLIENT" != claude-code ] || say hello HELLO-DONE '{"tool":"ToolSearch","args":{"query":"select:mcp__ace__ace_ask,mcp__ace__ace_inbox"}}'
done

ask 1
answer 1-codex; check 'the answer to codex wakes only codex' settles '0 1 0'
answer 1-opencode; check 'the answer to opencode wakes only opencode' settles '0 1 1'
answer 1-claude-code; check 'the answer to claude-code wakes only claude-code' settles '1 1 1'
ask 2
for name in "${AGENTS[@]}"; do answer "2-$name"; done
check 'three answers at once wake each client once' settles '2 2 2'
for CLIENT in "${AGENTS[@]}"; do check "$CLIENT reads only its own answers" reads_only_its_own; done
