package clientconfig

import (
	"bytes"
	"strings"
	"testing"
)

const json5Settings = `// it's mine: "all" of it
{
  agents: { defaults: { workspace: '~/w', $x_1 /* c */ : 'say "hi" \
 // it\'s no comment\x21' } },
  null: [0xFF, +1, .5, 5., -Infinity, NaN, 1e3, "\v\q",],
  mcp: { servers: { other: { command: 'x' }, ace: { timeout: 0x10, note: 'a\x21\'"' } } }, // last
  plugins: { allow: ['mine'] },
}
`

func TestOnlyOpenClawTakesJSON5(t *testing.T) {
	c := client(OpenClaw)
	apply := func(edits []Edit, text []byte) []byte {
		text, err := edits[0].Apply(text)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	install := c.Install(Setup{Server: stdio(t, c), Hook: &Hook{Args: []string{"ace"}}})
	written := apply(install, []byte(json5Settings))
	untouched, _, _ := strings.Cut(json5Settings, "{ timeout")
	for _, want := range []string{untouched, `"/bin/ace"`, `"timeout": 16`, `"note": "a!'\""`, "// last", "allow: ['mine',", `"ace-wake"`} {
		if !bytes.Contains(written, []byte(want)) {
			t.Errorf("%s is missing in %s", want, written)
		}
	}
	if again := apply(install, written); !bytes.Equal(again, written) {
		t.Errorf("a second run wrote %s", again)
	}
	if left := string(apply(c.Remove(), written)); !strings.Contains(left, "other: { command: 'x' }") || strings.Contains(left, `"ace`) {
		t.Errorf("left: %s", left)
	}
	for _, invalid := range []string{"{a: b}", "{a: 'b}", "{1a: 2}", "{a: 1 b: 2}"} {
		if _, err := c.Merge([]byte(invalid), stdio(t, c)); err == nil {
			t.Errorf("%s was accepted", invalid)
		}
	}
	if _, err := client("cursor").Merge([]byte("{a: 1}"), stdio(t, c)); err == nil {
		t.Error("cursor cannot read JSON5")
	}
}

func FuzzJSON5KeepsItsText(f *testing.F) {
	f.Add([]byte(json5Settings))
	f.Add([]byte("{a: 1} // end"))
	f.Fuzz(func(t *testing.T, old []byte) {
		text, err := client(OpenClaw).editJSON(old, func(node) error { return nil })
		if err == nil && len(bytes.TrimSpace(old)) > 0 && !bytes.Equal(bytes.TrimSuffix(text, []byte("\n")), bytes.TrimSuffix(old, []byte("\n"))) {
			t.Errorf("%q became %q", old, text)
		}
	})
}
