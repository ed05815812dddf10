package datadir

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file tests Check and Repair, the offline tools for a data directory, on nodes that use Raft.
// Repair may discard the log of a node that is alone, but not the log of a node with peers, because
// they rely on its votes and acknowledgements. Check's verdict is OK, Repairable (corrupt, but no
// data is lost) or Damaged (writes are lost, or the directory cannot be opened).
//
// A directory stores several groups in one shared log. Group 0, the meta group, holds the cluster's
// configuration, and the others are partitions. A standalone group is one that does not use Raft.
// The FLOORS file stores each group's low watermark, an index that recovery must reach.
//
// A fixture w is an open directory on an in-memory disk. w.append(1, 21, 25) logs entries 21
// through 25 of standalone group 1, and w.publish(1, 20) writes its snapshot at index 20. flipBit
// corrupts a file, and flipRecord corrupts the log entry with a given index. recoverGroups(fs, 4)
// and recoverIndexes(fs, 4) start up like a node with four partitions.

// record appends recs as one log batch and syncs the log.
func (w *fixture) record(recs ...wal.Record) {
	w.t.Helper()
	w.queue(recs...)
	check(w.t, w.log.Sync(context.Background()))
}

// queue appends recs as one log batch without syncing. It retries while the log is busy preparing
// its next segment.
func (w *fixture) queue(recs ...wal.Record) {
	w.t.Helper()
	all := make([]*wal.Record, len(recs))
	for i := range recs {
		all[i] = &recs[i]
	}
	_, err := w.log.Append(all...)
	for deadline := time.Now().Add(time.Minute); errors.Is(err, wal.ErrBusy) && time.Now().Before(deadline); _, err = w.log.Append(all...) {
		runtime.Gosched()
	}
	check(w.t, err)
}

// entries returns records for the group's entries first through last, all in the given term. For
// example, entries(2, 3, 14, 18) returns entries 14 through 18 of group 2 in term 3.
func entries(group uint32, term, first, last uint64) (out []wal.Record) {
	for i := first; i <= last; i++ {
		out = append(out, wal.Record{Group: group, Type: raftgroup.RecordEntry, Term: term, Index: i, Payload: bytes.Repeat([]byte{byte(i)}, recordBytes)})
	}
	return out
}

// hardState returns a log record with the Raft hard state of the group's replica id. For example,
// hardState(2, 1, 3, 2, 16) means that replica 1 of group 2 is in term 3, has voted for replica 2,
// and has committed index 16.
func hardState(group uint32, id, term, vote, commit uint64) wal.Record {
	return raftgroup.StateRecord(group, raftgroup.HardState{Replica: id, Term: term, Vote: vote, Commit: commit})
}

// snapshotAt publishes a snapshot of a Raft group at the given index and term.
func (w *fixture) snapshotAt(group uint32, index, term uint64) {
	w.t.Helper()
	w.snapshotOf(group, index, term, true)
}

func (w *fixture) snapshotOf(group uint32, index, term uint64, raft bool) {
	w.t.Helper()
	m := snapshot.Meta{Group: group, Term: term, Index: index, Partitions: uint32(w.dir.Partitions), Cluster: w.dir.Cluster, Raft: raft}
	_, err := snapshot.Write(context.Background(), w.fs, w.dir.SnapshotDir(), m, nil, snapshot.WriteOptions{BeforePublish: w.log.Sync})
	check(w.t, err)
}

// buildRaft creates the data directory of a node that has peers. Each group is in a different
// state:
//   - Group 0, the meta group, is replica 1.
//   - Group 1 is still standalone.
//   - Group 2 became a Raft group at index 10, and some of its later entries were overwritten.
//   - The replica of group 3 was removed.
//   - Group 4 was received as a snapshot.
func buildRaft(t testing.TB, fs vfs.FS) {
	w := newFixture(t, fs, 4)
	check(t, w.dir.MarkInUse())
	check(t, w.dir.MarkHadPeers())
	w.snapshotAt(0, 1, 1)
	w.record(hardState(0, 1, 1, 1, 1))
	w.record(append(entries(0, 1, 2, 6), hardState(0, 1, 1, 1, 5))...)
	w.append(1, 1, 20)
	w.publish(1, 20)
	w.append(1, 21, 25)
	w.record(entries(2, 1, 1, 10)...)
	w.record(hardState(2, 1, 1, 1, 10))
	w.record(append(entries(2, 1, 11, 15), hardState(2, 1, 1, 1, 12))...)
	// A new leader in term 3 overwrites group 2's uncommitted entries 14 and 15.
	w.record(append(entries(2, 3, 14, 18), hardState(2, 1, 3, 2, 16))...)
	// Replica 5 of group 3 commits four entries and is then removed.
	w.record(hardState(3, 5, 2, 0, 0))
	w.record(append(entries(3, 2, 1, 4), hardState(3, 5, 2, 2, 4))...)
	w.record(raftgroup.GoneRecord(3, 5))
	// Replica 9 of group 4 has three entries when a snapshot at index 50 replaces its log.
	w.record(hardState(4, 9, 7, 0, 0))
	w.record(entries(4, 7, 1, 3)...)
	w.snapshotAt(4, 50, 8)
	w.record(append([]wal.Record{raftgroup.ResetRecord(4, 50, 8), hardState(4, 9, 8, 0, 50)},
		entries(4, 8, 51, 53)...)...)
	w.close()
}

// raftStates returns the group states that Check must report for the directory that buildRaft
// creates. Last is the index of the last entry, Reached is the index that the snapshot and the log
// recover together, and MustReach is the index that the group is known to have reached before.
func raftStates() []GroupState {
	return []GroupState{
		{Group: 0, Kind: Raft, Replica: 1, Term: 1, Commit: 5, Applied: 5, Last: 6, Snapshot: 1, Reached: 5, MustReach: 1},
		{Group: 1, Kind: Standalone, Term: 1, Commit: 25, Applied: 25, Last: 25, Snapshot: 20, Reached: 25, MustReach: 20},
		{Group: 2, Kind: Raft, Replica: 1, Term: 3, Commit: 16, Applied: 16, Last: 18, Reached: 16},
		{Group: 3, Kind: None},
		{Group: 4, Kind: Raft, Replica: 9, Term: 8, Commit: 50, Applied: 50, Last: 53, Snapshot: 50, Reached: 50, MustReach: 50},
	}
}

func TestCheck_ReportsTheStateOfEachRaftGroup(t *testing.T) {
	fs := newMem(t)
	buildRaft(t, fs)
	r, err := Check(fs, testDir)
	check(t, err)
	states := slices.Clone(r.Groups)
	for i := range states {
		// The other fields do not matter for a removed replica.
		if states[i].Kind == None {
			states[i] = GroupState{Group: states[i].Group, Kind: None}
		}
	}
	if r.Verdict != OK || len(r.Findings) > 0 || !slices.Equal(states, raftStates()) {
		t.Errorf("group states = %+v, want the recorded states and no findings; report:\n%s", states, reportText(&r))
	}
	for _, s := range []string{
		"group 0: raft, replica 1, term 1, commit 5, applied 5, last 6", "group 1: standalone, index 25",
		"group 2: raft, replica 1, term 3, commit 16, applied 16, last 18", "group 3: replica removed", "verdict: ok",
	} {
		if !strings.Contains(reportText(&r), s) {
			t.Errorf("the report does not contain %q:\n%s", s, reportText(&r))
		}
	}
	// Startup must agree with the report. Group 2 has committed index 16, so its tail consists of
	// entries 17 and 18.
	groups, err := recoverGroups(fs, 4)
	check(t, err)
	if hard, raft := groups[2].Raft(); !raft || hard.Vote != 2 || len(groups[2].Tail()) != 2 || groups[2].Tail()[0].Term != 3 {
		t.Errorf("group 2 recovered hard state %+v and %d uncommitted entries, want a vote for 2 and 2 "+
			"entries of term 3", hard, len(groups[2].Tail()))
	}
}

func TestCheck_ReportOfAStandaloneNodeListsNoGroups(t *testing.T) {
	fs := newMem(t)
	// buildIntact writes two standalone groups, the first of which ends at index 45.
	buildIntact(t, fs)
	r, err := Check(fs, testDir)
	check(t, err)
	if len(r.Groups) != 2 || r.Groups[0].Kind != Standalone || r.Groups[0].Last != 45 ||
		strings.Contains(reportText(&r), "standalone") {
		t.Errorf("Groups = %+v, want 2 groups, the first standalone up to index 45, and no groups in the "+
			"report's text:\n%s",
			r.Groups, reportText(&r))
	}
}

// On a node with peers, Repair fixes data that no other node depends on, as it does on a single
// node. If votes or acknowledged entries may have been lost, it must not change anything.
func TestRepair_HandlesANodeWithPeers(t *testing.T) {
	reopen := func(t testing.TB, fs vfs.FS) *fixture {
		w := &fixture{t: t, fs: fs, dir: open(t, fs, testWant(4, 1))}
		var err error
		w.log, err = wal.Open(wal.Options{FS: fs, Dir: w.dir.LogDir(), SegmentBytes: segmentBytes, MaxRecordBytes: 4 << 10}, func(wal.Record) error { return nil })
		check(t, err)
		return w
	}
	appending := func(recs ...wal.Record) func(testing.TB, vfs.FS) {
		return func(t testing.TB, fs vfs.FS) {
			w := reopen(t, fs)
			w.record(recs...)
			w.close()
		}
	}
	rejoinAdvice := "you can: start the node with a new, empty --data-dir and --join"
	for name, c := range map[string]struct {
		corrupt      func(testing.TB, vfs.FS)
		verdict      Verdict
		unrepairable bool
		starts       bool // the node starts even without a repair
		wantText     []string
	}{
		"nothing": {corrupt: func(testing.TB, vfs.FS) {}, verdict: OK, starts: true},
		"corrupt snapshot that the log covers": {
			corrupt: func(t testing.TB, fs vfs.FS) { flipBit(t, fs, snapshotPath(1, 20)) },
			verdict: OK, starts: true, wantText: []string{"the log replace it"},
		},
		"missing meta group snapshot": {
			corrupt: func(t testing.TB, fs vfs.FS) { remove(t, fs, snapshotPath(0, 1)) },
			verdict: Damaged, unrepairable: true, wantText: []string{
				"group 0: no snapshot reaches index 0 and the log continues at 2", rejoinAdvice,
			},
		},
		"received snapshot is missing": {
			corrupt: func(t testing.TB, fs vfs.FS) { remove(t, fs, snapshotPath(4, 50)) },
			verdict: Damaged, unrepairable: true, wantText: []string{"group 4: ", rejoinAdvice},
		},
		"received snapshot is corrupt": {
			corrupt: func(t testing.TB, fs vfs.FS) { flipBit(t, fs, snapshotPath(4, 50)) },
			verdict: Damaged, unrepairable: true, wantText: []string{
				"group 4: ", "you can: start the node together with its peers, which replace this replica",
			},
		},
		"received snapshot is corrupt and the end of the log is missing": {
			corrupt: func(t testing.TB, fs vfs.FS) {
				w := reopen(t, fs)
				check(t, w.dir.SetLowWatermarks(map[uint32]uint64{4: 60}))
				w.close()
				flipBit(t, fs, snapshotPath(4, 50))
			},
			verdict: Damaged, unrepairable: true, wantText: []string{"group 4: ", rejoinAdvice},
		},
		"low watermark of a standalone group is beyond its data": {
			corrupt: func(t testing.TB, fs vfs.FS) {
				w := reopen(t, fs)
				check(t, w.dir.SetLowWatermarks(map[uint32]uint64{1: 30}))
				w.close()
			},
			verdict: Damaged, wantText: []string{
				"group 1: snapshots and log reach index 25, but the group is known to have reached 30",
				"lost: group 1: writes 26 to at least 30",
			},
		},
		"committed entry is missing": {
			// The commit index is 19, but group 2's log ends at 18.
			corrupt: appending(hardState(2, 1, 3, 2, 19)),
			verdict: Damaged, unrepairable: true, wantText: []string{
				"group 2: ", "this replica had committed index 19", rejoinAdvice,
			},
		},
		"term decreases": {
			corrupt: appending(hardState(2, 1, 2, 2, 18)),
			verdict: Damaged, unrepairable: true, wantText: []string{
				"group 2: the term decreases from 3 to 2", rejoinAdvice,
			},
		},
		"gap in the entries of a Raft group": {
			// Entry 19 is skipped.
			corrupt: appending(entries(2, 3, 20, 21)...),
			verdict: Damaged, unrepairable: true, wantText: []string{
				"group 2: ", "the log continues at 20", rejoinAdvice,
			},
		},
		"removed replica reappears": {
			corrupt: appending(hardState(3, 5, 9, 0, 0)),
			verdict: Damaged, unrepairable: true, wantText: []string{
				"group 3: found a hard state for replica 5, which was already removed", rejoinAdvice,
			},
		},
		"removed replica is re-added with a new ID": {
			corrupt: appending(hardState(3, 6, 9, 0, 0)),
			verdict: OK, starts: true, wantText: []string{"group 3: raft, replica 6, term 9"},
		},
		"only the last records of a removed replica remain": {
			corrupt: appending(append(entries(3, 9, 150, 151), raftgroup.GoneRecord(3, 7))...),
			verdict: OK, starts: true, wantText: []string{"group 3: replica removed"},
		},
		"record from a later version": {
			corrupt: appending(wal.Record{Group: 2, Type: 99, Term: 3}),
			verdict: Damaged, unrepairable: true, wantText: []string{"group 2", "unknown type 99",
				"you can: use the version of VegaDB that wrote it"},
		},
		"record from a later version in a standalone group": {
			corrupt: appending(wal.Record{Group: 1, Type: 99, Term: 1, Index: 26}),
			verdict: Damaged, unrepairable: true, wantText: []string{"unknown type 99",
				"you can: use the version of VegaDB that wrote it"},
		},
		"records of a nonexistent group": {
			corrupt: appending(entries(2000, 1, 1, 2)...),
			verdict: Damaged, unrepairable: true, wantText: []string{
				"2 records belong to group 2000, which cannot exist in a directory with 4 partitions",
			},
		},
		"corrupt log": {
			// Only group 4 has an entry 52.
			corrupt: func(t testing.TB, fs vfs.FS) { flipRecord(t, fs, 52) },
			verdict: Damaged, unrepairable: true, wantText: []string{"the log is corrupt", rejoinAdvice},
		},
		"corrupt log and corrupt FLOORS": {
			corrupt: func(t testing.TB, fs vfs.FS) {
				flipRecord(t, fs, 52)
				flipBit(t, fs, testDir+"/FLOORS")
			},
			verdict: Damaged, unrepairable: true, wantText: []string{"the log is corrupt", rejoinAdvice},
		},
	} {
		t.Run(name, func(t *testing.T) {
			fs := newMem(t)
			buildRaft(t, fs)
			c.corrupt(t, fs)
			before := readTree(t, fs, "/srv")
			r, err := Check(fs, testDir)
			check(t, err)
			// Startable reports whether the node could start after a repair, so it must be the
			// opposite of unrepairable.
			if r.Verdict != c.verdict || r.Startable == c.unrepairable {
				t.Errorf("Check: verdict %s, startable %v; want %s, %v",
					r.Verdict, r.Startable, c.verdict, !c.unrepairable)
			}
			for _, s := range c.wantText {
				if !strings.Contains(reportText(&r), s) {
					t.Errorf("the report does not contain %q", s)
				}
			}
			if t.Failed() {
				t.Log("\n" + reportText(&r))
			}
			assertUnchanged(t, fs, "/srv", before)
			unrepaired := fs.CrashClone(nil)
			if _, err := recoverGroups(unrepaired, 4); (err == nil) != c.starts {
				t.Errorf("startup without a repair: error = %v, want success = %v", err, c.starts)
			}
			repaired, err := Repair(fs, testDir, Options{Apply: true})
			if c.unrepairable {
				if repaired.Applied {
					t.Errorf("Repair changed the directory (error %v), want it unchanged", err)
				}
				assertUnchanged(t, fs, "/srv", before)
				return
			}
			check(t, err)
			if _, err := recoverGroups(fs, 4); err != nil {
				t.Errorf("startup after the repair failed: %v", err)
			}
		})
	}
}

// Without its snapshot, the group's log has a gap, and the hard state record that identifies it as
// a Raft group comes only after the gap. If Repair mistook it for a standalone group, it would
// produce an empty replica that can still vote.
func TestRepair_ReplicaWhoseLogBeginsBeforeItsHardStateIsNotRepaired(t *testing.T) {
	fs := newMem(t)
	w := newFixture(t, fs, 1)
	check(t, w.dir.MarkInUse())
	check(t, w.dir.MarkHadPeers())
	w.snapshotAt(0, 1, 1)
	w.record(hardState(0, 1, 1, 1, 1))
	w.record(entries(1, 3, 46, 50)...) // earlier entries exist only in the snapshot
	w.record(append(entries(1, 3, 51, 55), hardState(1, 2, 3, 2, 52))...)
	w.snapshotAt(1, 50, 3)
	w.close()
	_, err := recoverGroups(fs.CrashClone(nil), 1)
	check(t, err)
	flipBit(t, fs, snapshotPath(1, 50))
	before := readTree(t, fs, "/srv")
	r, err := Check(fs, testDir)
	check(t, err)
	if text := reportText(&r); r.Verdict != Damaged || r.Startable || !strings.Contains(text, "group 1: raft") ||
		!strings.Contains(text, replaceReplicaAdvice) {
		t.Errorf("verdict = %+v, want a corrupt directory that cannot start, and the advice to replace "+
			"group 1; report:\n%s",
			r.Verdict, text)
	}
	if repaired, err := Repair(fs, testDir, Options{Apply: true}); repaired.Applied {
		t.Errorf("Repair changed the directory (error %v), want it unchanged", err)
	}
	assertUnchanged(t, fs, "/srv", before)
}

// The node that created a cluster has no join time in its manifest, and its log no longer mentions
// its peers once the membership changes have been truncated. Losing FLOORS must not make Repair
// treat it as a single node and discard its votes.
func TestRepair_FounderWithoutAValidFloorsFileIsNotRepaired(t *testing.T) {
	for name, lose := range map[string]func(vfs.FS){
		"missing": func(fs vfs.FS) { remove(t, fs, testDir+"/FLOORS") },
		"corrupt": func(fs vfs.FS) { flipBit(t, fs, testDir+"/FLOORS") },
	} {
		fs := newMem(t)
		w := newFixture(t, fs, 1)
		check(t, w.dir.MarkHadPeers())
		w.snapshotAt(0, 1, 1)
		w.snapshotAt(1, 50, 3)
		w.record(hardState(0, 1, 1, 1, 1), hardState(1, 1, 3, 1, 50))
		for i := uint64(51); i <= 55; i++ {
			w.record(entries(1, 3, i, i)...)
		}
		w.close()
		flipRecord(t, fs, 52)
		lose(fs)
		r, _ := Repair(fs, testDir, Options{Apply: true})
		text := reportText(&r)
		if r.Applied || !strings.Contains(text, rejoinAdvice) {
			t.Errorf("%s: want no repair and the advice to rejoin; report:\n%s", name, text)
		}
		if !strings.Contains(text, "vega-server recover") {
			t.Errorf("%s: want advice for a node that has no peers; report:\n%s", name, text)
		}
		if strings.Contains(text, "never acknowledged") {
			t.Errorf("%s: the report mistakes the corruption for an interrupted write:\n%s", name, text)
		}
	}
}

func TestReport_UsesTheSingularForOne(t *testing.T) {
	r := Report{Log: LogState{Segments: 1, Records: 2}, Snapshots: []SnapshotState{{Entries: 1}}}
	const want = "1 file, 0 bad, 1 entry, 0 bytes\n  log: 1 segment, 2 records,"
	if got := reportText(&r); !strings.Contains(got, want) {
		t.Errorf("report = %q, want it to contain %q", got, want)
	}
}

// The node is the only voter in its meta group, so no other node relies on it and it is safe to
// repair.
func TestRepair_OnlyMemberOfAClusterIsRepaired(t *testing.T) {
	build := func(fs vfs.FS) {
		w := newFixture(t, fs, 4)
		check(t, w.dir.MarkInUse())
		w.snapshotAt(0, 1, 1)
		w.record(hardState(0, 1, 1, 1, 1))
		w.record(append(entries(0, 1, 2, 4), hardState(0, 1, 1, 1, 4))...)
		w.append(1, 1, 20)
		w.publish(1, 20)
		w.append(1, 21, 25)
		w.record(append(entries(0, 1, 5, 6), hardState(0, 1, 1, 1, 6))...)
		w.append(1, 26, 40)
		check(t, w.dir.SetLowWatermarks(map[uint32]uint64{0: 1, 1: 20}))
		w.close()
	}
	for name, c := range map[string]struct {
		corrupt  func(vfs.FS)
		wantText string
		want     map[uint32]uint64 // index that each group reaches after the repair
	}{
		"corrupt log": {
			// The repair cuts the shared log at group 1's entry 23, which also discards the meta
			// group's later entries 5 and 6.
			corrupt:  func(fs vfs.FS) { flipRecord(t, fs, 23) },
			wantText: "the log is corrupt", want: map[uint32]uint64{0: 4, 1: 22},
		},
		"missing log": {
			// Each group falls back to its snapshot.
			corrupt:  func(fs vfs.FS) { remove(t, fs, logFiles(t, fs)...) },
			wantText: "repair would: create a new, empty log", want: map[uint32]uint64{0: 1, 1: 20},
		},
	} {
		t.Run(name, func(t *testing.T) {
			fs := newMem(t)
			build(fs)
			c.corrupt(fs)
			r, err := Check(fs, testDir)
			check(t, err)
			if r.Verdict != Damaged || !r.Startable || !strings.Contains(reportText(&r), c.wantText) {
				t.Errorf("got verdict %s, startable %v; want %s, true and a report that contains %q:\n%s",
					r.Verdict, r.Startable, Damaged, c.wantText, reportText(&r))
			}
			_, err = Repair(fs, testDir, Options{Apply: true})
			check(t, err)
			reached, err := recoverIndexes(fs, 4)
			if err != nil || !maps.Equal(reached, c.want) {
				t.Errorf("startup after the repair recovered %v, %v; want %v", reached, err, c.want)
			}
		})
	}
}

// The marker that records that the node has had peers is stored in FLOORS along with the low
// watermarks, so it must survive when Repair rebuilds that file.
func TestRepair_RebuildingLowWatermarksKeepsThePeersMarker(t *testing.T) {
	fs := newMem(t)
	buildRaft(t, fs)
	flipBit(t, fs, testDir+"/FLOORS")
	r, err := Repair(fs, testDir, Options{Apply: true})
	if err != nil || r.Verdict != Repairable {
		t.Errorf("Repair error = %v, want nil and verdict Repairable; report:\n%s", err, reportText(&r))
	}
	d := open(t, fs, testWant(4, 1))
	defer d.Close()
	if !d.HadPeers() {
		t.Error("HadPeers() = false after the repair, want true")
	}
}
