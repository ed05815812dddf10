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
	Dir        *datadir.Dir // nil: the node has no disk, and nothing may be written
	Partitions *partition.Set
	Meta       *metagroup.Replica
	Memory     *store.Memory   // its size is the upper bound for a round of snapshots
	Sideloaded *sideload.Files // the Store sets their options, and writes and deletes their files
	Keep       int             // number of snapshots to keep of each group, at least 1
	Pacer      *snapshot.Pacer // limits the speed of writes; nil: no limit
	Clock      func() time.Time
	Logger     *slog.Logger
}

// Store writes, opens and deletes the snapshot files of the replicas on this node. Its methods are safe for
// concurrent use.
type Store struct {
	StoreOptions
	path string // the directory of the snapshots

	// Begin sets these two.
	log      *wal.Log
	recorder *recorder.Recorder // nil: the node keeps no change log

	groups []groupState // index: group
	sizes  snapshotSizes
	growth logGrowth

	// roundWanted has a message if the Scheduler should start a round immediately.
	roundWanted chan struct{}

	// truncating is held while the log's low watermarks are computed from the snapshots, and while the snapshots
	// and the low watermark of a removed replica are deleted. Otherwise a truncation could set a watermark again
	// for a replica that is gone.
	truncating longlock.Mutex
}

// groupState belongs to the snapshots of one group.
type groupState struct {
	// writing is held while a snapshot is written.
	writing longlock.Mutex
	// publishing is held from just before a received snapshot is put in place until the Raft group has decided
	// whether to use it.
	publishing longlock.Mutex
	// newest is the index of the newest snapshot on disk.
	newest atomic.Uint64
	// lackedMemory is set if the last snapshot was cancelled for lack of memory. Guarded by writing.
	lackedMemory bool
}

// NewStore returns a Store that knows no snapshots yet. It does not touch the disk.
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

// Begin passes the recovered log and the recorder of the change log, which may be nil. replayed is the size of the
// log's records that no snapshot contains. Write must not be called before Begin.
func (s *Store) Begin(log *wal.Log, r *recorder.Recorder, replayed int64) {
	s.log = log
	s.recorder = r
	s.growth.mark.Store(-replayed)
}

// Newest returns the index of a group's newest snapshot, or 0 if it has none.
func (s *Store) Newest(group uint32) uint64 { return s.groups[group].newest.Load() }

// SetNewest records the index of the snapshot that recovery has loaded; 0: none.
func (s *Store) SetNewest(group uint32, index uint64) { s.groups[group].newest.Store(index) }

// lowPriority returns the options for a write that leaves most of the disk and of a CPU to clients.
func (s *Store) lowPriority() snapshot.WriteOptions {
	return snapshot.WriteOptions{Pacer: s.Pacer, DutyCycle: snapshot.NewDutyCycle(time.Now), Now: s.Clock}
}

// forView is lowPriority for the view of a partition, which grows while clients write.
func (s *Store) forView() snapshot.WriteOptions {
	o := s.lowPriority()
	o.Memory = s.Memory
	return o
}

// capture is Partition.Capture, with the fields that tie a snapshot to this cluster.
func (s *Store) capture(p *partition.Partition, known uint64) (snapshot.Meta, *store.TableView) {
	m, view := p.Capture(known)
	m.Partitions = uint32(s.Dir.Partitions)
	m.Cluster = s.Dir.Cluster
	if view != nil {
		view.SpillTo(s.NewSpill(m))
	}
	return m, view
}

// NewSpill returns the temporary file for the view of a partition at m.Index.
func (s *Store) NewSpill(m snapshot.Meta) store.Spill { return snapshot.NewSpill(s.FS, s.path, m) }

// Write writes a snapshot of p and returns its size in bytes. It writes nothing if p has not changed since its
// newest snapshot, or while p is being replaced or split.
func (s *Store) Write(ctx context.Context, p *partition.Partition) (int64, error) {
	state := &s.groups[partition.GroupID(p.Number)]
	state.writing.Lock()
	defer state.writing.Unlock()
	m, view := s.capture(p, state.newest.Load())
	if view == nil {
		return 0, nil
	}
	defer view.Close()
	clientsWait := p.Mode() == partition.ModeForming
	if !clientsWait {
		view.AllowCancel() // the disk may hang before the first entry is read
	}
	// A replay of p's log could recreate a collection that was renamed to another partition. The snapshot
	// cannot, so the collection needs its own file first.
	if err := s.Sideloaded.Flush(ctx); err != nil {
		return 0, err
	}
	s.freeSpaceFor(p)
	o := s.forView()
	if clientsWait || state.lackedMemory {
		o.Pacer = nil
		o.DutyCycle = nil
	}
	if clientsWait {
		o.Memory = nil
	}
	o.BeforePublish = func(ctx context.Context) error {
		p.Track().Seal(ctx) // a start will not replay these entries, so it could not record them again
		// A snapshot must not be newer than the durable log. Otherwise, after a power cut, the log would have
		// a gap after the previous snapshot.
		return s.log.Sync(ctx)
	}
	info, err := snapshot.Write(ctx, s.FS, s.path, m, view, o)
	state.lackedMemory = errors.Is(err, snapshot.ErrNoMemory)
	if err != nil {
		return 0, err
	}
	state.newest.Store(m.Index)
	return info.Bytes, s.prune(m.Group, s.Keep)
}

// Save is Write that reports whether p has a snapshot afterwards.
func (s *Store) Save(ctx context.Context, p *partition.Partition) (saved bool, err error) {
	_, err = s.Write(ctx, p)
	return err == nil && s.Newest(partition.GroupID(p.Number)) > 0, err
}

// WriteImported writes the first snapshot of an imported partition at full speed, before the log exists. It
// describes the file in loaded, as if recovery had loaded it.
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
	at, encoded := s.Meta.SnapshotState()
	if encoded == nil || at.Index == state.newest.Load() {
		return nil
	}
	o := snapshot.WriteOptions{Now: s.Clock}
	if s.log != nil {
		o.BeforePublish = s.log.Sync
	}
	_, err := snapshot.Write(ctx, s.FS, s.path, snapshot.Meta{
		Term: at.Term, Index: at.Index, Timestamp: at.Timestamp,
		Partitions: uint32(s.Dir.Partitions), Cluster: s.Dir.Cluster, State: encoded, Raft: true,
	}, noEntries{}, o)
	if err != nil {
		return err
	}
	state.newest.Store(at.Index)
	return s.prune(0, s.Keep)
}

// noEntries is the table of the meta group, which has only a state.
type noEntries struct{}

// Next returns no entries.
func (noEntries) Next([]store.Entry) []store.Entry { return nil }

// prune removes the snapshots of a group, except the newest keep. If the node has a change log, that takes the
// snapshots of partitions over as its base snapshots.
func (s *Store) prune(group uint32, keep int) error {
	remove := s.FS.Remove
	if s.recorder != nil && group > 0 {
		defer s.recorder.ScanSnapshots()
		remove = s.recorder.Retire
	}
	return snapshot.Prune(s.FS, s.path, group, keep, remove)
}

// Drop empties a partition and deletes its files. It waits for a snapshot that is being written or put in place.
// The log must already record durably that the replica is gone.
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
	damaged, err := snapshot.Bad(s.FS, s.path, group)
	if err != nil {
		return err
	}
	if err := s.Dir.KeepDamaged(damaged...); err != nil {
		return err
	}
	_ = s.prune(group, 0) // snapshot.Drop deletes the files that the change log could not take
	if err := snapshot.Drop(s.FS, s.path, group); err != nil {
		return err
	}
	// The next replica of the group may start at a lower index.
	if err := s.Dir.DropLowWatermark(group); err != nil {
		return err
	}
	s.log.Forget(group)
	return s.Sideloaded.Release(map[uint32]uint64{group: math.MaxUint64})
}

// withSnapshots calls f with the list of all snapshots. No replica is dropped until f returns.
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
