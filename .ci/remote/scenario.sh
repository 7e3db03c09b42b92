# Agents on a second machine use the identity of the first. The harness sources this file
# with the repository and the folder of the npm packages, and provides $T, $BOB and the
# functions that are not defined here. Its network namespace is the owner's machine.

REPO=$1 VM=$T/vm NOTICE='Automatic notice from your ACE mailbox: [0-9]* new message'
mkdir -p "$VM/project" "$T/nginx"

# The second machine has a network namespace, a home without an identity, and its own model.
unshare -n sleep infinity &
vm_pid=$!
until_ 10 eval '[ "$(readlink /proc/$vm_pid/ns/net)" != "$(readlink /proc/self/ns/net)" ]' || exit 2
vm() { nsenter -n -t "$vm_pid" env -u XDG_RUNTIME_DIR HOME="$VM" SSL_CERT_FILE="$T/nginx/cert.pem" NODE_EXTRA_CA_CERTS="$T/nginx/cert.pem" "$@"; }
printf '127.0.0.1 localhost\n192.0.2.1 ann.example\n' >"$T/hosts"
{ mount --bind "$T/hosts" /etc/hosts && ip link add owner type veth peer name vm netns "$vm_pid" &&
  ip address add 192.0.2.1/24 dev owner && ip link set owner up &&
  vm sh -c 'ip address add 192.0.2.2/24 dev vm && ip link set vm up && ip link set lo up'; } || exit 2
rm "$T/port"
vm node "$here/mock.mjs" "$T" &

cp "$REPO/.ci/remote/nginx.conf" "$T/nginx"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=ann.example -addext subjectAltName=DNS:ann.example \
  -keyout "$T/nginx/key.pem" -out "$T/nginx/cert.pem" 2>>"$T/setup.log" || exit 2
nginx -p "$T/nginx" -c nginx.conf -e error.log &

start_server() {
  : >"$T/server.out"
  ace api serve --public-url https://ann.example >"$T/server.out" 2>>"$T/server.err" &
  server=$!
  until_ 30 test -s "$T/server.out" || exit 2
}
token() { ace --quiet token create "$1" --agent "$1" "${@:2}"; }
start_server
ace mcp --http 8766 --public-url https://ann.example:9443 >"$T/mcp.out" 2>>"$T/server.err" &
until_ 30 test -s "$T/mcp.out" -a -s "$T/port" || exit 2

# Bob echoes the questions of programs, and returns their files. The model's get an answer below.
cat >"$T/bin/echo-handler" <<HANDLER
#!/bin/sh
if [ "\$ACE_TYPE" != ace:text:1 ]; then
  ace --home "$T/bob" file save "\$ACE_MESSAGE_ID" --output "$T/tmp/\$ACE_MESSAGE_ID" &&
    exec ace --home "$T/bob" reply "\$ACE_MESSAGE_ID" --file "$T/tmp/\$ACE_MESSAGE_ID"
  exit 1
fi
text=\$(cat)
case \$text in echo*) exec ace --home "$T/bob" reply "\$ACE_MESSAGE_ID" "re: \$text" ;; esac
HANDLER
chmod +x "$T/bin/echo-handler"
bob listen --exec -- echo-handler >"$T/bob.log" 2>&1 &

cd "$VM"
cp "$REPO"/.ci/remote/*.{mjs,py} "$REPO"/docs/clients/ace{_client.py,-client.ts} .
ln -s "$2/node_modules" node_modules
echo '{"type": "module"}' >package.json
export BOB
program() { vm ACE_API_URL="$1" ACE_API_TOKEN="$(token "$2")" timeout 300 "${@:3}" >"$T/$2.log" 2>&1 || { cat "$T/$2.log"; false; }; }
program https://ann.example:9443 slow node sdk.mjs slow &
slow=$!
program https://ann.example:8443 sdk node sdk.mjs restart &
sdk=$!
tsc --noCheck --noResolve --lib es5 --target es2022 --module es2022 ace-client.ts &
compiler=$!

cd project
vm ace mcp config claude-code --http https://ann.example --wake --unattended --write || exit 2
jq -n --arg folder "$PWD" '{hasCompletedOnboarding: true, customApiKeyResponses: {approved: ["dummy"]},
  projects: {($folder): {hasTrustDialogAccepted: true}}}' >"$VM/.claude.json"
claude='claude --permission-mode default; sleep 999'
vm ACE_MCP_TOKEN="$(token claude)" ANTHROPIC_API_KEY=dummy ANTHROPIC_BASE_URL="http://127.0.0.1:$(cat "$T/port")" \
  tmux -S "$T/run/tmux" new -d -x 160 -y 50 "$claude"

# asks NAME [STEP] lets the model ask a question and end its turn.
asks() {
  plan "${@:2}" '{"tool":"ace_ask","args":{"to":"'"$BOB"'","text":"question-'"$1"'","waitSeconds":0}}' "{\"text\":\"ASKED-$1\"}"
  type_ ask
  check "Claude Code asks the $1 question" until_ 60 shows "ASKED-$1"
}
notices() { grep '"main":true' "$T/wire.jsonl" | tail -n 1 | grep -o "$NOTICE" | wc -l; }
# is_woken NAME answers that question while the model is idle.
is_woken() {
  local name=$1 id before=$(notices)
  until_ 30 eval 'id=$(bob search "question-$name" --jq ".[0].message_id // empty"); [ -n "$id" ]'
  plan '{"tool":"ace_inbox"}' "{\"text\":\"READ-$name\"}"
  bob --quiet reply "$id" "answer-$name" >/dev/null
  check "the $name answer wakes Claude Code, which reads it" until_ 60 eval 'shows "READ-$name" && saw "answer-$name"'
  check "Claude Code gets one notice" test "$(notices)" = $((before + 1))
}

# The first notice is about the new contact.
until_ 90 shows 'for shortcuts|for agents' && until_ 30 saw 'contact changed' && until_ 30 shows idle
asks first '{"tool":"ToolSearch","args":{"query":"select:mcp__ace__ace_ask,mcp__ace__ace_inbox"}}'
check 'the MCP SDK is woken by its answer' until_ 60 grep -q '^woken' "$T/sdk.log"
check 'the answer to the SDK does not wake Claude Code' test "$(notices)" = 0
is_woken first
plan '{"tool":"ace_inbox","args":{"action":"ack","messages":[{"from":"'"$BOB"'","messageId":"'"$(ace search answer-first --jq '.[0].message_id')"'"}]}}'
asks second

kill "$server"
check 'the server stops with status 0' wait "$server"
check 'the hook meets the stopped server' until_ 30 grep -q 'POST /mcp/news HTTP/1.1" 502' "$T/nginx/access.log"
start_server
is_woken second
check 'the MCP SDK survives the restart' wait "$sdk"
screen >"$T/screen"
hook_runs() { pgrep -f '^[^ ]*ace mcp hook' >/dev/null; }
check 'the hook waits again' until_ 30 hook_runs

# Claude Code is killed after it has read a question, and its next session answers.
ace --quiet ack "$(ace search answer-second --jq '.[0].message_id')" >/dev/null
plan '{"tool":"ace_inbox"}' '{"text":"READ-third"}'
question=$(bob send "$ME+claude" question-third --jq .message_id)
check 'Claude Code reads a question' until_ 60 eval 'shows READ-third && saw question-third'
until_ 30 hook_runs
kill -9 $(pgrep -P "$(tm display -p '#{pane_pid}')")
check 'the hook exits with Claude Code' until_ 30 eval '! hook_runs'
check 'the killed agent is not running' until_ 60 eval 'ace agent list | grep -q "^claude.stopped"'
plan '{"tool":"ToolSearch","args":{"query":"select:mcp__ace__ace_send"}}' \
  '{"tool":"ace_send","args":{"to":"'"$BOB"'","type":"text","body":{"message":"answer-third"},"replyTo":"'"$question"'"}}' '{"text":"ANSWERED-third"}'
tm respawn-pane -k "$claude"
check 'its next session answers' until_ 120 eval 'shows ANSWERED-third && bob_has answer-third'
check 'that session gets one notice' test "$(notices)" = 1

# The model is told that its hook cannot work, and the user sees that at the next prompt.
until_ 30 hook_runs
ace --quiet token revoke claude >/dev/null
check 'the model is told of the revocation' until_ 90 eval 'saw "new mail cannot wake you" && shows idle'
type_ hello
check 'the user sees the revocation' until_ 60 shows 'token is revoked'
screen >"$T/screen"
tm kill-server
check 'the second machine has no identity' test -z "$(find "$VM" -name '*.db')"

cd "$VM"
check 'the Python client asks, and sends and gets 3 MiB' program https://ann.example python python3 client.py
wait "$compiler"
check 'the TypeScript client asks, and sends and gets 3 MiB' program https://ann.example:8443 typescript node client.mjs

# post TO is the CI job of docs/remote.md.
ci_token=$(ace --quiet token create ci --scope send --only "$BOB")
post() {
  vm curl --fail-with-body -sS https://ann.example/v1/tools/ace_send -H "Authorization: Bearer $ci_token" \
    -d '{"to": "'"$1"'", "type": "text", "body": {"message": "build 42 passed"}}' >>"$T/curl.log" 2>&1
}
check 'one curl posts a build result' eval 'post "$BOB" && until_ 30 bob_has "build 42 passed"'
check 'its token reaches no other conversation' eval '! post +claude'
check 'a call that waits for 51 seconds, and is therefore padded, returns' wait "$slow"
