//go:build integration || long

package datadir

import (
	"context"
	"fmt"
	"math/rand"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file checks that a replica's Raft state (its term, vote, commit index and log) survives a
// power failure at any moment. A random workload writes to a data directory on an in-memory disk
// through a fixture, which is an open directory and its log. Before every change to the disk,
// powerFailures.hook saves an image of what a power failure would leave behind. The test then
// checks each image with Check, the offline checker, and starts up from it with recoverGroups.
//
// All groups (partitions) share one log. On the fixture, queue appends records without syncing, and
// snapshotAt and snapshotOf write a snapshot for a group, index and term. entries(group, term,
// first, last) builds a range of log entries. A low watermark is the index up to which a group's
// log may be truncated.

// raftWorkload takes one group through a random sequence of log writes, snapshots and truncations.
// After each step, it records the state that recovery would have to find.
type raftWorkload struct {
	w        *fixture
	rng      *rand.Rand
	failures *powerFailures
	group    uint32
	raft     bool // whether the group has peers
	current  raftPoint
	terms    map[uint64]uint64 // term of the latest entry written at each index
	// history holds the state after every step so far. After a power failure, recovery must find
	// the last state that was acknowledged as durable, or a later one.
	history []raftPoint
	// filler is the last index of another group, whose entries serve to fill log segments.
	filler uint64
}

// raftPoint is the persistent state of a replica at one point in time.
type raftPoint struct {
	hard    raftgroup.HardState // zero while the group is standalone
	applied uint64
	last    uint64
}

// endStep appends the current state to the history.
func (l *raftWorkload) endStep() { l.history = append(l.history, l.current) }

// ack marks all steps so far as durable. It records the position in history in place of a log
// index.
func (l *raftWorkload) ack() { l.failures.ack(l.group, uint64(len(l.history)-1)) }

func (l *raftWorkload) sync() {
	check(l.w.t, l.w.log.Sync(context.Background()))
	l.ack()
}

func (l *raftWorkload) stateRecord() wal.Record {
	return raftgroup.StateRecord(l.group, l.current.hard)
}

// standaloneStep performs one random step on a group that has no peers.
func (l *raftWorkload) standaloneStep() {
	n := &l.current
	switch l.rng.Intn(4) {
	case 0:
		l.compact(true)
		return
	case 1:
		l.compact(false)
		return
	default:
		from := n.last + 1
		n.last += 1 + uint64(l.rng.Intn(5))
		n.applied = n.last
		l.w.queue(entries(l.group, 1, from, n.last)...)
	}
	l.endStep()
	l.sync()
}

// entries returns the entries from index from through the last index, and records that they belong
// to the current term.
func (l *raftWorkload) entries(from uint64) []wal.Record {
	for i := from; i <= l.current.last; i++ {
		l.terms[i] = l.current.hard.Term
	}
	return entries(l.group, l.current.hard.Term, from, l.current.last)
}

// addPeers converts a standalone group into a Raft group. The hard state is written in the same log
// batch as the group's last standalone entry.
func (l *raftWorkload) addPeers() {
	n := &l.current
	n.last++
	n.applied = n.last
	n.hard = raftgroup.HardState{Replica: 1, Term: 1, Commit: n.last}
	l.raft = true
	l.w.queue(append(entries(l.group, 1, n.last, n.last), l.stateRecord())...)
	l.endStep()
}

// step performs one random step on a group that has peers.
func (l *raftWorkload) step() {
	n := &l.current
	switch l.rng.Intn(8) {
	case 0: // start a new term, which may overwrite uncommitted entries
		n.hard.Term += 1 + uint64(l.rng.Intn(2))
		n.hard.Vote = uint64(l.rng.Intn(4))
		// The new entries start anywhere from just after the commit index to just after the end of
		// the log.
		from := n.hard.Commit + 1 + uint64(l.rng.Intn(int(n.last-n.hard.Commit)+1))
		n.last = from + uint64(l.rng.Intn(4))
		l.w.queue(append(l.entries(from), l.stateRecord())...)
	case 1, 2, 3: // append entries
		from := n.last + 1
		n.last += 1 + uint64(l.rng.Intn(5))
		n.hard.Commit += uint64(l.rng.Intn(int(n.last-n.hard.Commit) + 1))
		n.applied = n.hard.Commit
		l.w.queue(append(l.entries(from), l.stateRecord())...)
	case 4: // advance the commit index
		n.hard.Commit += uint64(l.rng.Intn(int(n.last-n.hard.Commit) + 1))
		n.applied = n.hard.Commit
		l.w.queue(l.stateRecord())
	case 5:
		l.compact(true)
		return
	case 6: // truncate the log without a snapshot of this group
		l.compact(false)
		return
	case 7:
		l.install()
		return
	}
	l.endStep()
	if l.rng.Intn(2) == 0 {
		l.sync()
	}
}

// compact simulates a round of snapshots followed by log truncation. The round includes this group
// only if snap is true. The group's hard state is written again before the segment that contains it
// is deleted.
func (l *raftWorkload) compact(snap bool) {
	t := l.w.t
	dir := l.w.dir.SnapshotDir()
	l.fill(10)
	if snap && l.current.applied > 0 {
		l.w.snapshotOf(l.group, l.current.applied, max(l.terms[l.current.applied], 1), l.raft)
		l.ack()
		check(t, snapshot.Prune(l.w.fs, dir, l.group, 2, l.w.fs.Remove))
	}
	l.w.snapshotOf(fillerGroup, l.filler, 1, false)
	check(t, snapshot.Prune(l.w.fs, dir, fillerGroup, 1, l.w.fs.Remove))
	infos, err := snapshot.List(l.w.fs, dir)
	check(t, err)
	watermarks := map[uint32]uint64{l.group: snapshot.JoinIndex(infos, l.group, 1), fillerGroup: snapshot.JoinIndex(infos, fillerGroup, 1)}
	// Only segments before pos are deleted below, so the hard state that is written next survives.
	pos := l.w.log.AppendedPos()
	if l.raft {
		l.w.queue(l.stateRecord())
		l.endStep()
	}
	l.sync()
	l.fill(l.rng.Intn(30)) // other groups continue to write
	check(t, l.w.log.Sync(context.Background()))
	check(t, l.w.dir.SetLowWatermarks(watermarks))
	for g, i := range watermarks {
		l.w.log.SetLowWatermark(g, i)
	}
	_, err = l.w.log.TruncateBefore(l.w.log.FirstNeeded(nil, pos))
	check(t, err)
}

const fillerGroup = 1

// fill appends n entries of the filler group.
func (l *raftWorkload) fill(n int) {
	for range n {
		l.filler++
		l.w.queue(entries(fillerGroup, 1, l.filler, l.filler)...)
	}
}

// install simulates receiving a snapshot from the leader, which replaces the replica's data and
// log.
func (l *raftWorkload) install() {
	n := &l.current
	n.hard.Term += uint64(l.rng.Intn(2))
	n.hard.Vote = 0
	l.w.queue(l.stateRecord())
	l.endStep()
	l.sync()
	// The snapshot is ahead of the replica's entire log.
	index := n.last + 5 + uint64(l.rng.Intn(20))
	// Once the snapshot is published, recovery finds it whether or not the reset record has been
	// written.
	n.applied = index
	n.last = index
	l.endStep()
	l.terms[index] = n.hard.Term
	l.w.snapshotAt(l.group, index, n.hard.Term)
	l.ack()
	n.hard.Commit = index
	l.w.queue(raftgroup.ResetRecord(l.group, index, n.hard.Term), l.stateRecord())
	l.endStep()
	l.sync()
}

// This test simulates power failures for a standalone group that acquires peers (even seeds) and
// for a group that is added to a node that has joined a cluster (odd seeds). Recovery must find the
// term, vote, commit index and entries as they were at some point at or after the last sync.
func TestCrash_PowerFailureNeverLosesSyncedRaftState(t *testing.T) {
	// Try two seeds normally, and ten with the "long" build tag. The directory has three
	// partitions, and group 2 is the one under test.
	for seed := range suite.Size[int64](2, 10) {
		p := &powerFailures{disk: newMem(t), acked: map[uint32]uint64{}}
		fs := vfs.Inject(p.disk, p.hook)
		w := &fixture{t: t, fs: fs, dir: open(t, fs, testWant(3, 1))}
		var err error
		w.log, err = wal.Open(wal.Options{FS: fs, Dir: w.dir.LogDir(), SegmentBytes: segmentBytes, MaxRecordBytes: 4 << 10},
			func(wal.Record) error { return nil })
		check(t, err)
		check(t, w.dir.MarkHadPeers())
		l := &raftWorkload{w: w, rng: rand.New(rand.NewSource(seed)), failures: p, group: 2, terms: map[uint64]uint64{}}
		l.endStep() // the initial, empty state
		if seed%2 == 0 {
			for range 8 {
				l.standaloneStep()
			}
			l.addPeers()
		} else {
			l.raft = true
			l.current.hard = raftgroup.HardState{Replica: 3, Term: 1}
			l.install()
		}
		for range 25 {
			l.step()
		}
		w.close()
		p.mu.Lock()
		failures := p.failures
		p.mu.Unlock()
		for i, c := range failures {
			if strings.HasPrefix(c.at, "write") && i%4 > 0 {
				continue // most writes leave the same disk image as the previous one
			}
			l.verify(t, fmt.Sprintf("seed %d, power failure %d, before %s", seed, i, c.at), c)
			if t.Failed() {
				return
			}
		}
		if w.log.Stats().TruncatedSegments == 0 {
			t.Errorf("seed %d: no segment was deleted, so the test does not cover truncation", seed)
		}
	}
}

// verify checks that the disk image of c passes Check, and that recovery finds the last
// acknowledged state or a later one. at identifies the case in failure messages.
func (l *raftWorkload) verify(t *testing.T, at string, c powerFailure) {
	if _, err := c.image.Stat(testDir); err != nil {
		return
	}
	r, err := Check(c.image, testDir)
	if err != nil || r.Verdict != OK {
		t.Errorf("%s: Check error = %v, want nil and verdict OK; report:\n%s", at, err, reportText(&r))
	}
	groups, err := recoverGroups(c.image, 3)
	if err != nil {
		t.Errorf("%s: startup failed: %v", at, err)
		return
	}
	g := groups[l.group]
	hard, raft := g.Raft()
	found := raftPoint{hard, g.Applied(), g.Last()}
	if !raft {
		found.hard = raftgroup.HardState{}
	}
	// Here acked holds a position in history, not a log index (see raftWorkload.ack).
	for _, p := range l.history[c.acked[l.group]:] {
		if p.hard == found.hard && p.last == found.last && p.applied == found.applied {
			return
		}
	}
	t.Errorf("%s: recovered %+v, want the state of step %d (%+v) or a later one",
		at, found, c.acked[l.group], l.history[c.acked[l.group]])
}
