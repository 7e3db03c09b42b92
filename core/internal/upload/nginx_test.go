package upload_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/internal/testing/pgtest"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// nginxConfig leaves the body limit and the buffering at their defaults.
const nginxConfig = `
daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events {}
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
  server { listen 127.0.0.1:%d; location / { proxy_pass http://%s; } }
}`

func TestBehindNginx(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	program, err := exec.LookPath("nginx")
	if err != nil {
		t.Skip("nginx is not installed")
	}
	port, dir := testnet.Reserve(t).Port, t.TempDir()
	r := startRelay(t, relaysvc.Config{PublicURL: fmt.Sprintf("http://127.0.0.1:%d", port)})
	config := filepath.Join(dir, "nginx.conf")
	must(t, os.WriteFile(config, fmt.Appendf(nil, nginxConfig, port, r.address), 0o600))
	nginx := exec.Command(program, "-p", dir, "-c", config)
	nginx.Stderr = t.Output()
	pgtest.EndWithParent(nginx)
	must(t, nginx.Start())
	defer func() {
		must(t, nginx.Process.Signal(syscall.SIGTERM))
		_ = nginx.Wait()
	}()
	var tooLarge atomic.Bool
	anyone := newUser(t, r.url, relayclient.Config{})
	pgtest.Eventually(t, "nginx to start", func() bool {
		_, err := anyone.Limit(t.Context(), r.url)
		return err == nil
	})
	id, data := upload.NewID(), random(40<<20+3)
	alice := newUser(t, r.url, relayclient.Config{Identity: register(t, r.url).id, Trace: func(e relayclient.Exchange) {
		if e.Status == 413 {
			tooLarge.Store(true)
		}
	}})
	must(t, alice.put(t, id, data))
	anyone.wantContent(t, id, data)
	must(t, alice.Release(t.Context(), r.url, id, now()))
	anyone.wantGone(t, id, len(data))
	if tooLarge.Load() {
		t.Error("a piece exceeded the default body limit")
	}
}
