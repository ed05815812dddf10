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

// ArchiveSource gives the archiver what it uploads from this node. It has the methods of archive.Node that concern
// the change log. Use it only on a node with a disk.
type ArchiveSource struct{ *Log }

// ArchiveSettings returns the cluster's settings archive and archive-keep.
func (a *ArchiveSource) ArchiveSettings() (place string, keep time.Duration) {
	view := a.Meta.View()
	if view == nil || view.Setting(metagroup.SettingArchive) == "" {
		return "", 0
	}
	keep, _ = time.ParseDuration(metagroup.Setting(view, metagroup.SettingArchiveKeep)) // checked when it was set
	return view.Setting(metagroup.SettingArchive), keep
}

// Led returns the partitions that this node leads.
func (a *ArchiveSource) Led() (numbers []int) {
	for _, p := range a.Partitions.Present() {
		if p.Leads() {
			numbers = append(numbers, p.Number)
		}
	}
	return numbers
}

// PartitionCount returns the number of the cluster's partitions.
func (a *ArchiveSource) PartitionCount() int { return len(a.Partitions.Present()) }

func (a *ArchiveSource) at(number int) *partition.Partition {
	return a.Partitions.Partitions()[number]
}

// End returns the position that this node's replica has reached. confirmed is true if that includes each write that
// was acknowledged before the call. It is false if the replica could not find that out before ctx ended.
func (a *ArchiveSource) End(ctx context.Context, number int) (end changelog.End, confirmed bool, err error) {
	p := a.at(number)
	// A transaction across partitions is acknowledged before it is applied, so wait for a pending one.
	confirmed = a.Partitions.Reader.AwaitRead(ctx, p) == nil && p.Pending().Wait(ctx) == nil
	_, end, err = p.ChangeLog()
	return end, confirmed, err
}

// ReadPage returns a partition's next records after an index. Call AwaitDurable before they leave the node.
func (a *ArchiveSource) ReadPage(number int, after uint64) (page changelog.Page, atEnd bool, err error) {
	return a.at(number).ReadChangeLog(after, nil)
}

// AwaitDurable waits until a power cut cannot undo the records of a standalone partition. With Raft it returns
// immediately, because only committed entries have records.
func (a *ArchiveSource) AwaitDurable(ctx context.Context, number int) error {
	if a.at(number).Latest() <= a.wal.DurablePos() {
		return nil
	}
	return a.wal.Sync(ctx)
}

// OpenNewest opens the newest snapshot of a partition. It first writes one if that has an index below atLeast. It
// reads the whole file to verify it, because the archive will delete older snapshots in favour of this one.
func (a *ArchiveSource) OpenNewest(
	ctx context.Context, number int, atLeast uint64,
) (b changelog.ArchivedSnapshot, f snapshot.File, err error) {
	info, err := a.Snapshots.VerifyNewest(ctx, a.at(number), atLeast)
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
		BaseSnapshot: base, Needs: a.needsOf(info.Meta, g), Raft: info.Raft, Bytes: info.Bytes, Entries: info.Entries,
	}, f, err
}

// needsOf returns a position after all transactions of which a snapshot has a part. In a cluster, the group knows its
// last transaction with each other partition. A standalone node applies all parts together, so they are before the
// current indexes of its partitions.
func (a *ArchiveSource) needsOf(m snapshot.Meta, g *statemachine.Group) (needs changelog.Position) {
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

// FlushRequests returns the last flushes and swaps that clients have asked this node for.
func (a *ArchiveSource) FlushRequests() []changelog.Request {
	return a.Recorder().Requests()
}
