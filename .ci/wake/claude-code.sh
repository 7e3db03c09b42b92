CLIENT=claude-code
export ANTHROPIC_API_KEY=dummy ANTHROPIC_BASE_URL=$MOCK
jq -n --arg folder "$PWD" '{hasCompletedOnboarding: true, customApiKeyResponses: {approved: ["dummy"]},
  projects: {($folder): {hasTrustDialogAccepted: true}}}' >~/.claude.json
# Claude Code loads the tools of a server on demand.
FIRST_STEPS=('{"tool":"ToolSearch","args":{"query":"select:mcp__ace__ace_identity,mcp__ace__ace_inbox,mcp__ace__ace_send"}}')

start() {
  tui claude --permission-mode default
  until_ 90 shows 'for shortcuts|for agents'
  wakes 'before the first prompt'
  sleep 3
}

more() {
  type_ /clear
  sleep 3
  say again AGAIN-DONE
  wakes 'after /clear'
}

one_shot() { timeout 90 claude --permission-mode default -p read >"$T/one-shot.log" 2>&1; }
