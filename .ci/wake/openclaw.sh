# OpenClaw has a gateway and no terminal interface, so it has a scenario of its own.

NOTICE='Automatic notice from your ACE mailbox'
mkdir ~/.openclaw
jq -n --arg url "$MOCK/v1" '{gateway: {mode: "local", auth: {token: "dummy"}}, agents: {defaults: {model: {primary: "scripted/model"}}},
  models: {providers: {scripted: {baseUrl: $url, apiKey: "dummy", api: "openai-completions", models: [{id: "model", name: "model"}]}}}}' \
  >~/.openclaw/openclaw.json
# It writes logs and locks to /tmp whatever TMPDIR says.
mkdir -p /tmp/openclaw && mount -t tmpfs none /tmp/openclaw || exit 2

watchers() { ps -eo args | grep -c '^[^ ]*ace wait news'; }
has_watchers() { [ "$(watchers)" = "$1" ]; }
never_saw() { ! saw "$1"; }

ace mcp config openclaw --wake --write || exit 2
openclaw gateway run >"$T/screen" 2>&1 &
gateway=$!
check 'the gateway starts one watcher' until_ 300 has_watchers 1
plan '{"tool":"exec","args":{"command":"echo SHELL-IS-$ACE_SENDER"}}' '{"tool":"tool_search","args":{"query":"ace_inbox"}}' '{"text":"DONE"}'
mail PEER-TEXT
check 'mail starts a turn before any prompt' until_ 180 saw "$NOTICE"
check 'no notice has text of the peer' never_saw PEER-TEXT
check "the shell counts as the agent's" until_ 60 saw SHELL-IS-agent
check 'the model finds the tools' until_ 60 saw ace__ace_inbox
kill "$gateway"
check 'the watcher exits with the gateway' until_ 60 has_watchers 0
ace mcp config openclaw --remove
check '--remove leaves nothing in the settings' test -z "$(grep -rls -e ace-wake -e '"--as"' ~/.openclaw/{openclaw.json,extensions})"
