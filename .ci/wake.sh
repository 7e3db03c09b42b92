# The steps that run real agent clients against a scripted model. The harness is in the
# shared folder: it starts each scenario of .ci/wake in namespaces of its own, with no
# network, an empty environment and dummy keys.

AGENT_PACKAGES=(@anthropic-ai/claude-code@2.1.358 @openai/codex@0.177.3 @google/gemini-cli@0.72.0 opencode-ai@1.19.5)
OPENCLAW_PACKAGE=openclaw@2026.9.6
CLIENTS_DIR=${CLIENTS_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/ace-ci/clients}

# install_agent_clients runs no install script, so it links the two native programs itself.
install_agent_clients() {
  local bin=$CLIENTS_DIR/node_modules/.bin cpu
  cpu=$(node -p process.arch)
  npm ls --prefix "$CLIENTS_DIR" "${AGENT_PACKAGES[@]}" --depth 0 --parseable 2>/dev/null | grep -c node_modules | grep -qx 4 ||
    npm install --prefix "$CLIENTS_DIR" --ignore-scripts --no-audit --no-fund "${AGENT_PACKAGES[@]}"
  ln -sf "../@anthropic-ai/claude-code-linux-$cpu/claude" "$bin/claude"
  ln -sf "../opencode-linux-$cpu/bin/opencode" "$bin/opencode"
}

# client_scenario CLIENT sets up one client with ace mcp config and sends it mail.
client_scenario() { run_scenario "$1" "$PWD/.ci/wake/scenario.sh" "$PWD/.ci/wake/$1.sh"; }

# several_clients_scenario lets three clients of one identity ask at the same time.
several_clients_scenario() { run_scenario several "$PWD/.ci/wake/several.sh"; }

# openclaw_scenario installs OpenClaw apart from the others, because it needs a newer Node.js.
openclaw_scenario() {
  need_node
  printf '%s\n' 24.16.0 "$(node -p process.versions.node)" | sort -CV || skip 'OpenClaw needs Node.js 24.16'
  npm ls --prefix "$CLIENTS_DIR-openclaw" "$OPENCLAW_PACKAGE" --depth 0 >/dev/null 2>&1 ||
    npm install --prefix "$CLIENTS_DIR-openclaw" --ignore-scripts --no-audit --no-fund "$OPENCLAW_PACKAGE"
  SCENARIO_CLIENTS=$CLIENTS_DIR-openclaw run_scenario openclaw "$PWD/.ci/wake/openclaw.sh"
}

# run_scenario NAME SCRIPT [ARG...] runs a script in the harness. SCENARIO_CLIENTS names
# another installation than the usual one.
run_scenario() {
  local harness=$SHARED/clients/run.sh program
  [ -f "$harness" ] || skip "no harness at $harness (set ACE_SHARED)"
  [ "$(uname)" = Linux ] || skip 'the clients run only in Linux namespaces'
  need_node
  for program in tmux jq unshare ip ps; do
    have "$program" || apt_install tmux jq util-linux iproute2 procps || skip "$program is missing"
  done
  [ -n "${SCENARIO_CLIENTS:-}" ] || install_agent_clients
  [ -x "$ACE" ] || go build -o "$ACE" ./cmd/ace
  ACE=$ACE CLIENTS=${SCENARIO_CLIENTS:-$CLIENTS_DIR} KEEP=$WORK/client-$1 bash "$harness" "${@:2}" ||
    fail "the scenario of $1" "$WORK/client-$1/screen"
}
