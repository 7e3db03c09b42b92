package bench

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// BenchmarkAPISend compares ace api serve with the command line. Each side has its own
// identity with unencrypted keys, and a send ends when the relay has accepted it.
//
// "one" reports the median time of a call ÷ that of an ace send process. "concurrent"
// reports the rate of 16 clients ÷ that of ace send --batch, for 960 messages to one peer.
func BenchmarkAPISend(b *testing.B) {
	const clients = 16
	messages := testsize.Bench(960, clients)
	k := newMCPKit(b, "api", "command")
	send := k.api(b, "api")
	peers := 0
	newPeer := func(b *testing.B) string { // with an empty queue at the relay
		peers++
		name := fmt.Sprint("peer", peers)
		id := k.output(b, "", "init", "--yes", "--name", name, "--relay", "dev", "--contact", "open", "--accept", "text", "--jq", ".ace_id")
		k.output(b, "", "--as", "api", "connect", id)
		k.output(b, "", "--as", "command", "connect", id)
		k.output(b, "", "--as", name, "pull")
		k.output(b, "", "--as", "api", "wait", "contact", id)
		k.output(b, "", "--as", "command", "wait", "contact", id)
		return id
	}
	b.Run("one", func(b *testing.B) {
		peer := newPeer(b)
		var calls, processes []time.Duration
		for range messages / 5 * b.N {
			processes = append(processes, k.run(b, k.ace, "--as", "command", "send", peer, "hello"))
			start := time.Now()
			must(b, send(peer))
			calls = append(calls, time.Since(start))
		}
		b.ReportMetric(micro(median(calls)), "call-µs")
		b.ReportMetric(micro(median(processes)), "process-µs")
		b.ReportMetric(micro(median(calls))/micro(median(processes)), "ratio")
	})
	b.Run("concurrent", func(b *testing.B) {
		var concurrent, batches []time.Duration
		for b.Loop() {
			peer := newPeer(b)
			start := time.Now()
			out := k.output(b, strings.Repeat(`{"to":"`+peer+`","body":{"message":"hello"}}`+"\n", messages), "--as", "command", "send", "--batch", "-", "--json")
			if batches = append(batches, time.Since(start)); strings.Count(out, `"relayed"`) < messages {
				b.Fatalf("the batch was not relayed: %.500s", out)
			}
			var running sync.WaitGroup
			start = time.Now()
			for range clients {
				running.Go(func() {
					for range messages / clients {
						if err := send(peer); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			running.Wait()
			concurrent = append(concurrent, time.Since(start))
		}
		b.ReportMetric(float64(messages)/median(concurrent).Seconds(), "api-sends/s")
		b.ReportMetric(float64(messages)/median(batches).Seconds(), "batch-sends/s")
		b.ReportMetric(micro(median(batches))/micro(median(concurrent)), "ratio")
	})
}

// output runs ace with an input and returns what it prints.
func (k *mcpKit) output(b *testing.B, input string, args ...string) string {
	b.Helper()
	var log strings.Builder
	cmd := exec.Command(k.ace, args...)
	cmd.Env, cmd.Stdin, cmd.Stderr = k.env, strings.NewReader(input), &log
	out, err := cmd.Output()
	if err != nil {
		b.Fatalf("ace %v: %v\n%.1000s", args, err, log.String())
	}
	return strings.TrimSpace(string(out))
}

// api starts ace api serve for an identity and returns a function that sends a text.
func (k *mcpKit) api(b *testing.B, name string) (send func(to string) error) {
	b.Helper()
	token := k.output(b, "", "--as", name, "token", "create", "bench")
	server := exec.Command(k.ace, "--as", name, "api", "serve", "--http", "0")
	server.Env = k.env
	out, err := server.StdoutPipe()
	must(b, err)
	must(b, server.Start())
	client := &http.Transport{MaxIdleConnsPerHost: 64}
	b.Cleanup(func() {
		client.CloseIdleConnections()
		_ = server.Process.Signal(syscall.SIGTERM)
		_ = server.Wait()
	})
	url, err := bufio.NewReader(out).ReadString('\n')
	must(b, err)
	return func(to string) error {
		body := strings.NewReader(`{"to":"` + to + `","type":"ace:text:1","body":{"message":"hello"}}`)
		request, err := http.NewRequest(http.MethodPost, strings.TrimSpace(url)+"/v1/tools/ace_send", body)
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+token)
		response, err := client.RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		var result map[string]any
		if err := json.NewDecoder(response.Body).Decode(&result); err != nil || result["state"] != "relayed" {
			return fmt.Errorf("not relayed: %v, %v", result, err)
		}
		return nil
	}
}
