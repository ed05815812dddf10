package snapshots

import (
	"context"
	"errors"
	"log/slog"
	"math"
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

// StoreOptions configure a Store.
type StoreOptions struct {
	FS         vfs.FS
	Dir        *datadir.Dir // nil if the node has no data directory and must not write files
	Partitions *partition.Set
	Meta       *metagroup.Replica
	Memory     *store.Memory   // the data size is an upper bound on the size of a round
	Sideloaded *sideload.Files // the Store sets its Options, and writes and deletes its files
	Keep       int             // number of snapshots to retain per group; at least 1
	Pacer      *snapshot.Pacer // limits the write rate; nil means no limit
	Clock      func() time.Time
	Logger     *slog.Logger
}

// Store writes, opens and deletes the snapshot files of the replicas on this node. Files belong to
// Raft groups: group 0 is the meta group, and partition n is group n+1. A partition's snapshot is
// written from a view, a point-in-time image of its table, so clients can keep writing in the
// meantime.
//
// A Store is safe for concurrent use.
type Store struct {
	StoreOptions
	path string // the snapshot directory

	// log and recorder are set by Begin.
	log      *wal.Log
	recorder *recorder.Recorder // nil if the change log is disabled

	groups  []groupState // indexed by group
	sizes   snapshotSizes
	growth  logGrowth
	writers atomic.Int32 // see Writing

	// roundWanted is signaled when the Scheduler should start a round immediately.
	roundWanted chan struct{}

	// truncating is held while the log's low watermarks are computed from the snapshots, and while
	// a removed replica's snapshots and low watermark are deleted. Without it, a concurrent
	// truncation could recreate the watermark of a replica that has just been removed.
	truncating longlock.Mutex
}

// groupState holds the snapshot state of one group.
type groupState struct {
	// writing is held while a snapshot is being written.
	writing longlock.Mutex
	// publishing is held from just before a received snapshot is renamed into place until the Raft
	// group has decided whether to use it.
	publishing longlock.Mutex
	// newest is the index of the newest snapshot on disk.
	newest atomic.Uint64
	// outOfMemory is set if the last snapshot was canceled for lack of memory. The next snapshot is
	// then written at full speed. It is guarded by writing.
	outOfMemory bool
}

// NewStore returns a Store that is not aware of any snapshots yet. It does not access the disk.
func NewStore(o StoreOptions) *Store {
	s := &Store{
		StoreOptions: o,
		groups:       make([]groupState, len(o.Partitions.Partitions())+1),
		roundWanted:  make(chan struct{}, 1),
	}
	if o.Dir != nil {
		s.path = o.Dir.SnapshotDir()
		o.Sideloaded.Options = sideload.Options{
			FS: o.FS, Dir: o.Dir.SideloadDir(), Write: s.lowPriority, Written: s.growth.addSideloaded,
		}
	}
	return s
}

// Begin gives the Store the recovered log and the change log's recorder, which may be nil. replayed
// is the total size of the log records that are not covered by a snapshot. Write must not be called
// before Begin.
func (s *Store) Begin(log *wal.Log, r *recorder.Recorder, replayed int64) {
	s.log = log
	s.recorder = r
	s.growth.mark.Store(-replayed)
}

// Writing reports whether a partition's snapshot is being written or received, which competes with the
// log for the disk.
func (s *Store) Writing() bool { return s.writers.Load() > 0 }

func (s *Store) beginWriting() (end func()) {
	s.writers.Add(1)
	return func() { s.writers.Add(-1) }
}

// Newest returns the index of a group's newest snapshot, or 0 if it has none.
func (s *Store) Newest(group uint32) uint64 { return s.groups[group].newest.Load() }

// SetNewest records the index of the snapshot that a group was loaded from. An index of 0 means
// that the group has no snapshot.
func (s *Store) SetNewest(group uint32, index uint64) { s.groups[group].newest.Store(index) }

// lowPriority returns write options that leave most of the disk bandwidth and CPU time to clients.
func (s *Store) lowPriority() snapshot.WriteOptions {
	return snapshot.WriteOptions{Pacer: s.Pacer, DutyCycle: snapshot.NewDutyCycle(time.Now), Now: s.Clock}
}

// viewOptions is like lowPriority, but for writing a partition's view. It also monitors memory,
// because a view grows as clients write to the partition.
func (s *Store) viewOptions() snapshot.WriteOptions {
	o := s.lowPriority()
	o.Memory = s.Memory
	return o
}

// capture returns the metadata and view for a snapshot of p, and fills in the fields that tie the
// snapshot to this cluster. known is the index of an existing snapshot. The view is nil if there is
// nothing to write (see Partition.Capture).
func (s *Store) capture(p *partition.Partition, known uint64) (snapshot.Meta, *store.TableView) {
	m, view := p.Capture(known)
	m.Partitions = uint32(s.Dir.Partitions)
	m.Cluster = s.Dir.Cluster
	if view != nil {
		view.SpillTo(s.NewSpill(m))
	}
	return m, view
}

// NewSpill returns a temporary file into which the view of a partition at m.Index can overflow.
func (s *Store) NewSpill(m snapshot.Meta) store.Spill { return snapshot.NewSpill(s.FS, s.path, m) }

// Write writes a snapshot of p and returns its size in bytes. It writes nothing if p has not
// changed since its newest snapshot, or if p is being replaced or split.
func (s *Store) Write(ctx context.Context, p *partition.Partition) (int64, error) {
	state := &s.groups[partition.GroupID(p.Number)]
	state.writing.Lock()
	defer state.writing.Unlock()
	m, view := s.capture(p, s.onDisk(partition.GroupID(p.Number)))
	if view == nil {
		return 0, nil
	}
	defer view.Close()
	// A partition that is still being formed by a split cannot serve clients until this snapshot
	// exists, so the snapshot is neither throttled nor canceled for lack of memory.
	clientsWait := p.Mode() == partition.ModeForming
	if !clientsWait {
		view.AllowCancel() // the disk may hang before the first entry is read
	}
	// Replaying p's log can recreate a collection that was renamed into another partition, but
	// loading the snapshot cannot. Such collections must therefore be written to their own files
	// first.
	if err := s.Sideloaded.Flush(ctx); err != nil {
		return 0, err
	}
	s.freeSpaceFor(p)
	o := s.viewOptions()
	if clientsWait || state.outOfMemory {
		o.Pacer = nil
		o.DutyCycle = nil
	}
	if clientsWait {
		o.Memory = nil
	}
	o.BeforePublish = func(ctx context.Context) error {
		p.Track().Seal(ctx) // recovery will no longer replay these entries, so it cannot record them again
		// A snapshot must not be ahead of the durable log. Otherwise a power failure could leave a
		// gap in the log after the previous snapshot.
		return s.log.Sync(ctx)
	}
	defer s.beginWriting()()
	info, err := snapshot.Write(ctx, s.FS, s.path, m, view, o)
	state.outOfMemory = errors.Is(err, snapshot.ErrNoMemory)
	if err != nil {
		return 0, err
	}
	state.newest.Store(m.Index)
	return info.Bytes, s.prune(m.Group, s.Keep)
}

// Save is like Write, but reports whether p has a snapshot afterward.
func (s *Store) Save(ctx context.Context, p *partition.Partition) (saved bool, err error) {
	_, err = s.Write(ctx, p)
	return err == nil && s.Newest(partition.GroupID(p.Number)) > 0, err
}

// WriteImported writes the first snapshot of an imported partition. It runs at full speed, before
// the log exists. It describes the file in loaded, as if recovery had loaded the partition from it.
func (s *Store) WriteImported(ctx context.Context, p *partition.Partition, loaded *snapshot.Loaded) error {
	m, view := s.capture(p, partition.NoSnapshot)
	defer view.Close()
	info, err := snapshot.Write(ctx, s.FS, s.path, m, view, snapshot.WriteOptions{Now: s.Clock})
	if err != nil {
		return err
	}
	s.SetNewest(m.Group, m.Index)
	loaded.Meta = m
	loaded.Path = info.Path
	loaded.MustReach = m.Index
	return nil
}

// WriteMeta writes a snapshot of the meta group, unless nothing has changed since the newest one.
func (s *Store) WriteMeta(ctx context.Context) error {
	state := &s.groups[0]
	state.writing.Lock()
	defer state.writing.Unlock()
	applied, encoded := s.Meta.SnapshotState()
	if encoded == nil || applied.Index == s.onDisk(0) {
		return nil
	}
	o := snapshot.WriteOptions{Now: s.Clock}
	if s.log != nil {
		o.BeforePublish = s.log.Sync
	}
	_, err := snapshot.Write(ctx, s.FS, s.path, snapshot.Meta{
		Term: applied.Term, Index: applied.Index, Timestamp: applied.Timestamp,
		Partitions: uint32(s.Dir.Partitions), Cluster: s.Dir.Cluster, State: encoded, Raft: true,
	}, noEntries{}, o)
	if err != nil {
		return err
	}
	state.newest.Store(applied.Index)
	return s.prune(0, s.Keep)
}

// noEntries is an empty snapshot.Source. It is used for the meta group, whose snapshot contains a
// state but no keys.
type noEntries struct{}

// Next returns no entries.
func (noEntries) Next([]store.Entry) []store.Entry { return nil }

// prune removes all but the newest keep snapshots of a group. If the change log is enabled, a
// partition's old snapshots are transferred to it as base snapshots instead of being deleted.
func (s *Store) prune(group uint32, keep int) error {
	remove := s.FS.Remove
	if s.recorder != nil && group > 0 {
		defer s.recorder.ScanSnapshots()
		remove = s.recorder.Retire
	}
	return snapshot.Prune(s.FS, s.path, group, keep, remove)
}

// Drop clears a partition and deletes its files, after waiting for any snapshot that is being
// written or published. The replica's removal must already be durable in the log.
func (s *Store) Drop(p *partition.Partition) error {
	group := partition.GroupID(p.Number)
	state := &s.groups[group]
	state.writing.Lock()
	defer state.writing.Unlock()
	state.publishing.Lock()
	defer state.publishing.Unlock()
	p.Clear()
	state.newest.Store(0)

	s.truncating.Lock()
	defer s.truncating.Unlock()
	corrupt, err := snapshot.Bad(s.FS, s.path, group)
	if err != nil {
		return err
	}
	if err := s.Dir.KeepDamaged(corrupt...); err != nil {
		return err
	}
	_ = s.prune(group, 0) // snapshot.Drop deletes any files that the change log did not take over
	if err := snapshot.Drop(s.FS, s.path, group); err != nil {
		return err
	}
	// Remove the low watermark, because a future replica of the group may start at a lower index.
	if err := s.Dir.DropLowWatermark(group); err != nil {
		return err
	}
	s.log.Forget(group)
	return s.Sideloaded.Release(map[uint32]uint64{group: math.MaxUint64})
}

// withSnapshots calls f with the list of all snapshots. No replica can be dropped until f returns.
func (s *Store) withSnapshots(f func([]snapshot.Info) error) error {
	s.truncating.Lock()
	defer s.truncating.Unlock()
	infos, err := snapshot.List(s.FS, s.path)
	if err != nil {
		return err
	}
	s.sizes.record(infos)
	return f(infos)
}

// saveLowWatermarks durably records, for each group, the index up to which the log is no longer needed.
func (s *Store) saveLowWatermarks(marks map[uint32]uint64) error {
	if err := s.Dir.SetLowWatermarks(marks); err != nil {
		return err
	}
	return s.Sideloaded.Release(marks)
}

// checkpoint returns the data directory's checkpoint, updated with the newest snapshots. The caller
// must hold s.truncating.
func (s *Store) checkpoint() datadir.Checkpoint {
	old := s.Dir.Checkpoint()
	c := datadir.Checkpoint{Snapshots: map[uint32]uint64{}, Segment: max(old.Segment, s.log.FirstSegment())}
	for group := range uint32(len(s.groups)) {
		index := s.Newest(group)
		if index > 0 {
			c.Snapshots[group] = index
		}
		// Recovery fell back to an older snapshot, which needs more of the log.
		if index < old.Snapshots[group] {
			c.Segment = s.log.FirstSegment()
		}
	}
	return c
}

// saveCheckpoint adds the durable end of the log to c and stores it. The caller must hold
// s.truncating.
func (s *Store) saveCheckpoint(c datadir.Checkpoint) error {
	_, c.Batch = s.log.Durable()
	return s.Dir.SetCheckpoint(c)
}

// RecordLogEnd records how far the log is durable, so that a startup notices if the end of the log
// is missing. That is only a precaution, so a failure is merely logged.
func (s *Store) RecordLogEnd() {
	s.truncating.Lock()
	defer s.truncating.Unlock()
	if err := s.saveCheckpoint(s.checkpoint()); err != nil {
		s.Logger.Warn("cannot record where the log ends", "err", err)
	}
}
