//go:build unix && (integration || long)

package faults

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file tests how a single server process recovers from corrupt snapshots. Each partition (a
// shard of the keys) has its own snapshot files, and the server retains the previous snapshot and
// the log after it as a fallback.
//
// readFiles copies a data directory into memory as a files map, with replaces one file in that
// copy, and write puts it back on disk. fill(ctx, t, client, n, size) writes n keys of about size
// bytes. checkStartupFails requires the server to exit with an error that contains the given
// phrases.

// snapshotRounds performs the given number of rounds of writes, each followed by a snapshot of
// every partition, and then one more round that exists only in the log. It returns the final
// values.
func snapshotRounds(t *testing.T, c *clustertest.Cluster, rounds, size int) map[string]string {
	t.Helper()
	cl := c.Client(t)
	all := map[string]string{}
	for round := range rounds + 1 {
		for k, v := range fill(waitCtx(t), t, cl, 200, size+round) { // same keys, different values
			all[k] = v
		}
		if round < rounds {
			snapshotAll(t, c)
		}
	}
	return all
}

// newest returns the path of each partition's newest snapshot.
func (f files) newest() []string {
	byPartition := map[string]string{}
	for _, name := range f.glob("snapshots/*.snap") { // sorted by partition, then by index
		byPartition[strings.Split(filepath.Base(name), "-")[0]] = name
	}
	var names []string
	for _, name := range byPartition {
		names = append(names, name)
	}
	return names
}

// corrupted returns text with one bit flipped in the middle.
func corrupted(text string) string { return flipBit(text, len(text)/2, 3) }

// If the newest snapshots are corrupt, the server must recover all data from the previous snapshots
// and the log. "vega-server check" must report the corruption without changing any files.
func TestSnapshot_ServerRecoversFromCorruptNewestSnapshots(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{Fsync: "everysec"})
	n := c.Node(1)
	all := snapshotRounds(t, c, 3, 2000)
	n.Kill()
	intact := readFiles(t, n.DataDir)
	bad := intact
	for _, name := range intact.newest() {
		bad = bad.with(name, corrupted(intact[name]))
	}
	bad.write(t, n.DataDir)
	if ok, output := runCheck(t, n.DataDir); !ok ||
		!strings.Contains(output, filepath.Join(n.DataDir, intact.newest()[0])) {
		t.Errorf("vega-server check: ok = %v, want a warning that names the snapshot; output: %s", ok, output)
	}
	if changed := bad.differences(readFiles(t, n.DataDir)); changed != "" {
		t.Errorf("vega-server check modified these files: %s", changed)
	}
	if err := n.Start(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	checkValues(t, n, all)
	if quarantined := readFiles(t, n.DataDir).glob("snapshots/*.bad"); len(quarantined) == 0 {
		t.Error("no corrupt snapshot was renamed to *.bad")
	}
}

// If all snapshots are corrupt and the start of the log has been truncated, the data cannot be
// recovered. The server must exit rather than start without it.
func TestSnapshot_ServerFailsToStartWithoutAValidSnapshot(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{Fsync: "everysec"})
	n := c.Node(1)
	// Write and take snapshots until the first log segment has been removed.
	for rounds := 0; ; rounds++ {
		if rounds == 20 {
			t.Fatal("the log was never truncated, so the test cannot make the node depend on its snapshots")
		}
		snapshotRounds(t, c, 1, 8000)
		if _, err := os.Stat(filepath.Join(n.DataDir, firstSegment)); errors.Is(err, os.ErrNotExist) {
			break
		}
	}
	n.Kill()
	bad := readFiles(t, n.DataDir)
	for _, name := range bad.glob("snapshots/*.snap") {
		bad = bad.with(name, corrupted(bad[name]))
	}
	bad.write(t, n.DataDir)
	if ok, output := runCheck(t, n.DataDir); ok {
		t.Errorf("vega-server check did not detect the corruption: %s", output)
	}
	if err := n.Launch(); err != nil {
		t.Fatal(err)
	}
	if code, err := n.ExpectExit(waitCtx(t)); err != nil || code != 1 {
		t.Fatalf("ExpectExit() = %d, %v; want exit code 1", code, err)
	}
	// The first startup renamed the corrupt snapshots. Later attempts must not change any files.
	checkStartupFails(t, n, "group ", "vega-server check")
	if kept := readFiles(t, n.DataDir).glob("snapshots/*.bad"); len(kept) == 0 {
		t.Error("the corrupt snapshots were deleted, want them kept as *.bad for diagnosis")
	}
}
