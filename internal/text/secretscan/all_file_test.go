package secretscan

import (
	"archive/tar"
	"bytes"
	"slices"
	"strings"
	"testing"
)

func TestDescribeFileNamesEverySecretOfAnArchive(t *testing.T) {
	const token = "ghp_" + "aB3dE5gH7jK9mN1pQ2sT4vW6yZ8cF0iL3oR5"
	wide := "\xff\xfe" + strings.Join(strings.Split("\n"+token+"\n", ""), "\x00")

	var content bytes.Buffer
	archive := tar.NewWriter(&content)
	for _, member := range []struct{ name, text string }{{"a", token}, {"b", wide}, {token, token}} {
		if err := archive.WriteHeader(&tar.Header{Name: member.name, Size: int64(len(member.text))}); err != nil {
			t.Fatal(err)
		}
		if _, err := archive.Write([]byte(member.text)); err != nil {
			t.Fatal(err)
		}
	}

	want := []string{
		`a GitHub token in line 1 of "a" in the archive`,
		`a GitHub token in line 2 of "b" in the archive`,
		"a GitHub token in a name in the archive",
		"a GitHub token in line 1 of a file in the archive",
	}
	if got := DescribeFile(content.Bytes()); !slices.Equal(got, want) {
		t.Errorf("the secrets are %q", got)
	}
}
