package secretscan

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
)

// DescribeFile describes every secret in the content of a file, which may be cut off. In a tar
// archive, each member has its own encoding and line numbers, as for [FirstInFile].
func DescribeFile(content []byte) []string {
	if secrets := describeMembers(content); len(secrets) > 0 {
		return secrets
	}
	return describeText(content, "the file")
}

// describeMembers describes the secrets in the members of a tar archive. It returns nil for
// other content.
func describeMembers(content []byte) (secrets []string) {
	archive := tar.NewReader(bytes.NewReader(content))
	limited := io.LimitReader(archive, int64(len(content))) // a sparse member may claim any size

	for {
		header, err := archive.Next()
		if err != nil {
			return secrets
		}

		place := fmt.Sprintf("%.200q in the archive", header.Name)
		if inName := First([]byte(header.Name)); inName.Kind != "" {
			secrets = append(secrets, inName.Kind+" in a name in the archive")
			place = "a file in the archive"
		}

		text, _ := io.ReadAll(limited) // the start of a member that is cut off still counts
		secrets = append(secrets, describeText(text, place)...)
	}
}

// describeText describes the secrets in a text in UTF-8 or UTF-16.
func describeText(text []byte, place string) (secrets []string) {
	if isUTF16(text) {
		text = bytes.ReplaceAll(text, []byte{0}, nil)
	}

	for _, found := range findAll(text) {
		secrets = append(secrets, found.Describe(place))
	}
	return secrets
}
