package monitoring

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/health"
)

var update = flag.Bool("update", false, "regenerate the files that are derived from the health checks")

// wantGenerated checks that a file has the given contents, or writes them if -update is set.
func wantGenerated(t *testing.T, name, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if readFile(t, name) != want {
		t.Errorf("%s is out of date: run go test ./packaging/monitoring -update", name)
	}
}

// Each section of the runbook begins with a quotation that is generated from the check. The
// instructions that follow it are written by hand.
func TestRunbook_HasASectionForEachCheck(t *testing.T) {
	const name = "../../docs/runbook.md"
	sections := strings.Split(readFile(t, name), "\n## ")
	instructions := map[health.Code]string{}
	for _, section := range sections[1:] {
		code, text, _ := strings.Cut(section, "\n")
		text = strings.TrimSpace(text)
		if strings.HasPrefix(text, "> ") {
			_, text, _ = strings.Cut(text, "\n\n")
		}
		instructions[health.Code(code)] = text
	}
	want := sections[0]
	for _, c := range health.Checks() {
		want += fmt.Sprintf("\n## %s\n\n> **%s%s.** %s %s %s\n\n%s\n", c.Code, strings.ToUpper(string(c.Severity[:1])),
			c.Severity[1:], c.Condition, c.Effect, c.Remedy, instructions[c.Code])
		if instructions[c.Code] == "" {
			t.Errorf("the runbook has no instructions for %s", c.Code)
		}
		delete(instructions, c.Code)
	}
	for code := range instructions {
		t.Fatalf("the runbook has a section %q, which is not a check", code)
	}
	wantGenerated(t, name, want)
}
