//go:build (integration || long) && unix

package limits

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// testedElsewhere maps the rows that need more than a RESP client and one node to the directory and
// name of the test that exceeds their limit. Most of those tests lower the limit.
var testedElsewhere = map[string]struct{ dir, test string }{
	"Forwarded or native request, or its reply": {"internal/app", "TestNative_OversizedFrameClosesConnection"},

	"Log entry":                   {"internal/node", "TestDisk_OversizedWriteIsRejectedWithoutSideEffects"},
	"Native batch":                {"internal/protocol/wire", "TestLimits_AreInclusive"},
	"Unread messages of a client": {"internal/server", "TestAbsentClient_IsDisconnectedAt32MiBOfUnreadMessages"},
	"Blocked clients":             {"internal/server", "TestNative_InFlightIsLimited"},
	"Native watches":              {"internal/cluster/statemachine", "TestWatchLimit_EndsOnlyIdleWatches"},
	"Nodes":                       {"internal/cluster/meta", "TestJoin_StopsAtMaxMembers"},
	"Partitions":                  {"internal/cluster/meta", "TestSplit_RejectsInvalidRequests"},
	"Replicas of a partition":     {"internal/cluster/meta", "TestApply_ChangesSettings"},
}

// untested lists the rows whose limits cannot be lowered, and need more memory than a test may use.
var untested = []string{"Index memory of a document", "Large collections in a partition"}

// documentedRows returns the rows of the first table in docs/limits.md by their first cell, without
// the headings.
func documentedRows(t *testing.T) map[string]string {
	page, err := os.ReadFile("../../docs/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]string{}
	for line := range strings.Lines(string(page)) {
		row, isRow := strings.CutPrefix(line, "| ")
		if !isRow && len(rows) > 0 {
			break
		}
		name, rest, _ := strings.Cut(row, " | ")
		if isRow && name != "Item" && name != "---" && !strings.HasPrefix(name, "**") {
			rows[name] = rest
		}
	}
	return rows
}

func TestLimits_MatchTheDocumentation(t *testing.T) {
	rows := documentedRows(t)
	covered := slices.Clone(untested)
	for _, l := range limits {
		covered = append(covered, l.name)
		if !strings.HasPrefix(rows[l.name], l.stated) {
			t.Errorf("docs/limits.md states %q for %q, want it to begin with %q", rows[l.name], l.name, l.stated)
		}
	}
	for name, other := range testedElsewhere {
		covered = append(covered, name)
		if !hasTest(t, other.dir, other.test) {
			t.Errorf("%s has no %s, which is meant to cover %q", other.dir, other.test, name)
		}
	}
	for _, name := range covered {
		if rows[name] == "" {
			t.Errorf("docs/limits.md has no row %q", name)
		}
	}
	for name := range rows {
		if !slices.Contains(covered, name) {
			t.Errorf("no test covers the row %q of docs/limits.md; add it to limits", name)
		}
	}
}

// hasTest reports whether a directory of the repository contains the named test.
func hasTest(t *testing.T, dir, name string) bool {
	files, _ := filepath.Glob(filepath.Join("../..", dir, "*_test.go")) // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(source), "func "+name+"(")
	})
}
