package node

import (
	"context"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/recorder"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// disk is a node's storage.
type disk struct {
	fs  vfs.FS
	dir *datadir.Dir // nil: nothing is stored on disk
	log *wal.Log     // nil: nothing is stored on disk; set by Load

	recorder atomic.Pointer[recorder.Recorder] // set by Load; nil: the node keeps no history
}

// snapshotFiles writes, opens and deletes the snapshots of the replicas on this node. A snapshot is written for
// three purposes: to truncate the log, for a backup, and for another node.
type snapshotFiles struct {
	*disk
	opts       *Options
	partitions []*partition.Partition
	states     []snapshotState // index: partition
	meta       *metagroup.Replica
	pacer      *snapshot.Pacer
	sizes      snapshotSizes
	sideloaded *sideload.Files
	imageBytes func(appended int64) int64 // see snapshotter.imageBytes

	// truncating is held while snapshots are checked and the log's floors are updated. It is also held
	// while the snapshots and floors of a removed replica are deleted.
	truncating longlock.Mutex
}

// snapshotState belongs to the snapshots of one partition. To remove the replica, drop holds both locks.
type snapshotState struct {
	// writing is held while a snapshot is written.
	writing longlock.Mutex
	// publishing is held from just before a received snapshot is put in place until the worker has decided
	// whether to use it.
	publishing longlock.Mutex
	// newest is the index of the newest snapshot on disk.
	newest atomic.Uint64
}

// newest returns the index of a partition's newest snapshot, or 0 if it has none.
func (f *snapshotFiles) newest(partition int) uint64 { return f.states[partition].newest.Load() }

// setNewest records the index of a partition's newest snapshot.
func (f *snapshotFiles) setNewest(partition int, index uint64) {
	f.states[partition].newest.Store(index)
}

// Unsaved returns how many entries the replicas on this node have applied since their newest snapshots.
func (n *Node) Unsaved() (entries uint64) {
	for _, p := range n.Present() {
		if n.Holds(p) {
			applied := p.State().Index
			entries += applied - min(applied, n.files.newest(p.Number))
		}
	}
	return entries
}

// writePartition writes a snapshot of p and returns its size in bytes. It skips p if nothing has changed
// since the newest snapshot.
func (f *snapshotFiles) writePartition(ctx context.Context, p *partition.Partition) (int64, error) {
	state := &f.states[p.Number]
	state.writing.Lock()
	defer state.writing.Unlock()
	m, img := f.imageOf(p, f.newest(p.Number))
	if img == nil {
		return 0, nil
	}
	defer img.Close()
	if err := f.sideloaded.Flush(ctx); err != nil { // the image may lack a value that it has lent
		return 0, err
	}
	f.makeRoomFor(p)
	pacer, duty := f.pacer, snapshot.NewDutyCycle(time.Now)
	if p.Mode() == partition.ModeForming { // clients wait for it
		pacer, duty = nil, nil
	}
	info, err := snapshot.Write(ctx, f.fs, f.dir.SnapshotDir(), m, img, snapshot.WriteOptions{
		Pacer: pacer, DutyCycle: duty, Now: f.opts.Clock,
		// A snapshot must not be newer than the durable log. After a power cut, the log would have a gap
		// after the previous snapshot.
		BeforePublish: func(ctx context.Context) error {
			p.Track().Seal(ctx) // a start does not replay these entries any more
			return f.log.Sync(ctx)
		},
	})
	if err != nil {
		return 0, err
	}
	f.setNewest(p.Number, m.Index)
	return info.Bytes, f.prune(partition.GroupID(p.Number))
}

// writeImported writes the first snapshot of an imported partition at full speed, before the log exists. It
// describes the file in loaded.
func (f *snapshotFiles) writeImported(ctx context.Context, p *partition.Partition, loaded *snapshot.Loaded) error {
	m, img := f.imageOf(p, partition.NoSnapshot)
	defer img.Close()
	info, err := snapshot.Write(ctx, f.fs, f.dir.SnapshotDir(), m, img, snapshot.WriteOptions{Now: f.opts.Clock})
	if err != nil {
		return err
	}
	f.setNewest(p.Number, m.Index)
	loaded.Meta = m
	loaded.Path = info.Path
	loaded.MustReach = m.Index
	return nil
}

// prune deletes the oldest snapshots of a group, except those that the node keeps.
func (f *snapshotFiles) prune(group uint32) error {
	return f.retire(group, max(f.opts.SnapshotKeep, 1))
}

// retire gives the snapshots of a group to the history, except the newest keep.
func (f *snapshotFiles) retire(group uint32, keep int) error {
	remove := f.fs.Remove
	if r := f.recorder.Load(); r != nil && group > 0 {
		defer r.ScanSnapshots()
		remove = r.Retire
	}
	return snapshot.Prune(f.fs, f.dir.SnapshotDir(), group, keep, remove)
}

// imageOf is Partition.Capture, with the fields that tie a snapshot to this cluster. The caller holds the
// partition's writing lock until it has closed the image.
func (f *snapshotFiles) imageOf(p *partition.Partition, known uint64) (snapshot.Meta, *store.TableView) {
	m, img := p.Capture(known)
	m.Partitions, m.Cluster = uint32(f.opts.Partitions), f.dir.Cluster
	return m, img
}

// writeMeta writes a snapshot of the meta group, unless nothing has changed since the newest one.
func (f *snapshotFiles) writeMeta(ctx context.Context) error {
	f.meta.Snapshotting.Lock()
	defer f.meta.Snapshotting.Unlock()
	state, b := f.meta.SnapshotState()
	if b == nil || state.Index == f.meta.SnapshotIndex.Load() {
		return nil
	}
	o := snapshot.WriteOptions{Now: f.opts.Clock}
	if f.log != nil {
		o.BeforePublish = f.log.Sync
	}
	_, err := snapshot.Write(ctx, f.fs, f.dir.SnapshotDir(), snapshot.Meta{
		Term: state.Term, Index: state.Index, Timestamp: state.Stamp,
		Partitions: uint32(f.opts.Partitions), Cluster: f.dir.Cluster, State: b, Raft: true,
	}, noEntries{}, o)
	if err != nil {
		return err
	}
	f.meta.SnapshotIndex.Store(state.Index)
	return f.prune(0)
}

// noEntries is the empty list of entries of the meta group.
type noEntries struct{}

// Next returns no entries.
func (noEntries) Next([]store.Entry) []store.Entry { return nil }

// openCovering opens a snapshot of the group from which the log can continue: it includes at least
// the entry before first.
func (f *snapshotFiles) openCovering(
	ctx context.Context, group uint32, first uint64,
) (file io.ReadCloser, size int64, index uint64, err error) {
	infos, err := snapshot.ListGroup(f.fs, f.dir.SnapshotDir(), group)
	if err != nil {
		return nil, 0, 0, err
	}
	for i := range infos { // newest first
		if infos[i].Err == nil && infos[i].Index >= first {
			return f.open(infos[i].Path)
		}
	}
	if group == 0 {
		if err := f.writeMeta(ctx); err != nil {
			return nil, 0, 0, err
		}
		return f.open(filepath.Join(f.dir.SnapshotDir(), snapshot.FileName(0, f.meta.SnapshotIndex.Load())))
	}
	return f.writeForSend(ctx, f.partitions[group-1])
}

func (f *snapshotFiles) open(path string) (file io.ReadCloser, size int64, index uint64, err error) {
	file, size, m, err := snapshot.OpenForSend(f.fs, path)
	return file, size, m.Index, err
}

// writeForSend writes a temporary snapshot of a partition for one transfer.
func (f *snapshotFiles) writeForSend(
	ctx context.Context, p *partition.Partition,
) (file io.ReadCloser, size int64, index uint64, err error) {
	state := &f.states[p.Number]
	state.writing.Lock()
	defer state.writing.Unlock()
	m, img := f.imageOf(p, partition.NoSnapshot)
	if img == nil {
		return nil, 0, 0, fmt.Errorf("partition %d is being replaced or split here", p.Number)
	}
	defer img.Close()
	f.makeRoomFor(p)
	file, info, err := snapshot.WriteForSend(ctx, f.fs, f.dir.SnapshotDir(), m, img, snapshot.WriteOptions{
		Pacer: f.pacer, DutyCycle: snapshot.NewDutyCycle(time.Now), Now: f.opts.Clock,
	})
	return file, info.Bytes, m.Index, err
}

// drop empties a partition and deletes its files. The log already records durably that the replica is gone. No
// snapshot of it is being written or received any more.
func (f *snapshotFiles) drop(p *partition.Partition) error {
	state := &f.states[p.Number]
	state.writing.Lock()
	defer state.writing.Unlock()
	state.publishing.Lock()
	defer state.publishing.Unlock()
	p.Clear()
	f.setNewest(p.Number, 0)
	f.truncating.Lock()
	defer f.truncating.Unlock()
	group := partition.GroupID(p.Number)
	if err := f.keepDamaged(group); err != nil {
		return err
	}
	_ = f.retire(group, 0) // Drop deletes the snapshots that could not be moved
	if err := snapshot.Drop(f.fs, f.dir.SnapshotDir(), group); err != nil {
		return err
	}
	// The next replica of the group may start at a lower index.
	if err := f.dir.DropLowWatermark(group); err != nil {
		return err
	}
	f.log.Forget(group)
	return f.sideloaded.Release(map[uint32]uint64{group: math.MaxUint64})
}

// keepDamaged moves a group's damaged files to damaged/, where they are never deleted. The log already records
// that the replica is gone.
func (f *snapshotFiles) keepDamaged(group uint32) error {
	files, err := snapshot.Bad(f.fs, f.dir.SnapshotDir(), group)
	if err != nil {
		return err
	}
	return f.dir.KeepDamaged(files...)
}

// Save implements split.Snapshots.
func (f *snapshotFiles) Save(ctx context.Context, p *partition.Partition) (saved bool, err error) {
	_, err = f.writePartition(ctx, p)
	return f.newest(p.Number) > 0, err
}
