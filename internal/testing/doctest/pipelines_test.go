package doctest_test

import (
	"fmt"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// pipelineFixtures creates the programs that the pipelines name. Its function backlog leaves
// three unhandled messages in the store, and causes two more that no process has received.
const pipelineFixtures = `
program() { printf '#!/bin/sh\n%s\n' "$2" >"$1"; chmod +x "$1"; }
program handle 'grep -o "job-[0-9]" >>jobs || true'
program agent 'if grep -o "job-[0-9]" >>jobs; then echo "{\"to\":\"echo\",\"text\":\"done\"}"; fi'
program journalctl 'echo ERROR'
program policy 'cat >/dev/null'
PATH=$PWD:$PATH

waiting() { ace inbox --unread --jq '[.[].untrusted.body.message | select(test("job-"))] | length'; }
backlog() {
  : >jobs
  printf 'job-%s\n' 1 2 3 | ace send echo --lines >&2
  until [ "$(waiting)" = 3 ]; do ace pull >&2; done
  printf 'job-%s\n' 4 5 | ace send echo --lines >&2
}
`

// consumeBacklog runs an endless pipeline in a process group of its own until the last job
// is handled, and prints the jobs that it has seen.
const consumeBacklog = `backlog
set -m
( trap - ERR; trap exit TERM; %s ) >&2 &
set +m
until grep -q job-5 jobs && [ "$(waiting)" = 0 ]; do kill -0 $!; sleep 0.1; done
kill -- -$!
wait $! || true
echo seen $(sort jobs) end
`

// TestPipelines runs the pipelines of scripting.md with a backlog.
func TestPipelines(t *testing.T) {
	testsize.Long(t)
	t.Parallel()

	var pipelines []block
	for _, b := range readPage(t, "docs/scripting.md").blocks {
		if b.section == "pipelines" {
			pipelines = append(pipelines, b)
		}
	}
	if len(pipelines) != 3 {
		t.Fatalf("found %d blocks, want two consumers and the other pipelines", len(pipelines))
	}

	session := append(shellBlocks(t, startEcho), block{position: "fixtures", code: pipelineFixtures})
	for _, consumer := range pipelines[:2] {
		consumer.code = fmt.Sprintf(consumeBacklog, consumer.code)
		consumer.expect = []string{"seen job-1 job-2 job-3 job-4 job-5 end"}
		session = append(session, consumer)
	}

	others := pipelines[2]
	others.code = "backlog\n" + others.code
	others.expect = []string{"echo: job-1", "echo: job-3", "relayed"}
	checkSession(t, append(session, others))
}
