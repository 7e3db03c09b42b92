package secretscan

import (
	"bytes"
	"regexp"
	"sync"
	"unicode"
)

// credential is a format of key or token: one of some literals of at least two bytes, and
// the pattern that follows it.
type credential struct {
	name  string
	start []byte
	rest  func(text []byte) []byte // returns the value with which text continues, or nil
}

const (
	alnum   = `[A-Za-z0-9]`
	urlSafe = `[A-Za-z0-9_-]`
	// assigned leads from a name to its value in code or a configuration file.
	assigned = `[\s"'\\]*(?:=>|:=|[:=])[\s"'\x60\\]*`
	// follows does so in a command line, a call, an XML element or the prompt of aws configure.
	follows = `(?: \[[^\]]{1,24}\]:)?[ "'\\(,>]+`

	endOfBase64  = `(?:[^A-Za-z0-9+/]|$)`
	sasVersion   = `20[0-9]{2}-[0-9]{2}-[0-9]{2}`
	sasSignature = `(?:` + base64 + `|%2[BbFf]){43}(?:=|%3[Dd])` // an HMAC-SHA256
)

// credentialIndex finds credentials by their first two bytes.
type credentialIndex struct {
	byFirst [256][]credential
	starts  [1 << 16]bool
}

var credentials = sync.OnceValue(func() *credentialIndex {
	x := new(credentialIndex)
	x.insert(credential{"a private key", []byte(pemBegin), pemKey})
	x.add("a private key", `[23]: [a-z0-9-]+[^\n]*\n?[^\n]*Encryption: `, "PuTTY-User-Key-File-")
	x.add("a private key", `[0-9A-Z]{58}`, "AGE-SECRET-KEY-1")
	x.add("an AWS access key", `[A-Z0-9]{16}\b`, "AKIA", "ASIA")
	x.add("an AWS secret key", `(?:`+assigned+base64+`{40}|`+follows+base64+`{40}`+endOfBase64+`)`,
		"secret_access_key", "SECRET_ACCESS_KEY", "SecretAccessKey", "secretAccessKey", "secret-access-key",
		"Secret Access Key", "Secret access key", "aws_secret_key", "AWS_SECRET_KEY")
	x.add("an AWS session token", assigned+base64+`{100}`, "aws_session_token", "AWS_SESSION_TOKEN")
	x.add("an Amazon Bedrock API key", base64+`{109,269}`+endOfBase64, "ABSK")
	x.add("an Amazon Bedrock API key", base64+`{100}`, "bedrock-api-key-")
	// The query of a SAS has a version and a signature, in either order.
	x.add("an Azure shared access signature", sasVersion+`\S*?sig=`+sasSignature, "sv=")
	x.add("an Azure shared access signature", sasSignature+`\S*?sv=`+sasVersion, "sig=")
	x.add("an Azure storage key", base64+`{86}==`, "AccountKey=")
	x.add("a Google API key", urlSafe+`{35}`, "AIza")
	x.add("a Google API key", urlSafe+`{40}`, "AQ.")
	x.add("a Google OAuth secret", urlSafe+`{28}`, "GOCSPX-")
	x.add("a Google access token", urlSafe+`[\w.-]{50}`, "ya29.")
	x.add("a Google refresh token", urlSafe+`{40}`, "1//0", `1\/\/0`)
	x.add("a DigitalOcean token", `[0-9a-f]{64}`, "dop_v1_", "doo_v1_", "dor_v1_")
	x.add("a GitHub token", alnum+`{36}`, "ghp_", "gho_", "ghu_", "ghs_", "ghr_")
	x.add("a GitHub token", alnum+`{22}_`+alnum+`{59}`, "github_pat_")
	x.add("a GitHub token", `[0-9]+_eyJ[\w.-]{36}`, "ghs_") // a stateless installation token
	x.add("a GitLab token", urlSafe+`{20}`, "glpat-", "gloas-", "gldt-", "glrt-", "glrtr-", "glcbt-", "glptt-",
		"glft-", "glimt-", "glagent-", "glwt-", "glsoat-", "glffct-", "GR1348941")
	x.add("a GitLab session cookie", `[0-9a-f]{32}`, "_gitlab_session=")
	x.add("an npm token", alnum+`{36}\b`, "npm_")
	x.add("a PyPI token", urlSafe+`{50}`, "pypi-AgE")
	x.add("a RubyGems key", `[0-9a-f]{48}`, "rubygems_")
	x.add("a Docker token", urlSafe+`{27}`, "dckr_pat_", "dckr_oat_")
	x.add("an Anthropic API key", `[a-z]+[0-9]{2}-`+urlSafe+`{40}`, "sk-ant-")
	x.add("an OpenAI API key", `(?:(?:proj|svcacct|admin)-`+urlSafe+`{40}|`+alnum+`{20}T3BlbkFJ`+alnum+`{20})`, "sk-")
	x.add("an OpenRouter API key", `[0-9a-f]{64}`, "sk-or-v1-")
	x.add("a Groq API key", alnum+`{52}`, "gsk_")
	x.add("a Hugging Face token", alnum+`{34}\b`, "hf_")
	x.add("a Slack token", `[0-9]+-[A-Za-z0-9-]{20}`, "xoxb-", "xoxp-", "xoxa-", "xoxr-", "xoxs-", "xoxe-", "xapp-", "xwfp-")
	x.add("a Slack webhook", `T[A-Z0-9]+/B[A-Z0-9]+/`+alnum+`{24}`, "hooks.slack.com/services/")
	x.add("a Slack webhook", `[TE][A-Z0-9]+/[0-9]+/[0-9a-f]{32}`, "hooks.slack.com/triggers/")
	x.add("a Slack webhook", `[TE][A-Z0-9]+/A[A-Z0-9]+/[0-9]+/`+alnum+`{24}`, "hooks.slack.com/workflows/")
	x.add("a Stripe key", alnum+`{24}`, "sk_live_", "rk_live_")
	x.add("a SendGrid key", urlSafe+`{22}\.`+urlSafe+`{43}`, "SG.")
	x.add("a Shopify token", `[0-9a-f]{32}`, "shpat_", "shpss_", "shpca_", "shppa_")
	x.add("a Linear API key", alnum+`{40}`, "lin_api_")
	x.add("a Vault token", urlSafe+`{24}`, "hvs.", "hvb.", "hvr.") // a root token is the shortest
	x.add("a Tailscale key", `[a-z]+-`+alnum+`{8,}-`+alnum+`{20}`, "tskey-")
	x.add("a JSON Web Token", urlSafe+`{10,}\.eyJ`+urlSafe+`{10,}\.`+urlSafe+`{20}`, "eyJ")
	for _, s := range signatures().all {
		if s.kind != RegistrationCode { // an operator hands it to others
			x.insert(credential{s.kind.String(), s.start, finder(s.rest)})
		}
	}
	x.add("a Stripe webhook secret", alnum+`{32}`, "whsec_") // after the webhook secret of ace, which it also matches
	return x
})

func (x *credentialIndex) add(name, rest string, starts ...string) {
	pattern := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("^" + rest) })
	for _, start := range starts {
		x.insert(credential{name, []byte(start), finder(pattern)})
	}
}

// finder adapts a pattern, which is compiled when its literal is first seen.
func finder(pattern func() *regexp.Regexp) func([]byte) []byte {
	return func(text []byte) []byte { return pattern().Find(text) }
}

func (x *credentialIndex) insert(c credential) {
	x.byFirst[c.start[0]] = append(x.byFirst[c.start[0]], c)
	x.starts[pair(c.start[0], c.start[1])] = true
}

func pair(a, b byte) uint16 { return uint16(a) | uint16(b)<<8 }

// find returns the first credential that starts in data[from:to], or "". data[at:end] was enough
// to recognise it.
func (x *credentialIndex) find(data []byte, from, to int) (name string, at, end int) {
	for at = from; at < min(to, len(data)-1); at++ {
		if !x.starts[pair(data[at], data[at+1])] {
			continue
		}
		text := data[at:min(len(data), at+credentialReach)]
		for _, c := range x.byFirst[text[0]] {
			if !bytes.HasPrefix(text, c.start) {
				continue
			}
			if rest := c.rest(text[len(c.start):]); rest != nil && !isPlaceholder(rest) && (len(c.start) >= minStart || !continuesWord(data[:at])) {
				return c.name, at, at + len(c.start) + len(rest)
			}
		}
	}
	return "", 0, 0
}

// continuesWord reports whether before ends inside a word or encoded data, where a short
// literal occurs randomly. An escape sequence ends a word.
func continuesWord(before []byte) bool {
	n := len(before)
	if n == 0 {
		return false
	}
	last := before[n-1]
	return isAlnum(last) && !trailingEscape().Match(before[max(0, n-lookBehind):])
}

// trailingEscape matches an escape of a string literal, a URL or a terminal at the end of a text.
var trailingEscape = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:\\(?:.|x[[:xdigit:]]{2}|u[[:xdigit:]]{4})|%(?:25)?[[:xdigit:]]{2}|\[[0-9;:]*[mK])$`)
})

func isAlnum(b byte) bool { return b >= '0' && b <= '9' || b|0x20 >= 'a' && b|0x20 <= 'z' }

// isPlaceholder reports whether a value is written as documentation writes one.
func isPlaceholder(value []byte) bool {
	if bytes.Contains(value, []byte("EXAMPLE")) || bytes.Contains(value, []byte("xxxxxxxx")) || bytes.Contains(value, []byte("XXXXXXXX")) {
		return true
	}
	value = bytes.TrimFunc(value, func(r rune) bool { return r > unicode.MaxASCII || !isAlnum(byte(r)) })
	if len(value) > 0 && bytes.Count(value, value[:1]) == len(value) {
		return true
	}
	// A random value sometimes meets one of these conditions, but practically never both.
	return placeholderWord().Match(value) && onlyWords().Match(value)
}

var (
	placeholderWord = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)your|here|token|secret|example|sample|placeholder|replace|change|insert|redacted|dummy|fake`)
	})
	// onlyWords matches words in lower or camel case, or capitals with separators. The last
	// word may be cut off, because a pattern takes only a format's minimum length.
	onlyWords = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:(?:[A-Z]?[a-z]{2,}|[0-9]*[-_.][A-Za-z]?)+[A-Z]?[a-z]?[0-9]*|[A-Z0-9]+(?:[-_][A-Z0-9]+)+)$`)
	})
)
