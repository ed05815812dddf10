package datadir

import (
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// This file tests Check and Repair, the offline tools for a data directory, against a table of
// corrupt directories. Check's verdict is OK, Repairable (corrupt, but no data is lost) or Damaged
// (writes are lost, or the directory cannot be opened). Repair must make the directory usable
// without deleting anything. It must leave the log alone if the node has peers, because they rely
// on the Raft votes in it.
//
// A group is a partition. Groups have separate snapshots but share one log. A group's low watermark
// is the index up to which its log may have been truncated, so recovery must reach it.
//
// A fixture w is an open directory on an in-memory disk. w.append(1, 21, 40) logs entries 21
// through 40 of group 1, w.publish(1, 40) writes its snapshot at index 40, and w.truncate sets low
// watermarks and truncates the log. recoverIndexes(fs, 4) starts up like a node with four
// partitions, and returns the index that each group reaches.

// buildIntact creates the intact directory from which the corruption cases start. Two of its four
// groups contain data. Group 1 has snapshots at indexes 20 and 40, and its log starts before index
// 20 and ends at index 45. Group 2 has a snapshot at index 30, and its log ends at index 33.
func buildIntact(t testing.TB, fs vfs.FS) {
	w := newFixture(t, fs, 4)
	w.append(1, 1, 20)
	w.publish(1, 20)
	w.append(2, 1, 30)
	w.publish(2, 30)
	w.append(1, 21, 40)
	w.publish(1, 40)
	w.truncate(map[uint32]uint64{1: 20, 2: 30})
	w.append(1, 41, 45)
	w.append(2, 31, 33)
	w.close()
}

func snapshotPath(group uint32, index uint64) string {
	return testDir + "/snapshots/" + snapshot.FileName(group, index)
}

// logFiles returns the paths of the log segments, oldest first.
func logFiles(t testing.TB, fs vfs.FS) []string {
	t.Helper()
	names, err := fs.List(testDir + "/log")
	check(t, err)
	var out []string
	for _, n := range names {
		if strings.HasSuffix(n, ".wal") {
			out = append(out, testDir+"/log/"+n)
		}
	}
	return out
}

// flipRecord flips a bit in the last record in the log that has the given index, whichever group it
// belongs to. The record was synced, so recovery treats this as corruption.
func flipRecord(t testing.TB, fs vfs.FS, index uint64) {
	t.Helper()
	// The test records' payloads consist of the low byte of the index, repeated.
	needle := strings.Repeat(string([]byte{byte(index)}), recordBytes)
	for _, path := range logFiles(t, fs) {
		b := readAll(t, fs, path)
		if at := strings.LastIndex(string(b), needle); at >= 0 {
			b[at+100] ^= 0x10
			writeAll(t, fs, path, b)
			return
		}
	}
	t.Fatalf("no log segment contains record %d", index)
}

// remove durably deletes the given snapshot files and log segments.
func remove(t testing.TB, fs vfs.FS, paths ...string) {
	t.Helper()
	for _, p := range paths {
		check(t, fs.Remove(p))
	}
	check(t, fs.SyncDir(testDir+"/snapshots"))
	check(t, fs.SyncDir(testDir+"/log"))
}

// markJoined rewrites the manifest as if the node had been created to join a cluster.
func markJoined(t testing.TB, fs vfs.FS) {
	t.Helper()
	m, err := readManifest(fs, testDir+"/VEGA")
	check(t, err)
	m.Joined = m.Created
	writeAll(t, fs, testDir+"/VEGA", []byte(m.encode()))
}

// corruptionCases returns various ways to corrupt the directory that buildIntact creates. Each case
// gives the expected verdict, the result of a repair, and substrings that the report must contain.
// FLOORS is the file of low watermarks, and VEGA is the manifest.
func corruptionCases(t testing.TB) map[string]struct {
	corrupt      func(vfs.FS)
	verdict      Verdict
	unrepairable bool              // whether Repair must leave the directory alone
	reached      map[uint32]uint64 // index that each group reaches after the repair
	wantText     []string
} {
	complete := map[uint32]uint64{1: 45, 2: 33}
	return map[string]struct {
		corrupt      func(vfs.FS)
		verdict      Verdict
		unrepairable bool
		reached      map[uint32]uint64
		wantText     []string
	}{
		"nothing": {
			corrupt: func(vfs.FS) {}, verdict: OK, reached: complete, wantText: []string{"verdict: ok"},
		},
		"corrupt newest snapshot": {
			corrupt: func(fs vfs.FS) { flipBit(t, fs, snapshotPath(1, 40)) },
			verdict: OK, reached: complete,
			wantText: []string{"warning: " + snapshotPath(1, 40) + ", offset 128",
				"the previous snapshot and the log replace it", "repair would: move it to damaged/"},
		},
		"corrupt older snapshot": {
			corrupt: func(fs vfs.FS) { flipBit(t, fs, snapshotPath(1, 20)) },
			verdict: OK, reached: complete, wantText: []string{
				"warning: " + snapshotPath(1, 20) + ", offset 128",
			},
		},
		"corrupt FLOORS": {
			corrupt: func(fs vfs.FS) { flipBit(t, fs, testDir+"/FLOORS") },
			verdict: Repairable, reached: complete, wantText: []string{"repairable: " + testDir + "/FLOORS"},
		},
		"all snapshots of a group are corrupt and its log was truncated": {
			corrupt: func(fs vfs.FS) {
				flipBit(t, fs, snapshotPath(1, 40))
				flipBit(t, fs, snapshotPath(1, 20))
			},
			// Group 1 loses its data, but Repair declares it to be at index 45.
			verdict: Damaged, reached: map[uint32]uint64{1: 45, 2: 33},
			wantText: []string{"no snapshot reaches index 0 and the log continues at",
				"lost: group 1: writes 1 to 45", "label it as index 45"},
		},
		"all snapshots of a group are missing": {
			corrupt: func(fs vfs.FS) { remove(t, fs, snapshotPath(2, 30)) },
			verdict: Damaged, reached: map[uint32]uint64{1: 45, 2: 33},
			wantText: []string{"lost: group 2: writes 1 to 33"},
		},
		"log and newest snapshots are missing": {
			corrupt: func(fs vfs.FS) {
				remove(t, fs, append(logFiles(t, fs), snapshotPath(1, 40), snapshotPath(2, 30))...)
			},
			// Only group 1's older snapshot is left. Group 2's low watermark shows that it once
			// reached index 30.
			verdict: Damaged, reached: map[uint32]uint64{1: 20},
			wantText: []string{"group 2: snapshots and log reach index 0, but the group is known to have reached 30",
				"lost: group 2: writes 1 to at least 30"},
		},
		"missing log": {
			corrupt: func(fs vfs.FS) { remove(t, fs, logFiles(t, fs)...) },
			verdict: Damaged, reached: map[uint32]uint64{1: 40, 2: 30},
			wantText: []string{"the log is missing: FLOORS or a snapshot shows that it once existed",
				"repair would: create a new, empty log", "lost: all writes that are not in a snapshot"},
		},
		"missing log directory": {
			corrupt: func(fs vfs.FS) {
				remove(t, fs, logFiles(t, fs)...)
				check(t, fs.Remove(testDir+"/log"))
				check(t, fs.SyncDir(testDir))
			},
			verdict: Damaged, reached: map[uint32]uint64{1: 40, 2: 30},
			wantText: []string{"the log is missing", "repair would: create a new, empty log"},
		},
		"entire log is unreadable": {
			corrupt: func(fs vfs.FS) {
				b := readAll(t, fs, logFiles(t, fs)[0])
				// Corrupt the header of the first segment.
				b[3] ^= 1
				writeAll(t, fs, logFiles(t, fs)[0], b)
			},
			verdict: Damaged, reached: map[uint32]uint64{1: 40, 2: 30},
			wantText: []string{"the log is corrupt", "repair would: rename"},
		},
		"missing log on a node that joined": {
			corrupt: func(fs vfs.FS) {
				markJoined(t, fs)
				remove(t, fs, logFiles(t, fs)...)
			},
			verdict: Damaged, unrepairable: true,
			wantText: []string{"the log is missing", "you can: start the node with a new, empty --data-dir and --join"},
		},
		"missing log on a node that has peers": {
			corrupt: func(fs vfs.FS) {
				d, err := Open(fs, testDir, testWant(4, 1))
				check(t, err)
				check(t, d.MarkHadPeers())
				check(t, d.Close())
				remove(t, fs, logFiles(t, fs)...)
			},
			verdict: Damaged, unrepairable: true,
			wantText: []string{"the log is missing", "you can: start the node with a new, empty --data-dir and --join"},
		},
		"corrupt log on a node that joined": {
			corrupt: func(fs vfs.FS) {
				markJoined(t, fs)
				flipRecord(t, fs, 43)
			},
			verdict: Damaged, unrepairable: true,
			wantText: []string{"the log is corrupt", "you can: start the node with a new, empty --data-dir and --join"},
		},
		"snapshot was moved aside and the log does not cover it": {
			corrupt: func(fs vfs.FS) {
				remove(t, fs, logFiles(t, fs)...)
				_, err := snapshot.SetAside(fs, snapshotPath(1, 40))
				check(t, err)
			},
			verdict: Damaged, reached: map[uint32]uint64{1: 20, 2: 30},
			wantText: []string{snapshotPath(1, 40) + ".bad, offset 0: moved aside earlier", "known to have reached 40"},
		},
		"log is corrupt after the last snapshot": {
			corrupt: func(fs vfs.FS) { flipRecord(t, fs, 43) },
			// The repair cuts the shared log at group 1's entry 43. Group 2's entries 31 through 33
			// were written later, so they are lost too.
			verdict: Damaged, reached: map[uint32]uint64{1: 42, 2: 30},
			wantText: []string{"damaged: " + testDir + "/log/", "the log is corrupt", ".cut"},
		},
		"log is corrupt in a range that snapshots cover": {
			corrupt: func(fs vfs.FS) { flipRecord(t, fs, 38) },
			verdict: Damaged, reached: map[uint32]uint64{1: 40, 2: 30},
			wantText: []string{"the log is corrupt"},
		},
		"log and newest snapshot are corrupt": {
			corrupt: func(fs vfs.FS) {
				flipRecord(t, fs, 38)
				flipBit(t, fs, snapshotPath(1, 40))
			},
			// Group 1 falls back to its snapshot at index 20, and replays the log up to the corrupt
			// entry 38.
			verdict: Damaged, reached: map[uint32]uint64{1: 37, 2: 30},
			wantText: []string{"lost: group 1: writes 38 to at least 40"},
		},
		"missing segment in the middle of the log": {
			corrupt: func(fs vfs.FS) { remove(t, fs, logFiles(t, fs)[1]) },
			verdict: Damaged, reached: map[uint32]uint64{1: 40, 2: 30},
			wantText: []string{"the segment is missing"},
		},
		"corrupt manifest": {
			corrupt: func(fs vfs.FS) { flipBit(t, fs, testDir+"/VEGA") },
			verdict: Damaged, unrepairable: true, wantText: []string{"you can: restore VEGA from a copy",
				"cannot be repaired automatically"},
		},
		"missing manifest": {
			corrupt: func(fs vfs.FS) {
				check(t, fs.Remove(testDir+"/VEGA"))
				check(t, fs.SyncDir(testDir))
			},
			verdict: Damaged, unrepairable: true, wantText: []string{"VEGA is missing"},
		},
		"interrupted import": {
			corrupt: func(fs vfs.FS) { check(t, (&Dir{fs: fs, path: testDir}).BeginImport()) },
			verdict: Damaged, unrepairable: true, wantText: []string{"start again with --import"},
		},
		"snapshot from another cluster": {
			corrupt: func(fs vfs.FS) {
				w := &fixture{t: t, fs: fs, dir: &Dir{path: testDir, Manifest: Manifest{Partitions: 4, Cluster: ID{1}}}}
				w.publish(3, 5)
			},
			verdict: Damaged, unrepairable: true, wantText: []string{"belongs to another data directory",
				"you can: move the file out"},
		},
		"harmless extra files": {
			corrupt: func(fs vfs.FS) {
				writeAll(t, fs, snapshotPath(1, 50)+".tmp", []byte("x"))
				writeAll(t, fs, snapshotPath(1, 10)+".bad", []byte("x"))
				writeAll(t, fs, testDir+"/notes.txt", []byte("x"))
			},
			verdict: OK, reached: complete,
			wantText: []string{"unfinished; a server removes it", "moved aside earlier",
				"notes.txt: not a VegaDB file"},
		},
	}
}

func TestCheck_ReportsCorruptionAndChangesNothing(t *testing.T) {
	for name, c := range corruptionCases(t) {
		t.Run(name, func(t *testing.T) {
			fs := newMem(t)
			buildIntact(t, fs)
			c.corrupt(fs)
			before := readTree(t, fs, "/srv")
			r, err := Check(fs, testDir)
			check(t, err)
			// Startable reports whether the node could start after a repair, so it must be the
			// opposite of unrepairable.
			if r.Verdict != c.verdict || r.Startable == c.unrepairable || r.Applied {
				t.Errorf("Check: verdict %s, startable %v, applied %v; want %s, %v, false",
					r.Verdict, r.Startable, r.Applied, c.verdict, !c.unrepairable)
			}
			for _, s := range c.wantText {
				if !strings.Contains(filepath.ToSlash(reportText(&r)), filepath.ToSlash(s)) {
					t.Errorf("the report does not contain %q", s)
				}
			}
			// Without Apply, Repair is a dry run.
			dry, err := Repair(fs, testDir, Options{})
			check(t, err)
			if a, b := reportText(&r), reportText(&dry); a != b {
				t.Errorf("Repair without Apply and Check return different reports; Repair returned:\n%s", b)
			}
			assertUnchanged(t, fs, "/srv", before)
			var decoded Report
			b, err := json.Marshal(r)
			check(t, err)
			check(t, json.Unmarshal(b, &decoded))
			if reportText(&decoded) != reportText(&r) {
				t.Error("the report changed in a JSON round trip")
			}
			if t.Failed() {
				t.Log("\n" + reportText(&r))
			}
		})
	}
}

func TestRepair_MakesTheDirectoryStartableAndDeletesNothing(t *testing.T) {
	for name, c := range corruptionCases(t) {
		t.Run(name, func(t *testing.T) {
			fs := newMem(t)
			buildIntact(t, fs)
			c.corrupt(fs)
			before := readTree(t, fs, "/srv")
			r, err := Repair(fs, testDir, Options{Apply: true})
			if c.unrepairable {
				if r.Applied {
					t.Error("Applied = true for a directory that cannot be repaired, want false")
				}
				assertUnchanged(t, fs, "/srv", before)
				return
			}
			check(t, err)
			assertNothingDeleted(t, before, readTree(t, fs, "/srv"))
			reached, err := recoverIndexes(fs, 4)
			if err != nil || !maps.Equal(reached, c.reached) {
				t.Errorf("startup after the repair recovered %v, %v; want %v", reached, err, c.reached)
				t.Log("\n" + reportText(&r))
			}
		})
	}
}

// assertNothingDeleted checks that the contents of every file in before still exist somewhere in
// after. There are two exceptions: a truncated log segment is split across two files, and the old
// contents of FLOORS may be discarded.
func assertNothingDeleted(t *testing.T, before, after map[string]string) {
	t.Helper()
	for path, content := range before {
		if strings.HasSuffix(path, "/") || filepath.Base(path) == "FLOORS" || content == "" {
			continue
		}
		found := false
		for afterPath, c := range after {
			if c == content {
				found = true
				break
			}
			// A truncated segment keeps its beginning in place, and the remainder moves to a .cut
			// file.
			if afterPath == path && strings.HasSuffix(path, ".wal") {
				prefixLen := 0
				for prefixLen < len(c) && c[prefixLen] == content[prefixLen] {
					prefixLen++
				}
				// Ignore the zeros in the unused end of the segment.
				rest := strings.TrimRight(content[prefixLen:], "\x00")
				for cutPath, cut := range after {
					found = found || (strings.HasSuffix(cutPath, ".cut") && strings.Contains(cut+"\x00", rest))
				}
			}
		}
		if !found {
			t.Errorf("the contents of %s were deleted", path)
		}
	}
}

// Check and startup must agree on whether a directory is corrupt.
func TestCheck_StartupFailsIfCheckReportsCorruption(t *testing.T) {
	for name, c := range corruptionCases(t) {
		fs := newMem(t)
		buildIntact(t, fs)
		c.corrupt(fs)
		reached, err := recoverIndexes(fs, 4)
		if c.verdict == Damaged && err == nil {
			t.Errorf("%s: startup succeeded and recovered %v, want an error", name, reached)
		}
		if c.verdict == OK && (err != nil || !maps.Equal(reached, c.reached)) {
			t.Errorf("%s: startup recovered %v, %v; want %v", name, reached, err, c.reached)
		}
	}
}

func TestCheck_ReportsAMissingDirectory(t *testing.T) {
	fs := newMem(t)
	if _, err := Check(fs, testDir); err == nil || !strings.Contains(err.Error(), testDir) {
		t.Errorf("Check error = %v, want an error that includes the directory's path", err)
	}
	check(t, fs.MkdirAll(testDir))
	r, err := Check(fs, testDir)
	check(t, err)
	if r.Verdict != OK || !strings.Contains(reportText(&r), "contains no data") {
		t.Errorf("want verdict OK and a remark that the directory has no data; report:\n%s", reportText(&r))
	}
}

func TestRepair_StopsOnADiskError(t *testing.T) {
	fs := newMem(t)
	buildIntact(t, fs)
	flipBit(t, fs, snapshotPath(1, 40))
	failure := errors.New("disk")
	broken := vfs.Inject(fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpRename {
			return failure
		}
		return nil
	})
	if r, err := Repair(broken, testDir, Options{Apply: true}); !errors.Is(err, failure) || r.Applied {
		t.Errorf("Repair: applied %v, error %v; want false and the injected error", r.Applied, err)
	}
}
