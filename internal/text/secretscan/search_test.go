package secretscan

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func search(data []byte, size int) Finding {
	var s Search
	for part := range slices.Chunk(data, size) {
		s.Add(part)
	}
	return s.Finish()
}

// credentialExamples maps texts to their kinds. The values are assembled here, so that the
// repository contains none.
func credentialExamples() map[string]string {
	mixed := func(n int) string { return strings.Repeat("aB3dE6gH9k", 20)[:n] }
	hex := func(n int) string { return strings.Repeat("0123456789abcdef", 4)[:n] }
	der, _ := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	header := func(kind string) string { return "-----BEGIN " + kind + "-----\n" }
	const private = "a private key"
	examples := map[string]string{}
	for kind, texts := range map[string][]string{
		private: {
			key, strconv.Quote(key), "+" + strings.ReplaceAll(key, "\n", "\r\n+"), strings.ReplaceAll(key, "\n", " "),
			header("OPENSSH PRIVATE KEY") + mixed(70), header("PGP PRIVATE KEY BLOCK") + "Version: 2\n\n" + mixed(64),
			header("RSA PRIVATE KEY") + "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC," + hex(32) + "\n\n" + mixed(64),
			"PuTTY-User-Key-File-" + "3: ssh-ed25519\nEncryption: none", "AGE-SECRET-KEY-1" + strings.ToUpper(mixed(58)),
		},
		"an AWS access key": {"id=AKIA" + strings.ToUpper(mixed(16))},
		"an AWS secret key": {
			"aws_secret_access_key = " + mixed(40), `"SecretAccessKey": "` + mixed(40), "{ secretAccessKey: '" + mixed(40) + "' }",
			"aws configure set aws_secret_access_key " + mixed(40), "AWS Secret Access Key [None]: " + mixed(40),
			"<SecretAccessKey>" + mixed(40) + "</", ":secret_access_key => '" + mixed(40),
		},
		"an AWS session token":      {"AWS_SESSION_TOKEN=" + mixed(200)},
		"an Amazon Bedrock API key": {"ABSK" + mixed(127) + "=", "bedrock-api-key-" + mixed(200)},
		"an Azure shared access signature": {
			"/b?sp=r&sv=2022-11-02&sr=b&sig=" + mixed(20) + "%2B" + mixed(22) + "%3D", "?sig=" + mixed(43) + `=\u0026sv=2022-11-02`,
		},
		"a Google refresh token":  {`"refresh_token": "1//0` + mixed(99)},
		"a GitLab session cookie": {"_gitlab_session=" + hex(32)},
		"a Stripe webhook secret": {"whsec_" + mixed(32), "whsec_" + hex(64)},
		"a webhook secret":        {"whsec_" + mixed(43) + "="},
		"an Azure storage key":    {"AccountKey=" + mixed(86) + "=="},
		"a Google API key":        {"?key=AIza" + mixed(35), "KEY=AQ." + mixed(50)},
		"a Google OAuth secret":   {"GOCSPX-" + mixed(28)},
		"a Google access token":   {"ya29." + mixed(100)},
		"a DigitalOcean token":    {"dop_v1_" + hex(64)},
		"a GitHub token":          {"ghp_" + mixed(36), `"a\nghs_` + mixed(36), "ghs_12_eyJ" + mixed(40), "github_pat_" + mixed(22) + "_" + mixed(59)},
		"a GitLab token":          {"glpat-" + mixed(20), "glcbt-64_" + mixed(20), "glagent-" + mixed(50), "gloas-" + hex(64), "glpat-here" + mixed(16)},
		"an npm token":            {"_authToken=npm_" + mixed(36)},
		"a PyPI token":            {"pypi-AgE" + mixed(90)},
		"a RubyGems key":          {"rubygems_" + hex(48)},
		"a Docker token":          {"dckr_pat_" + mixed(27), "dckr_oat_" + mixed(32)},
		"an Anthropic API key":    {"sk-ant-api03-" + mixed(95)},
		"an OpenAI API key":       {"sk-proj-" + mixed(120), "sk-" + mixed(20) + "T3BlbkFJ" + mixed(20)},
		"an OpenRouter API key":   {"sk-or-v1-" + hex(64)},
		"a Groq API key":          {"gsk_" + mixed(52)},
		"a Hugging Face token":    {"hf_" + mixed(34)},
		"a Slack token":           {"xoxb-" + "1234567890-1234567890-" + mixed(24)},
		"a Slack webhook":         {"https://hooks.slack.com/services/T01/B02/" + mixed(24), "https://hooks.slack.com/triggers/E01/234/" + strings.Repeat("5f0c", 8), "hooks.slack.com/workflows/T01/A02/345/" + mixed(24)},
		"a Stripe key":            {"sk_live_" + mixed(24)},
		"a SendGrid key":          {"SG." + mixed(22) + "." + mixed(43)},
		"a Shopify token":         {"shpat_" + hex(32)},
		"a Linear API key":        {"lin_api_" + mixed(40)},
		"a Vault token":           {"hvs." + mixed(95), "Initial Root Token: hvs." + mixed(24), "hvr." + mixed(24)},
		"a Tailscale key":         {"tskey-auth-" + mixed(12) + "-" + mixed(32)},
		"a JSON Web Token":        {"Bearer eyJ" + mixed(30) + ".eyJ" + mixed(200) + "." + mixed(43)},
		"an API token":            {"ace_mcp_" + hex(64)},
		"": {
			"commit " + hex(40), "3f2b8c1e-9d4a-4e6b-8a7c-5d1e2f3a4b5c", "ace:sha256:" + hex(64), "acereg1." + hex(32) + ".aHR0cA",
			header("CERTIFICATE") + mixed(64), header("PUBLIC KEY") + mixed(64), header("PRIVATE KEY") + "...\n-----END PRIVATE KEY-----",
			"AKIAIOSFODNN7EXAMPLE", "ghp_" + strings.Repeat("x", 36), "npm_config_cache", "FAQ." + mixed(50), "task-proj-" + mixed(50), mixed(9) + "AIza" + mixed(60),
			`password := os.Getenv("AWS_SECRET_ACCESS_KEY")`,
			"glpat-your-token-here", "glpat-your-personal-access-token", "glpat-REPLACE_WITH_YOUR_TOKEN", "hvs.YourVaultRootTokenGoesHere",
			"sk-ant-api03-put-your-own-anthropic-api-key-right-here", "whsec_" + strings.Repeat("0", 32),
			"?sv=2022-11-02&sig=<signature>", "?sig=" + mixed(43) + "=", "/ABSK" + mixed(200) + mixed(200),
		},
	} {
		for _, text := range texts {
			examples[text] = kind
		}
	}
	return examples
}

func TestSearchNamesKindAndLine(t *testing.T) {
	t.Parallel()
	for text, kind := range credentialExamples() {
		for _, lines := range []int{0, credentialReach - 3, 2*credentialReach - 9} {
			want := Finding{kind, int64(lines) + 1}
			if kind == "" {
				want = Finding{}
			}
			data := strings.Repeat("\n", lines) + text + strings.Repeat("\n", lines)
			for _, size := range []int{1, 1000, 1 << 20} {
				if got := search([]byte(data), size); got != want {
					t.Errorf("%q in parts of %d: %v, want %v", text, size, got, want)
				}
			}
		}
		if got := search([]byte("\xff\xfe"+strings.Join(strings.Split(text, ""), "\x00")), 1); got.Kind != kind {
			t.Errorf("%q as UTF-16: %v, want %q", text, got, kind)
		}
	}
}

func TestARandomTokenIsNoPlaceholder(t *testing.T) {
	t.Parallel()
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	random, value := rand.New(rand.NewPCG(1, 2)), make([]byte, 20) // the shortest format
	for range 20000 {
		for i := range value {
			value[i] = alphabet[random.IntN(len(alphabet))]
		}
		if isPlaceholder(value) {
			t.Errorf("%s counts as a placeholder", value)
		}
	}
}

func TestOwnSourcePasses(t *testing.T) {
	t.Parallel()
	files := 0
	err := filepath.WalkDir("../../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "testdata", "node_modules"}, d.Name()): // fixtures have real keys
			return fs.SkipDir
		case !slices.Contains([]string{".go", ".md", ".sql", ".sh", ".py", ".ts", ".js", ".mjs", ".yml", ".toml", ".sum"}, filepath.Ext(path)):
			return nil
		}
		text, err := os.ReadFile(path)
		hasKeyFile := strings.HasSuffix(path, "_test.go") && In(text) == IdentityKey
		if found := First(text); found.Kind != "" && !hasKeyFile {
			t.Errorf("%s:%d has %s", path, found.Line, found.Kind)
		}
		files++
		return err
	})
	if err != nil || files < 500 {
		t.Errorf("searched %d files: %v", files, err)
	}
}

func FuzzSearch(f *testing.F) {
	for text := range credentialExamples() {
		f.Add([]byte(text), uint16(5), uint16(2*credentialReach-9))
	}
	f.Fuzz(func(t *testing.T, text []byte, size, margin uint16) {
		data := slices.Concat(make([]byte, margin), text, make([]byte, margin))
		if parts, whole := search(data, int(size)+1), First(data); parts != whole {
			t.Errorf("%v in parts, but %v at once", parts, whole)
		}
	})
}

func BenchmarkSearch(b *testing.B) {
	data := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{}).Read(data)
	b.SetBytes(int64(len(data)))
	for s := new(Search); b.Loop(); {
		s.Add(data)
	}
}
