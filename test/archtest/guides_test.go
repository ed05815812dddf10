package archtest

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	codeBlock = regexp.MustCompile("(?s)```.*?```")
	// hexWord matches words that look like commit hashes. It excludes words that follow "@", which
	// are the IDs of VegaDB's timelines.
	hexWord = regexp.MustCompile(`[^@\w]([0-9a-f]{7,12}|[0-9a-f]{40})\b`)
)

func TestGuides_NameReleasesInsteadOfCommits(t *testing.T) {
	for page, text := range readPages(t, "README.md", "CHANGELOG.md", "docs/*.md") {
		// The changelog's last section maps releases to commits.
		text, _, _ = strings.Cut(text, "\n## Release commits\n")
		// The section on formats lists the commit of each format version.
		if before, formats, found := strings.Cut(text, "\n### Formats\n"); found {
			_, after, _ := strings.Cut(formats, "\n## ")
			text = before + after
		}
		prose := codeBlock.ReplaceAllString(text, "")
		for _, match := range hexWord.FindAllStringSubmatch(prose, -1) {
			word := match[1]
			// Require both letters and digits, to exclude ordinary numbers and words.
			if strings.ContainsAny(word, "abcdef") && strings.ContainsAny(word, "0123456789") {
				t.Errorf("%s names the commit %s: name a release instead", page, word)
			}
		}
	}
}

// readPages returns the contents of the files that match the patterns, keyed by path relative to
// the module root.
func readPages(t *testing.T, patterns ...string) map[string]string {
	t.Helper()
	module := os.DirFS(root)
	pages := map[string]string{}
	for _, pattern := range patterns {
		paths, err := fs.Glob(module, pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("no page matches %s (%v)", pattern, err)
		}
		for _, path := range paths {
			text, err := fs.ReadFile(module, path)
			if err != nil {
				t.Fatal(err)
			}
			pages[path] = string(text)
		}
	}
	return pages
}
