package relaysvc_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/relaysvc"
)

func selfSignedConfig(dir, url string) relaysvc.Config {
	return relaysvc.Config{PublicURL: url, SelfSigned: true, DBPath: filepath.Join(dir, "relay.db"), Clock: func() int64 { return time.Now().Unix() }}
}

func TestSelfSignedKeyLastsUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "relay")
	key := filepath.Join(dir, "self-signed.key")
	fingerprint := func(url string) string {
		t.Helper()
		s, err := relaysvc.New(selfSignedConfig(dir, url))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		return s.Fingerprint()
	}
	first := fingerprint("https://192.0.2.1:8420")
	if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 || !relayapi.IsFingerprint(first) {
		t.Fatal(first, info, err)
	}
	if moved := fingerprint("https://relay.internal"); moved != first {
		t.Error("the key changed with the address")
	}
	os.WriteFile(key, []byte("damaged"), 0o600)
	if _, err := relaysvc.New(selfSignedConfig(dir, "https://relay.internal")); err == nil || !strings.Contains(err.Error(), "is damaged") {
		t.Errorf("with a damaged key: %v", err)
	}
	os.Remove(key)
	if fingerprint("https://relay.internal") == first {
		t.Error("the key was not replaced")
	}
}

func TestJoinPageLoadsNothing(t *testing.T) {
	t.Parallel()
	s, err := relaysvc.New(selfSignedConfig(filepath.Join(t.TempDir(), "relay"), "https://relay.example/base"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/base/join", nil))
	page := w.Body.String()
	if w.Code != http.StatusOK || !strings.Contains(page, "ace join") || !strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "default-src 'none'") ||
		regexp.MustCompile(`(?i)<script|<link|<img|src=|href=`).MatchString(page) {
		t.Errorf("%d %v\n%s", w.Code, w.Header(), page)
	}
}
