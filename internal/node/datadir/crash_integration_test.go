//go:build integration || long

package datadir

import (
	"context"
	"math/rand"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues crash_test.go with tests that are too slow to run by default.

func (p *powerFailures) ack(group uint32, index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.acked[group] = index
}

// run behaves like a node with the given fsync policy: it appends entries, takes and prunes
// snapshots, and truncates the log. An entry counts as acknowledged once it is covered by a sync or
// by a published snapshot.
func (p *powerFailures) run(t *testing.T, policy wal.SyncPolicy, seed int64) {
	rng := rand.New(rand.NewSource(seed))
	fs := vfs.Inject(p.disk, p.hook)
	w := &fixture{t: t, fs: fs, dir: open(t, fs, testWant(3, 1))}
	var err error
	w.log, err = wal.Open(wal.Options{FS: fs, Dir: w.dir.LogDir(), SegmentBytes: segmentBytes, MaxRecordBytes: 4 << 10, Policy: policy},
		func(wal.Record) error { return nil })
	check(t, err)
	check(t, w.dir.MarkInUse())
	last := map[uint32]uint64{}
	// Each round appends up to eight entries to one of the three partitions, and then may sync the
	// log, take a snapshot, or both.
	for range 12 {
		group := uint32(1 + rng.Intn(3))
		for range 1 + rng.Intn(8) {
			last[group]++
			check(t, w.tryAppend(group, last[group]))
		}
		if rng.Intn(2) == 0 {
			check(t, w.log.Sync(context.Background()))
			for g, i := range last {
				p.ack(g, i)
			}
		}
		if rng.Intn(2) == 0 {
			p.snapshotRound(w, group, last)
		}
	}
	w.close()
}

// snapshotRound takes a snapshot of group. It performs the steps in the order that recovery depends
// on: sync the log, publish the snapshot, persist the low watermark, and truncate the log.
func (p *powerFailures) snapshotRound(w *fixture, group uint32, last map[uint32]uint64) {
	m := snapshot.Meta{Group: group, Term: 1, Index: last[group], Partitions: 3, Cluster: w.dir.Cluster}
	_, err := snapshot.Write(context.Background(), w.fs, w.dir.SnapshotDir(), m, &source{n: int(m.Index)}, snapshot.WriteOptions{
		BeforePublish: w.log.Sync,
	})
	check(w.t, err)
	for g, i := range last {
		p.ack(g, i)
	}
	// Keep the two newest snapshots, and enough of the log to recover from the older one in case
	// the newer one is corrupt.
	check(w.t, snapshot.Prune(w.fs, w.dir.SnapshotDir(), group, 2, w.fs.Remove))
	infos, err := snapshot.List(w.fs, w.dir.SnapshotDir())
	check(w.t, err)
	watermarks := map[uint32]uint64{group: snapshot.JoinIndex(infos, group, 2)}
	check(w.t, w.dir.SetLowWatermarks(watermarks))
	w.log.SetLowWatermark(group, watermarks[group])
	_, err = w.log.Truncate()
	check(w.t, err)
}

// TestCrash_PowerFailureNeverLosesAcknowledgedEntries runs a random workload under each fsync
// policy and simulates a power failure before every change to the disk. Recovery must always reach
// the indexes that had been acknowledged.
func TestCrash_PowerFailureNeverLosesAcknowledgedEntries(t *testing.T) {
	for _, policy := range []wal.SyncPolicy{wal.Always, wal.EverySec, wal.Never} {
		t.Run(policy.String(), func(t *testing.T) {
			// Try one seed normally, and three with the "long" build tag.
			for seed := range suite.Size[int64](1, 3) {
				p := &powerFailures{disk: newMem(t), acked: map[uint32]uint64{}}
				p.run(t, policy, seed)
				p.mu.Lock()
				failures := p.failures
				p.mu.Unlock()
				for i, c := range failures {
					c.verify(t, i)
				}
			}
		})
	}
}
