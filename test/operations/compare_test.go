//go:build operations

package operations

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// masks matches the parts of a command's output that vary between runs, such as IDs, times and
// sizes. The actual output and the output printed in a guide are both masked before they are
// compared. Counts of nodes, partitions and replicas do not vary, so they are not masked.
var masks = []struct {
	pattern *regexp.Regexp
	mask    string
}{
	{regexp.MustCompile(`\b[0-9a-f]{32}\b`), "ID"},
	{regexp.MustCompile(`\b[0-9a-f]{8}\b`), "ID"},
	{regexp.MustCompile(`(--from|feed:) ID/\S+`), "$1 POSITION"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`), "TIME"},
	{regexp.MustCompile(`(undo reaches back to) .*`), "$1 TIME"},
	{regexp.MustCompile(`^\d+ (\S+ FLUSHALL \w+) \S+$`), "N $1 CLIENT"},
	{regexp.MustCompile(`^event \d+ at`), "event N at"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`), "TIME"},
	{regexp.MustCompile(`\d[\d,.]* (B|KiB|MiB|GiB)\b`), "SIZE"},
	{regexp.MustCompile(`\b\d[\d.]*(ms|s|m|h)\b`), "DURATION"},
	{regexp.MustCompile(`\d[\d,]*( keys| entries| files| objects| records| segments| bytes)`), "N$1"},
	{regexp.MustCompile(`(keys:) \d+`), "$1 N"},
	{regexp.MustCompile(`^group \d+: raft, .*$`), "group N: raft, …"},
	{regexp.MustCompile(`\d+ replicas? moved`), "N replicas moved"},
	{regexp.MustCompile(`: \d[\d,]* per second`), ": N per second"},
	{regexp.MustCompile(`^(db\d \d.* (active|down)) .*$`), "$1 …"}, // per-node statistics
	{regexp.MustCompile(`uses \d+% of a core`), "uses N% of a core"},
	{regexp.MustCompile(`(led by) db\d`), "$1 NODE"},
}

// masked returns the lines of output with the variable parts masked. The lines are sorted, because
// their order is not compared.
func masked(output string) []string {
	var lines []string
	for line := range strings.Lines(output) {
		line = strings.Join(strings.Fields(line), " ")
		for _, c := range masks {
			line = c.pattern.ReplaceAllString(line, c.mask)
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	return lines
}

// matches reports whether a command's output matches the output on the page. If the page contains a
// line "…", the command may print additional lines.
func matches(got, page []string) bool {
	if !slices.Contains(page, "…") {
		return slices.Equal(got, page)
	}
	return !slices.ContainsFunc(page, func(line string) bool { return line != "…" && !slices.Contains(got, line) })
}

// Masking must hide differences in entry counts, sizes and durations, but not a different number of
// partitions or missing words.
func TestMasks_KeepWhatMatters(t *testing.T) {
	want := masked("OK 64 partitions with 300,000 entries (34.7 MiB) backed up to /b in 1.1s")
	if got := masked("OK 64 partitions with 2,000 entries (1 KiB) backed up to /b in 20ms\n"); !matches(got, want) {
		t.Errorf("masked output = %q, want it to match %q", got, want)
	}
	for _, different := range []string{
		"OK 63 partitions with 2,000 entries (1 KiB) backed up to /b in 20ms", "OK 64 partitions backed up",
	} {
		if matches(masked(different), want) {
			t.Errorf("%q matches after masking, want a mismatch", different)
		}
	}
}
