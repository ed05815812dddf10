package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// This file checks the Markdown documentation: relative links must resolve, the design chapters must
// have a common outline, and the chapters that comments mention must exist.

// link matches the target of a Markdown link.
var link = regexp.MustCompile(`\]\(([^)\s]+)\)`)

func TestLinks_PointToExistingFilesAndHeadings(t *testing.T) {
	var pages []string
	for _, pattern := range []string{
		"*.md", "docs/*.md", "docs/*/*.md", "learn/*.md", "learn/*/*.md", "*/README.md", "lab/*/*.md",
		"bench/experiments.md", "test/faults/README.md",
	} {
		found, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, found...)
	}
	if len(pages) < 5 {
		t.Fatalf("found only %d pages under %s, want at least 5; the glob patterns are broken", len(pages), root)
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range link.FindAllStringSubmatch(string(text), -1) {
			target, anchor, _ := strings.Cut(match[1], "#")
			if strings.Contains(target, "://") || strings.HasPrefix(target, "mailto:") {
				continue
			}
			// A link that consists only of "#anchor" refers to the page that contains it.
			targetPath := page
			if target != "" {
				targetPath = filepath.Join(filepath.Dir(page), target)
			}
			if !hasAnchor(targetPath, anchor) {
				t.Errorf("%s: the target of the link %q does not exist", page, match[1])
			}
		}
	}
}

func TestChapters_AreListedAndHaveTheCommonSections(t *testing.T) {
	const indexPage = "docs/design/README.md"
	chapters := readPages(t, "docs/design/*.md")
	index := chapters[indexPage]
	delete(chapters, indexPage)
	for page, text := range chapters {
		if !strings.Contains(index, "("+filepath.Base(page)+")") {
			t.Errorf("%s does not list %s", indexPage, page)
		}
		for _, heading := range []string{"Invariants", "Read first", "Rejected alternatives"} {
			if !strings.Contains(text, "\n## "+heading+"\n") {
				t.Errorf("%s has no section %q", page, heading)
			}
		}
	}
}

// chapterPath matches the path of a design chapter.
var chapterPath = regexp.MustCompile(`docs/design/\w+\.md`)

func TestComments_NameOnlyChaptersThatExist(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	named := 0
	for _, f := range files {
		for _, comment := range f.Syntax.Comments {
			for _, chapter := range chapterPath.FindAllString(comment.Text(), -1) {
				named++
				if !hasAnchor(filepath.Join(root, chapter), "") {
					t.Errorf("%s names %s, which does not exist", f.Path, chapter)
				}
			}
		}
	}
	if named < 50 {
		t.Errorf("found only %d references, want at least 50; the pattern is broken", named)
	}
}

// hasAnchor reports whether path exists. If path is a Markdown page and anchor is not empty, the
// page must also contain a heading with that anchor.
func hasAnchor(path, anchor string) bool {
	info, err := os.Stat(path)
	if err != nil || anchor == "" || info.IsDir() || !strings.HasSuffix(path, ".md") {
		return err == nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(text)) {
		if heading, ok := strings.CutPrefix(strings.TrimLeft(line, "#"), " "); ok && line[0] == '#' && slug(heading) == anchor {
			return true
		}
	}
	return false
}

// slug converts a heading to the anchor that links use to refer to it. For example, "Missed
// targets, and why" becomes "missed-targets-and-why".
func slug(heading string) string {
	var b strings.Builder
	for _, r := range strings.ToLower(strings.TrimSpace(heading)) {
		switch {
		case r == ' ':
			b.WriteByte('-')
		case r == '-' || r == '_' || (r >= 'a' && r <= 'z') || (r >= '0' && r <= '9') || r > 127:
			b.WriteRune(r)
		}
	}
	return b.String()
}
