package changes

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// ArchiveSource supplies the data that the archiver uploads from this node to external storage: a
// snapshot of each partition, and the change log records that follow it. It implements the methods
// of archive.Node that concern the change log. It may be used only on a node with a disk.
//
// The change log is the node's recent history of the changes to each partition. A restore loads a
// snapshot and then applies the records after it, up to a chosen point. A partition is standalone
// if it runs without Raft, as on a single node.
type ArchiveSource struct{ *Log }

// ArchiveSettings returns the values of the cluster settings "archive" and "archive-keep". location
// is empty if no archive is configured.
func (a *ArchiveSource) ArchiveSettings() (location string, keep time.Duration) {
	view := a.Meta.View()
	if view == nil || view.Setting(metagroup.SettingArchive) == "" {
		return "", 0
	}
	// The value was validated when it was set.
	keep, _ = time.ParseDuration(metagroup.Setting(view, metagroup.SettingArchiveKeep))
	return view.Setting(metagroup.SettingArchive), keep
}

// Led returns the numbers of the partitions that this node leads.
func (a *ArchiveSource) Led() (numbers []int) {
	for _, p := range a.Partitions.Present() {
		if p.Leads() {
			numbers = append(numbers, p.Number)
		}
	}
	return numbers
}

// PartitionCount returns the number of partitions in the cluster.
func (a *ArchiveSource) PartitionCount() int { return len(a.Partitions.Present()) }

func (a *ArchiveSource) partitionAt(number int) *partition.Partition {
	return a.Partitions.Partitions()[number]
}

// End returns the position that this node's replica of a partition has reached. confirmed reports
// whether the position includes every write that was acknowledged before the call. It is false if
// the replica could not establish that before ctx was done.
func (a *ArchiveSource) End(ctx context.Context, number int) (end changelog.End, confirmed bool, err error) {
	p := a.partitionAt(number)
	// A cross-partition transaction is acknowledged before it is applied, so also wait for any
	// prepared transaction.
	confirmed = a.Partitions.Reader.AwaitRead(ctx, p) == nil && p.Prepared().Wait(ctx) == nil
	_, end, err = p.ChangeLog()
	return end, confirmed, err
}

// ReadPage returns the next page of a partition's records after the given index, and reports
// whether it reached the end of the change log. The caller must call AwaitDurable before it sends
// the records anywhere.
func (a *ArchiveSource) ReadPage(number int, after uint64) (page changelog.Page, atEnd bool, err error) {
	return a.partitionAt(number).ReadChangeLog(after, nil)
}

// AwaitDurable waits until the records of a standalone partition would survive a power failure.
// With Raft it returns immediately, because only committed entries are recorded.
func (a *ArchiveSource) AwaitDurable(ctx context.Context, number int) error {
	// Latest is the position of the partition's last write in the write-ahead log.
	if a.partitionAt(number).Latest() <= a.wal.DurablePos() {
		return nil
	}
	return a.wal.Sync(ctx)
}

// OpenNewest opens the newest snapshot of a partition. If that snapshot's index is below minIndex,
// it first writes a new one. It verifies the whole file, because the archive will delete older
// snapshots in favor of this one.
func (a *ArchiveSource) OpenNewest(
	ctx context.Context, number int, minIndex uint64,
) (b changelog.ArchivedSnapshot, f snapshot.File, err error) {
	info, err := a.Snapshots.VerifyNewest(ctx, a.partitionAt(number), minIndex)
	if err != nil {
		return b, nil, err
	}
	base, g, err := a.describe(info.Meta)
	if err != nil {
		return b, nil, err
	}
	base.Created = info.Created
	f, err = a.FS.Open(info.Path)
	return changelog.ArchivedSnapshot{
		BaseSnapshot: base, Needs: a.requiredPosition(info.Meta, g), Raft: info.Raft, Bytes: info.Bytes,
		Entries: info.Entries,
	}, f, err
}

// requiredPosition returns the position that a restore from the snapshot m must reach in the other
// partitions, so that no cross-partition transaction is restored only in part. g is the partition's
// replicated state, decoded from m. For example, if a snapshot of partition 0 contains transaction
// T, which also wrote to partition 1, then partition 1 must be restored at least up to T.
//
// In a cluster, each partition tracks its last transaction with every other partition, and the
// position names those transactions. A standalone node applies all parts of a transaction together,
// so the current indexes of its partitions are sufficient.
func (a *ArchiveSource) requiredPosition(m snapshot.Meta, g *statemachine.Group) (needs changelog.Position) {
	// Shared maps each other partition to the last transaction that it had in common with this one.
	for _, other := range slices.Sorted(maps.Keys(g.Shared())) {
		needs = append(needs, changelog.Cursor{Partition: other, Passed: changelog.BatchID(g.Shared()[other])})
	}
	if m.Raft {
		return needs
	}
	for _, p := range a.Partitions.Present() {
		if partition.GroupID(p.Number) != m.Group {
			needs = append(needs, changelog.Cursor{Partition: p.Number, Index: p.State().Index})
		}
	}
	return needs
}

// FlushRequests returns the most recent database flushes and swaps that clients have requested on
// this node.
func (a *ArchiveSource) FlushRequests() []changelog.Request {
	return a.Recorder().Requests()
}
