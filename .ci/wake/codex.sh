CLIENT=codex
export SCRIPTED_KEY=dummy
mkdir ~/.codex
cat >~/.codex/config.toml <<TOML
check_for_update_on_startup = false
model_provider = "scripted"

[model_providers.scripted]
name = "scripted"
base_url = "$MOCK/v1"
env_key = "SCRIPTED_KEY"
wire_api = "responses"

[projects."$PWD"]
trust_level = "trusted"
TOML

start() {
  tui codex
  until_ 90 shows 'Hooks need review'
  for key in Down Enter; do sleep 1; tm send "$key"; done # trust them
  until_ 30 shows 'Ask Codex'
  sleep 3
}

one_shot() { timeout 90 codex exec --skip-git-repo-check read >"$T/one-shot.log" 2>&1; }
