package relaycmd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// writeKeyPair writes a certificate for relay.example and its key into dir.
func writeKeyPair(t *testing.T, dir string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	clitest.Must(t, err)
	template := &x509.Certificate{DNSNames: []string{"relay.example"}, NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	clitest.Must(t, err)
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	clitest.Must(t, err)
	for name, block := range map[string]*pem.Block{"tls.crt": {Type: "CERTIFICATE", Bytes: cert}, "tls.key": {Type: "PRIVATE KEY", Bytes: pkcs8}} {
		clitest.Must(t, os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600))
	}
}

// applyFSGroup gives a group access to everything in dir, as Kubernetes does on
// every mount of a volume.
func applyFSGroup(t *testing.T, dir string, gid int, access fs.FileMode) {
	t.Helper()
	clitest.Must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		mode := info.Mode() | access
		if info.IsDir() {
			mode |= fs.ModeSetgid | 0o110
		}
		clitest.Must(t, os.Chown(path, -1, gid))
		return os.Chmod(path, mode)
	}))
}

// The relay runs as an arbitrary user without HOME. Root owns its volume and its
// TLS secret, which is behind symlinks.
func TestRelayInAContainer(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to prepare files for another user")
	}
	t.Parallel()
	const id = 54321
	dir, err := os.MkdirTemp("", "ace-pod-") // t.TempDir is closed to other users
	clitest.Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	clitest.Must(t, os.Chmod(dir, 0o755))
	program, data, secret := filepath.Join(dir, "ace"), filepath.Join(dir, "data"), filepath.Join(dir, "..data")
	self, err := os.Executable()
	clitest.Must(t, err)
	clitest.Must(t, exec.Command("install", "-m", "755", self, program).Run())
	clitest.Must(t, os.Mkdir(data, 0o755))
	clitest.Must(t, os.Mkdir(secret, 0o755))
	writeKeyPair(t, secret)
	applyFSGroup(t, secret, id, 0o440)
	for _, name := range []string{"tls.crt", "tls.key"} {
		clitest.Must(t, os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)))
	}
	ace := func(args ...string) string {
		t.Helper()
		c := exec.Command(program, append([]string{"relay"}, args...)...)
		c.Dir, c.SysProcAttr = dir, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: id, Gid: id}}
		c.Env = []string{
			"ACE_RELAY_DATA=" + data, "ACE_RELAY_PUBLIC_URL=https://relay.example", "ACE_RELAY_LISTEN=127.0.0.1:0",
			"ACE_RELAY_TLS_CERT=tls.crt", "ACE_RELAY_TLS_KEY=tls.key", "XDG_RUNTIME_DIR=" + data,
		}
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("ace relay %s: %v: %s", strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	serveAnd := func(args ...string) string {
		t.Helper()
		return ace(append([]string{"serve", "--dev", "--exec", "--", program, "relay"}, args...)...)
	}

	applyFSGroup(t, data, id, 0o660)
	ace("check-config", "--strict")
	serveAnd("handle", "reserve", "admin")
	serveAnd("backup", "-o", "data/relay.backup")
	if info, err := os.Stat(filepath.Join(data, "relay.db")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the new database is not owner-only: %v, %v", info, err)
	}

	applyFSGroup(t, data, id, 0o660)
	ace("verify")
	ace("restore", "data/relay.backup", "--force", "--yes", "--confirm", "data")
	applyFSGroup(t, data, id, 0o660)
	if out := serveAnd("handle", "list"); !strings.Contains(out, "admin") {
		t.Errorf("the reservation is gone: %s", out)
	}
}
