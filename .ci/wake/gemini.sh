CLIENT=gemini
export GEMINI_API_KEY=dummy GOOGLE_GEMINI_BASE_URL=$MOCK
mkdir ~/.gemini
jq -n --arg folder "$PWD" '{($folder): "TRUST_FOLDER"}' >~/.gemini/trustedFolders.json
jq -n '{security: {auth: {selectedType: "gemini-api-key"}}, general: {enableAutoUpdate: false},
  privacy: {usageStatisticsEnabled: false}}' >~/.gemini/settings.json

start() {
  tui gemini --model gemini-2.5-pro
  until_ 120 shows 'Type your message'
  sleep 5
}

# The scripted model starts the command that the hook has named in its context.
armed=0
arm() {
  local command
  no_watcher || return 0
  command=$(grep -o 'exactly this command: [^"<]*--wait --agent [a-z]*' "$T/wire.jsonl" | head -n 1)
  sleep 2
  say watch "ARMED-$((++armed))" "$(jq -cn --arg command "${command#*: }" '{tool: "run_shell_command", args: {command: $command, is_background: true}}')"
}

one_shot() { timeout 120 gemini --model gemini-2.5-pro -p read >"$T/one-shot.log" 2>&1; }
