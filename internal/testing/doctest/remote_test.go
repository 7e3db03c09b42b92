package doctest_test

import (
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

// examplePublicURL is the proxy's address in docs/remote.md.
const examplePublicURL = "https://ann.example"

var (
	tokenCommand = regexp.MustCompile(`(?m)^ace token create .*$`)
	serveCommand = regexp.MustCompile(`(?m)^ace api serve .*$`)
	// imageCommand matches the lines of a Dockerfile that run ace.
	imageCommand = regexp.MustCompile(`(?m)^RUN (ace .*)$`)
)

// TestRemoteGuide runs docs/remote.md behind a proxy with TLS. The commands of its Dockerfile
// run in a home directory without an identity.
func TestRemoteGuide(t *testing.T) {
	t.Parallel()
	relay, server := testnet.Reserve(t).String(), testnet.Reserve(t).String()
	proxy := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server}))
	defer proxy.Close()
	authority := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw}), 0o600))

	blocks := readPage(t, "docs/team.md").blocks[:2] // the relay and the room
	for _, b := range readPage(t, "docs/remote.md").blocks {
		if !b.skip {
			blocks = append(blocks, b)
		}
	}
	addresses := strings.NewReplacer(exampleAddress, relay, examplePublicURL, proxy.URL)
	for i, b := range blocks {
		code := addresses.Replace(b.code)
		switch b.language {
		case "console":
			code = tokenCommand.ReplaceAllString(consoleScript(code), `ACE_TOKEN=$$($0)`)
			code = serveCommand.ReplaceAllString(code, "$0 --http "+server+" >api.log &\nuntil [ -s api.log ]; do kill -0 $$!; sleep 0.1; done")
		case "dockerfile":
			// The client's hook must then reach the server with the token.
			code = consoleScript(imageCommand.ReplaceAllString(code, "vm$$ $1") + fmt.Sprintf(
				`vm$ ace config set network.ca_file %q; ACE_MCP_TOKEN=$ACE_TOKEN ace mcp hook claude-code --http %s </dev/null; cat .mcp.json`, authority, proxy.URL))
			blocks[i].expect = []string{proxy.URL + "/mcp"}
		}
		blocks[i].code = code
	}
	checkSession(t, blocks, "CURL_CA_BUNDLE="+authority)
}
