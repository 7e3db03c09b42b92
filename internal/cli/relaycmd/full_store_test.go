package relaycmd

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/pgtest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFullStoreRunbook(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	followFullStoreRunbook(t, "", "ACE_RELAY_LIMITS_DISK_FLOOR=4000000000000000")
}

func TestPostgresFullStoreRunbook(t *testing.T) {
	t.Parallel()
	followFullStoreRunbook(t, pgtest.Start(t).URL(), "ACE_RELAY_DATABASE_MAX_BYTES=1")
}

// followFullStoreRunbook follows "The disk is full" in docs/relay/runbook.md. Two senders and
// their recipient use the one relay, which is full while it has the setting limit.
func followFullStoreRunbook(t *testing.T, database, limit string) {
	s := clitest.NewStage(t)
	s.Env["ACE_ALLOW_LOOPBACK"] = "1"
	address := clitest.FreeAddress(t)
	data := filepath.Join(s.Dir, "store")
	serve := func(env ...string) *relayProcess {
		env = append(env, databaseVariable+"="+database)
		return startRelay(t, env, nil, "ace", "relay", "serve", "--dev", "--data", data, "--listen", address)
	}
	run := func(command string, args ...string) string {
		t.Helper()
		if strings.HasPrefix(command, "relay ") {
			args = append(args, "--data", data)
		}
		return strings.TrimSpace(s.Must(append(strings.Fields(command), args...)...))
	}
	check := func(command, condition string) {
		t.Helper()
		if run(command, "--jq", condition) != "true" {
			t.Fatalf("ace %s does not meet %s:\n%s", command, condition, run(command, "--json"))
		}
	}

	relay := serve()
	ids := map[string]string{}
	for _, name := range []string{"bob", "ann", "cat"} {
		run("init --yes --contact open --accept text --name", name, "--relay", "http://"+address)
		ids[name] = run("identity show --jq .ace_id --as", name)
	}
	bob := ids["bob"]
	for _, name := range []string{"ann", "cat"} {
		run("connect", bob, "--as", name)
		run("pull --as bob")
		run("pull --as", name)
	}
	run("send --as cat", bob, "first")
	for range 19 {
		run("send --as ann", bob, "alert")
	}
	relay.drain()

	relay = serve(limit)
	clitest.Eventually(t, "a full store", func() bool { return run("relay status --jq .full") == "true" })

	show := "relay id show " + bob
	check("relay id list", `sort_by(-.bytes)[:10][0].ace_id == "`+bob+`"`)
	check(show, `.waiting | .oldest_from == "`+ids["cat"]+`" and (now - .oldest_at | fabs) < 3600`)
	check(show, `.waiting.senders | map(.entries) == [19, 1] and .[0].ace_id == "`+ids["ann"]+`"`)
	check(show, `.bytes == (.waiting.senders | map(.bytes) | add)`)
	clitest.ValidateLines(t, s, "ace relay id show", run(show, "--json")+"\n")
	if text := run(show); !strings.Contains(text, ids["ann"]+": 19 packets") {
		t.Errorf("the largest sender is missing:\n%s", text)
	}
	run("relay quota set", bob, "--entries", "10", "--bytes", "10000000")
	run("relay gc")

	run("pull --as bob")
	run("pull --as bob")
	check(show, `.entries == 0 and .waiting == null`)
	check("inbox list --as bob", `length == 20`)
	check("quarantine list --as bob", `length == 0`)
	run("pull --as ann")
	check("outbox list --as ann", `map(select(.state == "relayed")) | length == 19`)

	// The operator drops the uploads and moves the folder to a larger disk.
	relay.drain()
	clitest.Must(t, os.RemoveAll(filepath.Join(data, "relay.db-uploads")))
	clitest.Must(t, os.Rename(data, data+"2"))
	data += "2"
	defer serve().drain()

	// Each receipt is posted once, and no sender has to retry.
	run("pull --as bob")
	run("pull --as bob")
	check("relay id show "+ids["ann"], `.entries == 19`)
	for _, name := range []string{"ann", "cat"} {
		run("pull --as", name)
		check("outbox list --as "+name, `map(.state) | unique == ["delivered"]`)
	}
}

func TestPostgresHintRestoresTheLostDatabase(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t)
	s := clitest.NewStage(t)
	data := filepath.Join(s.Dir, "data")
	backup := filepath.Join(s.Dir, "backup")
	config := s.Write("relay.toml", "database.url = '"+server.URL()+"'")
	serve := []string{"ace", "relay", "serve", "--dev", "--data", data, "--config", config}

	relay := startRelay(t, nil, nil, serve...)
	s.Must("relay", "handle", "reserve", "kept", "--data", data)
	s.Must("relay", "backup", "-o", backup, "--data", data)
	relay.drain()

	s.Write("relay.toml", "database.url = '"+server.Schema(t)+"'")
	refusal := s.Try(serve[1:]...)
	hint := regexp.MustCompile(`ace relay restore FILE ([^;]+);`).FindStringSubmatch(refusal.Err)
	if hint == nil {
		t.Fatalf("no hint to restore: %+v", refusal)
	}
	s.Must(append([]string{"relay", "restore", backup}, strings.Fields(hint[1])...)...)

	defer startRelay(t, nil, nil, serve...).drain()
	s.Says(0, "kept", "relay", "handle", "list", "--data", data)
}
