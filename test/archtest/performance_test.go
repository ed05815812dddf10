package archtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The benchmarks write their tables, and a person writes the reasons. This test keeps them in step.
func TestPerformance_ExplainsExactlyTheRowsThatMissATarget(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "bench/README.md"))
	if err != nil {
		t.Fatal(err)
	}
	const heading = "## Missed targets, and why"
	results, reasons, found := strings.Cut(string(text), heading)
	if !found {
		t.Fatalf("bench/README.md has no heading %q", heading)
	}
	missed := rowsIn(results, "| **missed** |")
	explained := rowsIn(reasons, "")
	for row := range missed {
		if !explained[row] {
			t.Errorf("the row %s misses a target: say why below %q", row, heading)
		}
	}
	for row := range explained {
		if !missed[row] {
			t.Errorf("the row %s meets its targets: remove it below %q", row, heading)
		}
	}
}

// rowsIn returns the names in the first cells of those lines of a table that contain mark.
func rowsIn(text, mark string) map[string]bool {
	rows := map[string]bool{}
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "| `") || !strings.Contains(line, mark) {
			continue
		}
		cell := strings.Split(line, "|")[1]
		for name := range strings.SplitSeq(cell, ",") {
			rows[strings.TrimSpace(name)] = true
		}
	}
	return rows
}
