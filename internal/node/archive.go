package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// What an archiver needs of a node, and the settings of the archive. Package archive does the uploads.

// Archiver uploads the node's history.
type Archiver interface {
	// Claim returns an error unless the cluster can use a place as its archive.
	Claim(ctx context.Context, place string) error
	// Status does not block; nil: the cluster has no archive.
	Status() *wire.ArchiveStatus
}

// claimArchive prepares the place of a request that sets the archive. It does nothing for other requests.
func (a *admin) claimArchive(ctx context.Context, r *wire.AdminRequest) error {
	if r.Key != metagroup.SettingArchive || r.Value == "" {
		return nil
	}
	if a.o.Archiver == nil {
		return wire.NewError(wire.Unsupported, "archive: this node cannot keep one")
	}
	if err := a.o.Archiver.Claim(ctx, r.Value); err != nil {
		return wire.NewError(wire.InvalidArgument, "archive: "+err.Error())
	}
	return nil
}

// archiveStatus returns the worst of the nodes' reports; nil: the cluster has no archive.
func archiveStatus(view *meta.State, s *wire.ClusterStatus, reports map[ring.NodeID]nodeReport) *wire.ArchiveStatus {
	all := &wire.ArchiveStatus{Place: view.Setting(metagroup.SettingArchive)}
	if all.Place == "" {
		return nil
	}
	led := map[int]bool{}
	for i := range view.Members {
		m := &view.Members[i]
		r, answers := reports[m.ID]
		switch {
		case !answers:
			continue
		case r.Archive == nil:
			all.Error = fmt.Sprintf("node %s uploads nothing: it lacks the setting so far", m.Addr)
			continue
		case r.Archive.Error != "":
			all.Error = fmt.Sprintf("node %s: %s", m.Addr, r.Archive.Error)
		}
		if r.Archive.Problem != "" {
			all.Problem = fmt.Sprintf("node %s: %s", m.Addr, r.Archive.Problem)
		}
		all.LagMs = max(all.LagMs, r.Archive.LagMs)
		for _, p := range r.Partitions {
			led[p.Number] = led[p.Number] || r.Archive.Complete && r.Archive.Place == all.Place
		}
	}
	all.Complete = !slices.ContainsFunc(s.Partitions, func(p wire.PartitionStatus) bool { return !led[p.Number] })
	return all
}

// ArchiveSettings returns the cluster's settings archive and archive-keep.
func (n *Node) ArchiveSettings() (place string, keep time.Duration) {
	view := n.meta.View()
	if view == nil || view.Setting(metagroup.SettingArchive) == "" {
		return "", 0
	}
	keep, _ = time.ParseDuration(metagroup.Setting(view, metagroup.SettingArchiveKeep)) // checked when it was set
	return view.Setting(metagroup.SettingArchive), keep
}

// Led returns the partitions that this node leads.
func (n *Node) Led() (numbers []int) {
	for _, p := range n.Present() {
		if p.Leads() {
			numbers = append(numbers, p.Number)
		}
	}
	return numbers
}

// PartitionCount returns the number of the cluster's partitions.
func (n *Node) PartitionCount() int { return n.Slots().Load().Len() }

// Process returns the fields of archive.Process.
func (n *Node) Process() (timeline changelog.Timeline, addr string, boots []uint64) {
	self := n.cluster.network.Describe()
	return n.timeline, self.Addr, append([]uint64{self.Boot}, n.peers.Boots()...)
}

// HistoryEnd returns the place that this node's replica has reached. confirmed is true if that includes each write
// that was acknowledged before the call. It is false if the replica could not find that out before ctx ended.
func (n *Node) HistoryEnd(ctx context.Context, partition int) (end changelog.End, confirmed bool, err error) {
	p := n.partitions[partition]
	// A batch is acknowledged before it is applied.
	confirmed = n.AwaitRead(ctx, p) == nil && p.Pending().Wait(ctx) == nil
	_, end, err = p.History()
	return end, confirmed, err
}

// ReadHistory is Partition.ReadHistory. Call SyncHistory before the records leave the node.
func (n *Node) ReadHistory(partition int, after uint64) (page changelog.Page, atEnd bool, err error) {
	return n.partitions[partition].ReadHistory(after)
}

// SyncHistory waits until a power cut cannot undo the records that a single node has made of a partition. With
// Raft it returns at once, because only committed entries have records.
func (n *Node) SyncHistory(ctx context.Context, partition int) error {
	if n.partitions[partition].Latest() <= n.log.DurablePos() {
		return nil
	}
	return n.log.Sync(ctx)
}

// OpenedBase is a verified snapshot, which the caller closes.
type OpenedBase struct {
	changelog.BaseSnapshot
	Needs changelog.Position // see archive.Base
	Info  snapshot.Info
	File  snapshot.File
}

// OpenBase opens the newest snapshot of a partition. It first writes one if that has an index below atLeast.
func (n *Node) OpenBase(ctx context.Context, number int, atLeast uint64) (b OpenedBase, err error) {
	p := n.partitions[number]
	if n.files.newest(p.Number) < atLeast {
		if _, err := n.files.writePartition(ctx, p); err != nil {
			return b, err
		}
	}
	index := n.files.newest(p.Number)
	if index < atLeast {
		return b, errors.New("its replica is being split or replaced")
	}
	path := filepath.Join(n.dir.SnapshotDir(), snapshot.FileName(partition.GroupID(number), index))
	b.Info, err = snapshot.Verify(n.fs, path) // older bases will be deleted for this one
	if err != nil {
		return b, err
	}
	g, err := n.groupOf(b.Info.Meta)
	if err != nil {
		return b, err
	}
	b.BaseSnapshot = n.baseOf(b.Info.Meta, g)
	b.Created = b.Info.Created
	b.Needs = n.needsOf(b.Info.Meta, g)
	b.File, err = n.fs.Open(path)
	return b, err
}

// needsOf returns a place after all transactions of which a snapshot has a part. In a cluster, the group knows
// its last batch with each partition. A single node applies all parts at once, so they are before its present indexes.
func (n *Node) needsOf(m snapshot.Meta, g *statemachine.Group) (needs changelog.Position) {
	for _, other := range slices.Sorted(maps.Keys(g.Shared())) {
		needs = append(needs, changelog.Cursor{Partition: other, Passed: changelog.BatchID(g.Shared()[other])})
	}
	if m.Raft {
		return needs
	}
	for _, p := range n.Present() {
		if partition.GroupID(p.Number) != m.Group {
			needs = append(needs, changelog.Cursor{Partition: p.Number, Index: p.State().Index})
		}
	}
	return needs
}

// FlushRequests returns the last flushes and swaps that clients have asked this node for.
func (n *Node) FlushRequests() []changelog.Request {
	if r := n.recorder.Load(); r != nil {
		return r.Requests()
	}
	return nil
}

// DumpFunctions returns the revision of the function libraries. dump encodes them as FUNCTION DUMP does, or
// returns nil if there are none.
func (n *Node) DumpFunctions(ctx context.Context) (revision uint64, dump func() []byte, err error) {
	libraries, err := n.Libraries(ctx)
	if libraries == nil {
		libraries = new(Libraries)
	}
	return libraries.Revision, func() []byte {
		var sources [][]byte
		for _, l := range libraries.All {
			sources = append(sources, l.Code)
		}
		if sources == nil {
			return nil
		}
		return rdb.DumpLibraries(sources)
	}, err
}
