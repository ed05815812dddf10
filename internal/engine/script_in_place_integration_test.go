//go:build integration || long

package engine_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file continues script_in_place_test.go with tests that are too slow to run by default.

// An in-place attempt, an ordinary job, and a replay of the log must all have the same effect. The
// test runs each command of the conformance files in a transaction that needs a workspace. With
// PING in the transaction, the in-place attempt commits. With ECHO, the attempt is rolled back and
// the command runs again as a job.
func TestInPlaceAttempt_MatchesJobAndLogReplay(t *testing.T) {
	t.Parallel()
	var commands, undone uint64
	commandtest.WalkConformance(t, "../types", func(t *testing.T, path string) {
		options := harness.Options{Dir: "/data", FS: vfs.NewMem(), Policy: wal.Never}
		var before map[string]string
		t.Run("run", func(t *testing.T) {
			h := harness.New(t, options)
			inPlace := h.Connect()
			job := harness.New(t, harness.Options{}).Connect()
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				for line := range strings.Lines(d.Input) {
					line = "MULTI\r\n" + strings.TrimSuffix(line, "\n")
					got, want := inPlace.Exchange(resptest.Inline(line, "PING x",
						"EXEC")), job.Exchange(resptest.Inline(line, "ECHO x", "EXEC"))
					// Commands with random results, such as SRANDMEMBER, may legitimately differ.
					if got != want && !strings.Contains(strings.ToUpper(line), "RAND") {
						t.Errorf("%q returned %q in place, want %q, as returned by a job", line, got, want)
					}
					commands++
				}
				return d.Expected
			})
			before = dumpTables(h)
			undone += h.Engine.UndoneAttempts()
		})
		if after := dumpTables(harness.New(t, options)); !maps.Equal(before, after) {
			for key := range maps.Keys(before) {
				if before[key] != after[key] {
					t.Errorf("key %q differs after a restart:\nbefore: %.200s\n after: %.200s",
						key, before[key], after[key])
				}
			}
			t.Errorf("the data changed across a restart (%d keys before, %d after)", len(before), len(after))
		}
	})
	// Some rollbacks are expected, because a command that fails is run again as a job.
	if undone > commands/2 {
		t.Errorf("%d of %d in-place attempts were rolled back, want at most half", undone, commands)
	}
}
