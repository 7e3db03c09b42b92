CLIENT=opencode
export OPENCODE_DISABLE_AUTOUPDATE=1 OPENCODE_DISABLE_DEFAULT_PLUGINS=1 OPENCODE_DISABLE_MODELS_FETCH=1 npm_config_offline=true
mkdir -p ~/.config/opencode
jq -n --arg url "$MOCK/v1" '{model: "scripted/model", permission: "ask",
  provider: {scripted: {npm: "@ai-sdk/openai-compatible", models: {model: {}}, options: {apiKey: "dummy", baseURL: $url}}}}' \
  >~/.config/opencode/opencode.json

start() {
  tui opencode
  until_ 120 shows 'Ask anything'
  sleep 3
}

one_shot() { timeout 300 opencode run read >"$T/one-shot.log" 2>&1; }
