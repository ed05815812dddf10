//go:build integration || long

package node

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// The log of a standalone node reaches back to its older snapshots.
func TestCheck_AgreesWithAStandaloneNode(t *testing.T) {
	rng := newRand(t)
	disk := vfs.NewMem()
	o := smallOptions(disk, wal.Always)
	o.History = time.Hour
	o.HistoryDiskPercent = 50
	n := open(t, o)
	var needed uint64
	for range 3 {
		fill(t, n, rng, 300, map[string]string{})
		needed, _ = n.log.Durable()
		snapshotNow(t, n)
	}
	// Only the log's first needed segment shows that this key's partition has changed.
	mustPut(t, n, "idle", "value")
	for i := 0; i < 200; i++ {
		mustPut(t, n, "busy", fmt.Sprint(i, strings.Repeat("v", 300)))
	}
	closeNode(t, n)
	corruptEveryFile(t, rng, disk, o, needed)
}

// While a node is down, the others retain their logs for it.
func TestCheck_AgreesWithAClusterMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		c.powerOff(2)
		n := c.nodes[0]
		var needed uint64
		for round := range 3 {
			want := map[string]string{}
			for i := range 60 {
				key := fmt.Sprint("key-", i)
				want[key] = strings.Repeat("v", 4000+round)
				c.put(key, want[key])
			}
			c.awaitReplicated(want)
			needed, _ = n.log.Durable()
			if err := n.snapshots.Checkpoint(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		c.put("key-0", "only in the log")
		c.powerOff(1)
		closeNode(t, n)
		corruptEveryFile(t, newRand(t), c.disks[0], c.opts[0], needed)

		// A founder that has lost its log must not be mistaken for a node that never had peers.
		disk := c.disks[0]
		for _, path := range slices.Concat(files(t, disk, "log", ""), files(t, disk, "snapshots", ""), []string{"data/FLOORS"}) {
			if err := disk.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
		if report, err := Check(t.Context(), c.opts[0], true); err == nil || report.Applied {
			t.Errorf("a repair without the log and FLOORS returned %q, %v; want an error", report.Lines(), err)
		}
	})
}

// corruptEveryFile corrupts each file of a stopped node in several ways, sometimes along with a
// snapshot. Check must predict whether the node starts, a node that starts must have all of its
// data, and a redundant file must not stop it. The log segments before needed are redundant.
func corruptEveryFile(t *testing.T, rng *rand.Rand, intact *vfs.Mem, o Options, needed uint64) {
	intact = intact.CrashClone(nil) // without the files that were never synced
	want, _, err := startOnCopy(t, intact, o)
	if err != nil {
		t.Fatalf("startup on the intact directory failed: %v", err)
	}
	firstNeeded := fmt.Sprintf("data/log/%016d.wal", needed)
	segments := files(t, intact, "log", ".wal")
	snapshots := files(t, intact, "snapshots", "")
	if segments[1] >= firstNeeded {
		t.Fatalf("test setup: the log is %q, want several segments before %s", segments, firstNeeded)
	}
	paths := slices.Concat(segments, snapshots, files(t, intact, ".", ""))
	if o.History > 0 {
		paths = append(paths, files(t, intact, "history", "")...)
	}
	for _, path := range paths {
		if info, _ := intact.Stat(path); info.Size == 0 || info.IsDir {
			continue
		}
		isSegment := slices.Contains(segments, path)
		isNeeded := (isSegment && path >= firstNeeded) || isNewest(t, intact, path) ||
			path == "data/./VEGA" || path == "data/./FLOORS"
		for kind := range 6 {
			disk := intact.CrashClone(nil)
			faults := corruptAs(t, rng, disk, path, kind%4)
			second := snapshots[rng.IntN(len(snapshots))]
			isSingle := kind < 4 || second == path
			if !isSingle {
				faults += ", " + corruptAs(t, rng, disk, second, rng.IntN(4))
			}
			o.FS = disk
			report, checkErr := Check(t.Context(), o, false)
			got, logged, err := startOnCopy(t, disk, o)
			switch {
			case checkErr != nil || report.Starts != (err == nil):
				t.Errorf("%s: Check() = %q, %v, but startup returned %v", faults, report.Lines(), checkErr, err)
			case err != nil && isSingle && !isNeeded:
				t.Errorf("%s: startup failed, although the file is redundant: %v", faults, err)
			case err == nil && got != want && !strings.Contains(logged, "other nodes will replace it"):
				t.Errorf("%s: the node started with different data", faults)
			case err == nil && kind == 0 && isSegment && !isNeeded && !strings.Contains(logged, path):
				t.Errorf("%s: the node logged %q, want a report of the corruption", faults, logged)
			case err == nil && got == want && report.Verdict != datadir.OK:
				t.Errorf("%s: Check() = %q, but the node started with all of its data", faults, report.Lines())
			}
		}
	}
}

// corruptAs applies one of four kinds of fault to the used part of a file, and describes it.
func corruptAs(t *testing.T, rng *rand.Rand, disk vfs.FS, path string, kind int) string {
	b := readFile(t, disk, path)
	at := rng.IntN(len(bytes.TrimRight(b, "\x00")))
	var err error
	switch kind {
	case 0:
		overwrite(t, disk, path, int64(at), []byte{^b[at]})
	case 1:
		overwrite(t, disk, path, int64(at), make([]byte, len(b)-at))
	case 2:
		err = vfs.ReplaceFile(disk, path, string(b[:at]))
	case 3:
		err = disk.Remove(path)
	}
	if err = cmp.Or(err, disk.SyncDir(filepath.Dir(path))); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s %s at %d", path, []string{"flipped", "zeroed", "truncated", "removed"}[kind], at)
}

// startOnCopy starts a node on a copy of disk and returns its data and its log output. It then
// restarts the node, which must recover the same data from whatever the first startup left.
func startOnCopy(t *testing.T, disk *vfs.Mem, o Options) (data, logged string, err error) {
	var out bytes.Buffer
	o.FS = disk.CrashClone(nil)
	o.Logger = slog.New(slog.NewTextHandler(&out, nil))
	n, err := Open(o)
	if err != nil {
		return "", "", err
	}
	if err := n.Load(t.Context()); err != nil {
		n.Close()
		return "", "", err
	}
	data = contents(n)
	closeNode(t, n)
	n = open(t, o)
	if contents(n) != data {
		t.Error("the second startup recovered different data than the first")
	}
	closeNode(t, n)
	return data, out.String(), nil
}
