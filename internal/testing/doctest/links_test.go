package doctest_test

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeSpan     = regexp.MustCompile("`([^`]+)`")
	relativeLink = regexp.MustCompile(`\]\(([^):\s]+)\)`)
)

// TestLinks checks that relative links lead to existing files and headings, and
// that every page under docs/ is linked from another page.
func TestLinks(t *testing.T) {
	t.Parallel()
	pages := allPages(t)
	linked := map[string]bool{}
	for _, name := range pages {
		for _, link := range linksOf(readPage(t, name)) {
			file, anchor, _ := strings.Cut(link, "#")
			target := name
			if file != "" {
				target = path.Join(path.Dir(name), file)
				linked[target] = true
			}
			if _, err := fs.Stat(repository, target); err != nil {
				t.Errorf("%s: link to %s: %v", name, link, err)
			} else if anchor != "" && !slices.Contains(readPage(t, target).anchors, anchor) {
				t.Errorf("%s: link to %s: no such heading", name, link)
			}
		}
	}
	if len(linked) == 0 {
		t.Fatal("found no links")
	}
	for _, name := range pages {
		if strings.HasPrefix(name, "docs/") && !linked[name] {
			t.Errorf("no page links to %s; add it to docs/README.md", name)
		}
	}
}

func linksOf(p page) []string {
	var links []string
	for _, line := range p.prose {
		for _, m := range relativeLink.FindAllStringSubmatch(codeSpan.ReplaceAllString(line, ""), -1) {
			links = append(links, m[1])
		}
	}
	return links
}
