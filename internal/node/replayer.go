package node

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// replayer applies log records on several goroutines. Each group belongs to one of them, so the order of
// every group is kept.
//
// The workers must not drift far apart. Otherwise one partition could be filled while the deletion that freed
// memory for it still waits in the batch of another. So all workers receive their batches together, and they
// follow the order of the log whenever small records make the tables grow quickly, as SETRANGE can.
type replayer struct {
	groups  []*datadir.GroupRecovery // index: group number
	workers []*replayWorker
	passed  int // bytes of records since the last drainAll
	wg      sync.WaitGroup
	failed  atomic.Pointer[error]

	memory   *store.Memory
	numbered int64        // counts the records that were added to batches
	waiting  atomic.Int32 // workers in awaitTurn
	advanced *sync.Cond   // signals a change of replayWorker.next while workers are waiting

	partitions []*partition.Partition
	sideloads  *sideload.Replay
	joined     []wal.Record // copies of the first parts of a write to several partitions
	salvages   bool         // see recovery

	// unusedSnapshots has the index of each group's snapshot, until the log reaches an entry after it. The replayer
	// then calls useSnapshot while all workers are idle.
	unusedSnapshots map[uint32]uint64
	useSnapshot     func(group uint32) error
}

// replayRecord is a record with the parts of its write: see Partition.SetJoined.
type replayRecord struct {
	wal.Record
	joined []changelog.Member
	number int64 // see replayer.numbered
}

// replayBatch is a series of records. Their payloads are copied into one buffer, because the log reuses its
// own buffer.
type replayBatch struct {
	recs []replayRecord
	buf  []byte
	end  int64 // the records of later batches have at least this number
}

type replayWorker struct {
	in, free chan *replayBatch
	cur      *replayBatch   // collects the next records
	pending  sync.WaitGroup // counts the batches that were sent and are not applied yet
	next     atomic.Int64   // the worker has applied all its records with lower numbers
}

const (
	replayBatchBytes = 256 << 10
	replayBatches    = 4 // per worker
	// replayDrainBytes is the distance in the log between two calls of drainAll.
	replayDrainBytes = 8 << 20
)

func newReplayer(
	groups []*datadir.GroupRecovery, set *partition.Set, sideloaded *sideload.Files, workers int,
) *replayer {
	r := &replayer{
		groups: groups, partitions: set.Partitions(), memory: set.Memory, sideloads: sideloaded.Replay(),
		advanced: sync.NewCond(new(sync.Mutex)), unusedSnapshots: map[uint32]uint64{},
	}
	for range min(workers, len(groups)) {
		w := &replayWorker{in: make(chan *replayBatch, replayBatches), free: make(chan *replayBatch, replayBatches)}
		for range replayBatches - 1 {
			w.free <- &replayBatch{}
		}
		w.cur = &replayBatch{}
		r.workers = append(r.workers, w)
		r.wg.Go(func() { r.run(w) })
	}
	return r
}

// add takes the next record of the log. The parts of a write wait for the last one, because the change log needs
// all their indexes.
func (r *replayer) add(rec *wal.Record) error {
	if raftgroup.Unjoin(rec) {
		part := *rec
		part.Payload = bytes.Clone(rec.Payload)
		r.joined = append(r.joined, part)
		return nil
	}
	if len(r.joined) == 0 {
		return r.pass(rec, nil)
	}
	parts := append(r.joined, *rec)
	r.joined = nil
	members := make([]changelog.Member, len(parts))
	for i := range parts {
		members[i] = changelog.Member{Partition: int(parts[i].Group) - 1, Index: parts[i].Index}
	}
	for i := range parts {
		if err := r.pass(&parts[i], members); err != nil {
			return err
		}
	}
	return nil
}

// apply adds a record to its group, with a function that may fetch sideloaded values.
func (r *replayer) apply(rec *wal.Record, joined []changelog.Member, fetch func() error) error {
	if rec.Group > 0 {
		p := r.partitions[rec.Group-1]
		p.SetJoined(joined)
		defer func() { p.SetJoined(nil) }() // a snapshot may include the entry
	}
	return r.groups[rec.Group].AddWith(rec, fetch)
}

// pass passes a record to the worker of its group. A large record is applied directly from the log's buffer,
// after the workers have finished the earlier records. Copies of several large values per worker could need
// more memory than the data itself.
func (r *replayer) pass(rec *wal.Record, joined []changelog.Member) error {
	if err := r.err(); err != nil {
		return err
	}
	if int(rec.Group) >= len(r.groups) {
		return fmt.Errorf("log record of group %d, but this data directory has %d partitions",
			rec.Group, len(r.groups)-1)
	}
	if rec.Group > 0 {
		r.partitions[rec.Group-1].Open()
	}
	if rec.Type == raftgroup.RecordFork && rec.Group > 0 {
		return r.addFork(rec)
	}
	if index, unused := r.unusedSnapshots[rec.Group]; unused && raftgroup.IsEntry(rec.Type) && rec.Index > index {
		delete(r.unusedSnapshots, rec.Group)
		r.drainAll()
		if err := r.useSnapshot(rec.Group); err != nil {
			return err
		}
	}
	r.passed += len(rec.Payload)
	if r.passed > replayDrainBytes {
		r.drainAll()
	}
	w := r.workers[int(rec.Group)%len(r.workers)]
	ops := statemachine.Sideloads(rec)
	if len(rec.Payload) > replayBatchBytes || ops != nil {
		r.drainAll()
		if err := r.err(); err != nil {
			return err
		}
		if ops != nil {
			return r.addSideloads(rec, joined, ops)
		}
		return r.apply(rec, joined, nil)
	}
	if len(w.cur.buf)+len(rec.Payload) > replayBatchBytes {
		r.sendAll()
	}
	b := w.cur
	start := len(b.buf)
	b.buf = append(b.buf, rec.Payload...)
	// If a later append moves the buffer, this payload keeps the old buffer.
	copied := replayRecord{*rec, joined, r.numbered}
	r.numbered++
	copied.Payload = b.buf[start:len(b.buf):len(b.buf)]
	b.recs = append(b.recs, copied)
	return nil
}

// addSideloads adds an entry that lends or takes values. It depends on entries of other groups, so
// no worker applies it.
func (r *replayer) addSideloads(rec *wal.Record, joined []changelog.Member, ops []command.Sideload) error {
	t := r.partitions[rec.Group-1].Table
	defer r.sideloads.After(rec.Group, rec.Index, t, ops)
	return r.apply(rec, joined, func() error { return r.sideloads.Before(rec.Group, t, ops) })
}

// addFork adds the first record of a partition that was split off. If the partition has no snapshot, it
// gets its first data from its parent, whose records before this one end with the split.
func (r *replayer) addFork(rec *wal.Record) error {
	r.drainAll()
	if err := r.err(); err != nil {
		return err
	}
	g := r.groups[rec.Group]
	q := r.partitions[rec.Group-1]
	origin, err := raftgroup.DecodeOrigin(rec)
	if err != nil {
		return g.Add(rec)
	}
	if !g.NeedsParent(rec) {
		return g.Add(rec)
	}
	f := r.forkOf(origin, q)
	if f == nil { // the parent is damaged, or a later record removes this replica
		g.SetMissingParent(origin)
		if g.Damage == nil {
			g.Damage = raftgroup.NewDamage(rec.Group, origin.Index, origin.Index)
		}
		return g.Add(rec)
	}
	q.Table.Clear() // it may have a part of a damaged snapshot
	if err := f.Fill(q.Table, noPause); err != nil {
		return err
	}
	f.View.Close()
	f.Restored = true
	q.SetFork(f)
	q.Recovered.Parent = r.partitions[origin.Parent-1]
	return g.Add(rec)
}

// forkOf returns the replayed split that has made q; nil: none.
func (r *replayer) forkOf(origin raftgroup.Origin, q *partition.Partition) *fork.Fork {
	if origin.Parent == 0 || int(origin.Parent) > len(r.partitions) {
		return nil
	}
	for _, f := range r.partitions[origin.Parent-1].Recovered.Forks {
		if f.Into == q.Number && f.First.Index == origin.Index && !f.Restored {
			return f
		}
	}
	return nil
}

// dropUnusedForks frees the moved keys of the splits whose child has started without them. Their views would
// also keep the old value of every key that the rest of the log changes. All workers are idle.
func (r *replayer) dropUnusedForks() {
	for _, p := range r.partitions {
		for _, f := range p.Recovered.Forks {
			_, started := r.groups[partition.GroupID(f.Into)].Raft()
			fillsEmptyChild := r.salvages && r.partitions[f.Into].State().Index == 0
			if f.Restored || !started || fillsEmptyChild {
				continue
			}
			f.Restored = true
			f.View.Close()
			_ = p.Splits.DropMoved(p.Table, f.IsMoved, noPause) // only a pause can fail
			p.Table.Compact()
		}
	}
}

// drainAll waits until all workers have applied everything, and frees what splits have left behind.
func (r *replayer) drainAll() {
	r.sendAll()
	for _, w := range r.workers {
		w.pending.Wait()
	}
	r.passed = 0
	r.dropUnusedForks()
}

// sendAll passes the current batches to the workers, and waits for free ones. It sends all batches first, because a
// worker may be waiting for the records of another.
func (r *replayer) sendAll() {
	for _, w := range r.workers {
		w.pending.Add(1)
		w.cur.end = r.numbered
		w.in <- w.cur
	}
	for _, w := range r.workers {
		w.cur = <-w.free
	}
}

// advance records that w has applied all its records below a number.
func (r *replayer) advance(w *replayWorker, number int64) {
	w.next.Store(number)
	if r.waiting.Load() > 0 {
		r.advanced.L.Lock()
		defer r.advanced.L.Unlock()
		r.advanced.Broadcast()
	}
}

// awaitTurn waits until all records below a number are applied.
func (r *replayer) awaitTurn(number int64) {
	r.waiting.Add(1)
	defer r.waiting.Add(-1)
	r.advanced.L.Lock()
	defer r.advanced.L.Unlock()
	for slices.ContainsFunc(r.workers, func(w *replayWorker) bool { return w.next.Load() < number }) {
		r.advanced.Wait()
	}
}

func (r *replayer) run(w *replayWorker) {
	budget := r.memory.Budget()
	for b := range w.in {
		unorderedUpTo := r.memory.Taken() + budget.Headroom()/32
		for i := range b.recs {
			if r.failed.Load() != nil {
				break
			}
			r.advance(w, b.recs[i].number)
			if r.memory.Taken() > unorderedUpTo || budget.Room() < 0 {
				r.awaitTurn(b.recs[i].number)
			}
			if err := r.apply(&b.recs[i].Record, b.recs[i].joined, nil); err != nil {
				r.failed.CompareAndSwap(nil, &err)
			}
		}
		r.advance(w, b.end)
		b.recs = b.recs[:0]
		b.buf = b.buf[:0]
		w.free <- b
		w.pending.Done()
	}
}

// finish applies the remaining records and returns the first error.
func (r *replayer) finish() error {
	r.sendAll()
	for _, w := range r.workers {
		close(w.in)
	}
	r.wg.Wait()
	r.sideloads.Close()
	r.dropUnusedForks()
	return r.err()
}

// err returns the first error of a worker.
func (r *replayer) err() error {
	if failed := r.failed.Load(); failed != nil {
		return *failed
	}
	return nil
}
