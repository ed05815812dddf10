package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// This file checks the Markdown documentation: relative links must resolve, and the design decision
// records in docs/decisions must follow a common format.

// link matches the target of a Markdown link.
var link = regexp.MustCompile(`\]\(([^)\s]+)\)`)

func TestLinks_PointToExistingFilesAndHeadings(t *testing.T) {
	var pages []string
	for _, pattern := range []string{
		"*.md", "docs/*.md", "docs/*/*.md", "learn/*.md", "learn/*/*.md", "*/README.md", "lab/*/*.md",
		"bench/experiments.md",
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

func TestDecisions_EachHasANumberADateAndAStatusAndIsListed(t *testing.T) {
	pages, err := filepath.Glob(filepath.Join(root, "docs/decisions/*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("no decisions found (%v)", err)
	}
	index, err := os.ReadFile(filepath.Join(root, "docs/decisions/README.md"))
	if err != nil {
		t.Fatal(err)
	}
	nameByNumber := map[string]string{}
	for _, page := range pages {
		name := filepath.Base(page)
		if name == "README.md" {
			continue
		}
		number, _, ok := strings.Cut(name, "-")
		if !ok || len(number) != 4 {
			t.Errorf("%s: the file name of a decision must have the form NNNN-title.md", name)
		}
		if other := nameByNumber[number]; other != "" {
			t.Errorf("%s and %s have the same number", other, name)
		}
		nameByNumber[number] = name
		if !strings.Contains(string(index), "("+name+")") {
			t.Errorf("docs/decisions/README.md does not list %s", name)
		}
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		if !dateAndStatus.Match(text) {
			t.Errorf("%s has no line below its title that matches %s", name, dateAndStatus)
		}
	}
}

// dateAndStatus matches the title of a decision record and the line that must follow it.
var dateAndStatus = regexp.MustCompile(
	`\A# .+\n\nDate: \d{4}-\d\d-\d\d · Status: (accepted|accepted, amended by \[.+|superseded by \[.+)\n`)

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
