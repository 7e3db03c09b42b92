package upload_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/internal/testing/pgtest"
	"github.com/ace-toolkit/ace/relaysvc"
)

func TestRelayOnSQLite(t *testing.T) {
	t.Parallel()
	testRelay(t, func(*testing.T) relaysvc.Config { return relaysvc.Config{} })
}

func TestRelayOnPostgres(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t)
	testRelay(t, func(t *testing.T) relaysvc.Config {
		return relaysvc.Config{Database: relaysvc.Database{URL: relaysvc.DatabaseURL(server.Schema(t))}}
	})
}

func testRelay(t *testing.T, config func(*testing.T) relaysvc.Config) {
	for name, test := range map[string]func(*testing.T, relaysvc.Config){
		"quotas": testQuotas, "off": testOff, "room for packets": testRoom, "owners": testOwners, "downloads": testDownloads,
		"suspend and purge": testSuspendAndPurge, "expiry": testExpiry, "resume": testResume, "backup": testBackup,
	} {
		t.Run(name, func(t *testing.T) { test(t, config(t)) })
	}
}

func fetch(t *testing.T, url string) (http.Header, string) {
	t.Helper()
	res, err := http.Get(url)
	must(t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	must(t, err)
	return res.Header, string(body)
}

// wantStored checks the metrics and the data folder.
func (r *relay) wantStored(t *testing.T, count, size int) {
	t.Helper()
	_, page := fetch(t, "http://"+r.address+"/metrics")
	for _, want := range []string{fmt.Sprintf("\nace_relay_uploads %d\n", count), fmt.Sprintf("\nace_relay_upload_bytes %d\n", size)} {
		if !strings.Contains(page, want) {
			t.Errorf("the metrics lack %q", want)
		}
	}
	if files, _ := os.ReadDir(r.config.DBPath + "-uploads"); len(files) > 2*count {
		t.Errorf("%d files for %d uploads", len(files), count)
	}
}

func (u *user) wantGone(t *testing.T, id string, size int) {
	t.Helper()
	_, err := u.get(t, id, 0, size)
	wantError(t, err, upload.ErrGone)
}

// interrupt uploads a part of data, and returns how much the relay has confirmed.
func (u *user) interrupt(t *testing.T, id string, data []byte) (confirmed int64) {
	t.Helper()
	c := content(id, data)
	c.Data = bytes.NewReader(data[:len(data)/2])
	c.Progress = func(done int64) { confirmed = done }
	err := u.Put(t.Context(), u.url, c, now)
	wantError(t, err, fault.StorageFailed)
	wantError(t, err, io.ErrUnexpectedEOF)
	return confirmed
}

func testQuotas(t *testing.T, c relaysvc.Config) {
	c.Uploads = relaysvc.Uploads{IdentityBytes: 100_000, TotalBytes: 150_000}
	r := startRelay(t, c)
	alice, bob, first := register(t, r.url), register(t, r.url), upload.NewID()
	wantError(t, alice.put(t, first, random(100_001)), upload.ErrRefused)
	must(t, alice.put(t, first, random(100_000)))
	must(t, alice.put(t, first, random(100_000)))
	wantError(t, alice.put(t, upload.NewID(), random(1)), upload.ErrRefused)
	wantError(t, bob.put(t, upload.NewID(), random(50_001)), upload.ErrRefused)
	must(t, bob.put(t, upload.NewID(), random(50_000)))
	r.wantStored(t, 2, 150_000)
	must(t, alice.Release(t.Context(), r.url, first, now()))
	must(t, bob.put(t, upload.NewID(), random(50_000)))
	r.wantStored(t, 2, 100_000)
}

func testOff(t *testing.T, c relaysvc.Config) {
	r := startRelay(t, c)
	alice, id := register(t, r.url), upload.NewID()
	must(t, alice.put(t, id, random(10)))
	r.stop()
	r.config.Uploads.Off = true
	r = startRelay(t, r.config)
	alice.url = r.url
	if limit, err := alice.Limit(t.Context(), r.url); limit != 0 || err != nil {
		t.Errorf("limit %d, %v", limit, err)
	}
	wantError(t, alice.put(t, upload.NewID(), random(10)), upload.ErrRefused)
	alice.wantGone(t, id, 10)
	must(t, alice.Release(t.Context(), r.url, id, now()))
	r.wantStored(t, 0, 0)
}

func testRoom(t *testing.T, c relaysvc.Config) {
	c.Uploads = relaysvc.Uploads{IdentityBytes: 1 << 49, TotalBytes: 1 << 49}
	big := content(upload.NewID(), nil)
	big.Size = 1 << 49 // more than any disk has
	if c.Database.URL != "" {
		c.Database.MaxBytes, big.Size = 4<<20, 3<<20+1
	}
	r := startRelay(t, c)
	alice := register(t, r.url)
	wantError(t, alice.Put(t.Context(), r.url, big, now), upload.ErrRefused)
	id, data := upload.NewID(), random(500_000)
	alice.interrupt(t, id, data)
	if c.Database.URL == "" {
		must(t, r.Reload(relaysvc.Limits{DiskFloor: 1 << 60}))
		wantError(t, alice.put(t, id, data), upload.ErrRefused)
	}
	must(t, alice.Release(t.Context(), r.url, id, now()))
	r.wantStored(t, 0, 0)
}

func testOwners(t *testing.T, c relaysvc.Config) {
	r := startRelay(t, c)
	alice, bob, id, data := register(t, r.url), register(t, r.url), upload.NewID(), random(5000)
	stranger := newUser(t, r.url, relayclient.Config{Identity: newIdentity(t)})
	wantError(t, stranger.put(t, id, data), fault.NotRegistered)
	must(t, alice.put(t, id, data))
	wantError(t, alice.put(t, id, data[1:]), upload.ErrRefused)
	wantError(t, bob.put(t, id, data), upload.ErrRefused)
	must(t, bob.Release(t.Context(), r.url, id, now()))
	stranger.wantContent(t, id, data)
	header, _ := fetch(t, r.url+"/v1/uploads/"+id+"?offset=0&length=9999")
	for name, want := range map[string]string{
		"Content-Type": "application/octet-stream", "Content-Disposition": "attachment", "Content-Length": "5000",
		"X-Content-Type-Options": "nosniff", "Cache-Control": "no-store",
	} {
		if header.Get(name) != want {
			t.Errorf("%s: %q, want %q", name, header.Get(name), want)
		}
	}
}

func testDownloads(t *testing.T, c relaysvc.Config) {
	r := startRelay(t, c)
	alice, id, data := register(t, r.url), upload.NewID(), random(1<<20)
	download := func(times int) {
		for range times {
			alice.wantContent(t, id, data)
		}
		alice.wantGone(t, id, len(data))
	}
	must(t, alice.put(t, id, data))
	download(4)
	more := content(id, data)
	more.Recipients, more.Data = 2, bytes.NewReader(nil) // adding a recipient uploads nothing
	must(t, alice.Put(t.Context(), r.url, more, now))
	download(3)
	wantError(t, alice.Put(t.Context(), r.url, more, now), io.ErrUnexpectedEOF) // the relay wants the content again
	must(t, alice.put(t, id, data))
	alice.wantContent(t, id, data)
}

func testSuspendAndPurge(t *testing.T, c relaysvc.Config) {
	r := startRelay(t, c)
	alice, bob, id, data := register(t, r.url), register(t, r.url), upload.NewID(), random(200_000)
	must(t, alice.put(t, id, data))
	alice.interrupt(t, upload.NewID(), data)
	must(t, bob.put(t, upload.NewID(), data))
	must(t, r.Operator().Suspend(t.Context(), alice.id.ACEID(), true))
	must(t, r.Operator().Collect(t.Context()))
	bob.wantGone(t, id, len(data))
	wantError(t, alice.put(t, upload.NewID(), data), upload.ErrRefused)
	must(t, r.Operator().Suspend(t.Context(), alice.id.ACEID(), false))
	bob.wantContent(t, id, data)
	must(t, r.Operator().Purge(t.Context(), alice.id.ACEID()))
	bob.wantGone(t, id, len(data))
	r.wantStored(t, 1, len(data))
	must(t, bob.relays.Unregister(t.Context(), r.url, now()+1))
	r.wantStored(t, 0, 0)
}

func testExpiry(t *testing.T, c relaysvc.Config) {
	var clock atomic.Int64
	clock.Store(now())
	c.Clock = clock.Load
	r := startRelay(t, c)
	alice, id, data := register(t, r.url), upload.NewID(), random(200_000)
	must(t, alice.put(t, id, data))
	alice.interrupt(t, upload.NewID(), data)
	clock.Add(7*24*3600 - 1)
	must(t, r.Operator().Collect(t.Context()))
	alice.wantContent(t, id, data)
	clock.Add(1)
	must(t, r.Operator().Collect(t.Context()))
	alice.wantGone(t, id, len(data))
	r.wantStored(t, 0, 0)
}

// countingReader counts the bytes that are read from it.
type countingReader struct {
	io.ReaderAt
	read atomic.Int64
}

func (c *countingReader) ReadAt(p []byte, offset int64) (int, error) {
	c.read.Add(int64(len(p)))
	return c.ReaderAt.ReadAt(p, offset)
}

func testResume(t *testing.T, c relaysvc.Config) {
	r := startRelay(t, c)
	alice, id, data := register(t, r.url), upload.NewID(), random(4<<20+5)
	confirmed := alice.interrupt(t, id, data)
	alice.wantGone(t, id, len(data))
	r.stop()
	r = startRelay(t, r.config)
	alice = newUser(t, r.url, relayclient.Config{Identity: alice.id})
	rest := content(id, data)
	counted := &countingReader{ReaderAt: rest.Data}
	rest.Data = counted
	must(t, alice.Put(t.Context(), r.url, rest, now))
	if confirmed == 0 || counted.read.Load() > rest.Size-confirmed {
		t.Errorf("uploaded %d of %d bytes after %d were confirmed", counted.read.Load(), rest.Size, confirmed)
	}
	alice.wantContent(t, id, data)
}

func testBackup(t *testing.T, c relaysvc.Config) {
	r := startRelay(t, c)
	id, data := upload.NewID(), random(100_000)
	must(t, register(t, r.url).put(t, id, data))
	path := filepath.Join(t.TempDir(), "backup")
	_, err := r.Operator().Backup(t.Context(), path)
	must(t, err)
	backup, err := os.ReadFile(path)
	must(t, err)
	if bytes.Contains(backup, data[:32]) || bytes.Contains(backup, []byte(id)) {
		t.Error("the backup contains the upload")
	}
}

func TestCancelledPutStopsReading(t *testing.T) {
	t.Parallel()
	r := startRelay(t, relaysvc.Config{})
	ctx, cancel := context.WithCancel(t.Context())
	c := content(upload.NewID(), random(8<<20))
	c.Progress = func(int64) { cancel() }
	err := register(t, r.url).Put(ctx, r.url, c, now)
	if !errors.Is(err, context.Canceled) || errors.Is(err, upload.ErrRefused) {
		t.Errorf("got %v", err)
	}
}

func TestTraceOmitsTheID(t *testing.T) {
	t.Parallel()
	r := startRelay(t, relaysvc.Config{})
	var paths []string
	u := newUser(t, r.url, relayclient.Config{Trace: func(e relayclient.Exchange) { paths = append(paths, e.Path) }})
	u.wantGone(t, upload.NewID(), 1)
	if want := "/v1/uploads/ID?offset=0&length=1"; len(paths) != 1 || paths[0] != want {
		t.Errorf("got %q, want %q", paths, want)
	}
}

func TestPostgresInstancesShareUploads(t *testing.T) {
	t.Parallel()
	database := relaysvc.Database{URL: relaysvc.DatabaseURL(pgtest.Start(t).URL())}
	balancer := httptest.NewUnstartedServer(nil)
	url := "http://" + balancer.Listener.Addr().String()
	var instances []*relay
	for range 3 {
		instances = append(instances, startRelay(t, relaysvc.Config{PublicURL: url, Database: database}))
	}
	var turn atomic.Int64
	balancer.Config.Handler = &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", instances[turn.Add(1)%3].address
	}}
	balancer.Start()
	defer balancer.Close()
	alice, id, data := register(t, url), upload.NewID(), random(12<<20+1)
	must(t, alice.put(t, id, data))
	alice.wantContent(t, id, data)
	must(t, alice.Release(t.Context(), url, id, now()))
	for _, r := range instances {
		r.wantStored(t, 0, 0)
	}
}
