package snapshots

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Splitter is the interface through which a Receiver coordinates with partition splits.
type Splitter interface {
	// AddSplit adds a new partition to the slot table if it is not already there.
	AddSplit(command.Split)
	// StopCopy cancels the copying of keys into a new partition and waits until it has stopped.
	StopCopy(into int)
	// Misses reports whether this node should have the replica with the given ID in a partition
	// that was created by a split, but has never started it. It is called on the Raft loop.
	Misses(group uint32, id uint64) bool
	// Adopt writes the first snapshot of a new partition and starts its replica. It returns false
	// if the node is shutting down.
	Adopt(p *partition.Partition, hard raftgroup.HardState) bool
}

// ReceiverOptions configure a Receiver.
type ReceiverOptions struct {
	Loop      *raftgroup.Loop
	Splitter  Splitter
	Clock     *monoclock.Clock   // advanced to the timestamp of each installed snapshot
	Installed func(group uint32) // called on the Raft loop, since the configuration may have changed
	Context   context.Context    // canceled when the node shuts down
	Go        func(func())       // starts a goroutine that the node waits for at shutdown
	Fatal     func(doing string, err error)
}

// Receiver stores the snapshots that other nodes send and loads them into the partitions' tables.
// This takes two steps. Receive writes and verifies the file, publishes it by renaming it into
// place, and passes it to the Raft group. Once the group has accepted the snapshot, the Raft loop
// calls Install, which loads it in the background.
type Receiver struct {
	ReceiverOptions
	store *Store
	// accepted holds, by group, the snapshot that Raft has accepted and will install next. Only the
	// Raft loop accesses it.
	accepted map[uint32]snapshot.Info
	// announced holds, by group, the size from the last MemoryRequest until the corresponding
	// snapshot arrives.
	announced []atomic.Int64
	loading   []atomic.Pointer[loadProgress] // by group; nil unless a snapshot is being installed
	reserving longlock.Mutex                 // held by reserveMemory

	received, failed, receivedBytes, installed atomic.Uint64
}

// NewReceiver returns a Receiver. The node must have a data directory.
func NewReceiver(files *Store, o ReceiverOptions) *Receiver {
	return &Receiver{
		ReceiverOptions: o, store: files, accepted: map[uint32]snapshot.Info{},
		announced: make([]atomic.Int64, len(files.groups)),
		loading:   make([]atomic.Pointer[loadProgress], len(files.groups)),
	}
}

// loadProgress tracks how many bytes of keys and values have been loaded from a snapshot.
type loadProgress struct {
	done  atomic.Int64
	total int64
}

// Loading returns the progress of each partition that is loading a received snapshot.
func (r *Receiver) Loading() (list []wire.LoadStatus) {
	// Skip the meta group, so that the slice index is the partition number.
	for number := range r.loading[1:] {
		if p := r.loading[partition.GroupID(number)].Load(); p != nil {
			percent := stats.State{Done: p.done.Load(), Total: p.total}.Percent()
			list = append(list, wire.LoadStatus{Partition: number, Percent: percent})
		}
	}
	return list
}

// Receive is the node's peers.SnapshotHandler. It writes the incoming snapshot to disk, publishes
// the file only if the replica needs it, and passes it to the Raft group. The replica cannot be
// dropped between that check and the rename, so a removed replica never leaves a file behind.
func (r *Receiver) Receive(ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error {
	var h transferHeader
	if n, _ := binary.Decode(header, binary.LittleEndian, &h); n == 0 || n != len(header) {
		return fmt.Errorf("invalid snapshot header of %d bytes", len(header))
	}
	if h.Term == offerTerm {
		return r.ReceiveOffer(ctx, h.Group, h.To, size, body)
	}
	// Reject an unwanted snapshot before reading it. Its index is not known yet, so the check is
	// repeated below.
	if err := r.checkNeeded(h, partition.NoSnapshot); err != nil {
		return err
	}
	var conf *raftgroup.Configuration
	unlock := func() {}
	defer func() { unlock() }()
	var reserved int64
	defer func() { r.releaseMemory(h.Group, reserved) }()
	info, err := r.save(ctx, h.Group, size, body, func(ctx context.Context, info snapshot.Info) error {
		g, err := groupOf(info.Meta)
		if err != nil {
			return err
		}
		conf = g.Configuration()
		timelines := g.Timelines().Append(nil)
		r.Loop.Do(func() { r.Loop.Host().CheckSnapshot(h.Group, h.Term, info.Index, info.Term, timelines) })
		if reserved, err = r.reserveMemory(ctx, info); err != nil {
			return err
		}
		if h.Group > 0 {
			// Hold this lock until Receive returns, so that the replica cannot be dropped after the
			// following check.
			publishing := &r.store.groups[h.Group].publishing
			publishing.Lock()
			unlock = publishing.Unlock
		}
		if err := r.checkNeeded(h, info.Index); err != nil {
			return err
		}
		if h.Group > 0 {
			// Seal the change log, because recovery will no longer replay the entries before this
			// snapshot.
			r.store.Partitions.OfGroup(h.Group).Track().Seal(ctx)
		}
		// The snapshot may fit only because recent entries in other groups have freed memory.
		// Record the current commit indexes, because recovery applies those entries only if the log
		// shows that they are committed.
		r.Loop.DoAndWait(func() { err = r.Loop.Record(r.Loop.Host().StateRecords()...) })
		if err != nil {
			return err
		}
		// The replica's first hard state was appended before the Raft loop returned, and must be
		// durable before the file is published. Recovery treats a Raft group that has a snapshot
		// but no hard state as having lost its votes.
		return r.store.log.Sync(ctx)
	})
	if errors.Is(err, errUpToDate) {
		// Report success, so that the leader continues with the entries after the snapshot. An
		// error would make it send the same snapshot again.
		return nil
	}
	if err != nil {
		r.failed.Add(1)
		return err
	}
	r.received.Add(1)
	r.receivedBytes.Add(uint64(info.Bytes))
	accepted := false
	r.Loop.DoAndWait(func() {
		accepted = r.Loop.Host().SnapshotArrived(from, h.Group, h.To, h.From, h.Term, info.Index, info.Term, conf)
		if accepted { // record it only now, because another snapshot may be about to be installed
			r.accepted[h.Group] = info
		}
	})
	if !accepted {
		return r.unwantedError(h.Group, h.To)
	}
	return nil
}

// save writes a group's incoming snapshot to disk and verifies it. It then publishes the file,
// unless beforePublish returns an error.
func (r *Receiver) save(
	ctx context.Context,
	group uint32,
	size int64,
	body io.Reader,
	beforePublish func(context.Context, snapshot.Info) error,
) (snapshot.Info, error) {
	s := r.store
	s.recorder.Expect(size)
	if free, err := s.freeBytes(); err == nil && free < uint64(max(size, 0)) {
		return snapshot.Info{}, fmt.Errorf("this node has %d bytes of free disk space, but the "+
			"snapshot needs %d", free, size)
	}
	check := func(m snapshot.Meta) error {
		if m.Group != group || m.Cluster != s.Dir.Cluster || int(m.Partitions) != s.Dir.Partitions {
			return errors.New("the snapshot belongs to another group or cluster")
		}
		return nil
	}
	defer s.beginWriting()()
	return snapshot.Receive(ctx, vfs.WaitingForDescriptors(r.Context, s.FS), s.path, body, size, check,
		snapshot.ReceiveOptions{DutyCycle: snapshot.NewDutyCycle(time.Now), BeforePublish: beforePublish})
}

// errUpToDate means that the replica already has everything in the snapshot, because the leader
// acted on outdated information.
var errUpToDate = errors.New("the replica is already up to date")

// checkNeeded returns an error if the local replica does not need a snapshot at index, or cannot
// use it yet. A snapshot cannot be used while log records are waiting for disk space, because those
// records may contain state that must reach the disk first.
func (r *Receiver) checkNeeded(h transferHeader, index uint64) error {
	self := r.store.Dir.Node
	err := r.unwantedError(h.Group, h.To) // also returned if the Raft loop has stopped
	r.Loop.DoAndWait(func() {
		st, ok := r.Loop.Host().Status(h.Group)
		running := ok && st.Replica == h.To && !st.Halted
		if !running || st.Installing || st.Term > h.Term {
			return
		}
		switch {
		case st.Commit >= index:
			err = errUpToDate
		case r.Loop.HasBacklog():
			err = fmt.Errorf("node %s must first write its backlog of log records: %w", self, wal.ErrNoSpace)
		case h.Group > 0 && !r.store.Partitions.OfGroup(h.Group).AcceptSnapshot(index):
			err = fmt.Errorf("node %s has not written the first snapshot of a new partition yet", self)
		default:
			err = nil
		}
	})
	return err
}

func (r *Receiver) unwantedError(group uint32, to uint64) error {
	return fmt.Errorf("replica %d of group %d on node %s does not need the snapshot: it has newer "+
		"state or was removed",
		to, group, r.store.Dir.Node)
}

// groupOf decodes the state of the Raft group from a snapshot's metadata.
func groupOf(m snapshot.Meta) (*statemachine.Group, error) {
	if m.Group > 0 {
		return partition.RestoreGroup(nil, m)
	}
	g, _, err := metagroup.RestoreGroup(partition.StateOf(m), m.State)
	return g, err
}

// Install loads an accepted snapshot in the background, and notifies the Raft group when it is
// done. It must run on the Raft loop.
func (r *Receiver) Install(in raftgroup.Install) {
	info := r.accepted[in.Group]
	delete(r.accepted, in.Group)
	if info.Index != in.Index {
		r.Fatal("install a snapshot",
			fmt.Errorf("group %d: expected a snapshot at index %d, but received index %d",
				in.Group, in.Index, info.Index))
		return
	}
	if in.Group > 0 {
		r.store.Partitions.OfGroup(in.Group).Raft().BeginReplace()
	}
	progress := &loadProgress{total: info.Payload}
	r.loading[in.Group].Store(progress)
	r.Go(func() {
		if err := r.load(info, &progress.done); err != nil {
			if r.Context.Err() == nil {
				r.Fatal("install a snapshot", err)
			}
			return
		}
		r.installed.Add(1)
		r.Loop.Do(func() {
			r.Loop.Installed(in)
			r.loading[in.Group].Store(nil)
			r.Installed(in.Group)
		})
	})
}

// load replaces a replica's state with the contents of a snapshot file. It adds the number of bytes
// loaded to done as it proceeds.
func (r *Receiver) load(info snapshot.Info, done *atomic.Int64) error {
	s := r.store
	m := info.Meta
	if m.Group == 0 {
		defer s.SetNewest(0, m.Index)
		return s.Meta.Restore(partition.StateOf(m), m.State)
	}
	p := s.Partitions.OfGroup(m.Group)
	err := p.Replace(m, func() error {
		// The load cannot be canceled, because the table must not be left partially loaded.
		put := snapshot.NewDutyCycle(time.Now).Sink(context.Background(), r.loadWithinBudget(p.Table, done))
		_, err := snapshot.Load(vfs.WaitingForDescriptors(r.Context, s.FS), info.Path,
			func(snapshot.Meta) (snapshot.Sink, error) { return put, nil })
		return err
	}, r.Splitter.AddSplit)
	if err != nil {
		return err
	}
	s.SetNewest(m.Group, m.Index)
	r.Clock.Reached(m.Timestamp)
	if o := p.Table.Observer(); o != nil {
		o.Swapped()
		o.SkippedChanges(p.Number)
	}
	p.AnnounceSnapshot()
	s.Logger.Debug("installed a snapshot", "partition", p.Number, "index", m.Index, "entries", p.Table.Len())
	if err := s.prune(m.Group, s.Keep); err != nil {
		s.Logger.Warn("cannot remove older snapshots; will retry after the next snapshot",
			"partition", p.Number, "err", err)
	}
	return nil
}

// AddStats fills in the statistics for received snapshots.
func (r *Receiver) AddStats(to *stats.Transfers) {
	to.Received = r.received.Load()
	to.ReceiveFailed = r.failed.Load()
	to.ReceivedBytes = r.receivedBytes.Load()
	to.Installed = r.installed.Load()
}
