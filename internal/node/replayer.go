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

// replayer applies log records in parallel. Each group is assigned to one worker goroutine, so the
// records of a group are applied in order.
//
// The workers must not drift far apart. Otherwise one partition could fill up with data while the
// deletion that originally freed that memory is still queued for another worker. All workers
// therefore receive their batches of records at the same time. They also fall back to strict log
// order whenever small records make the tables grow quickly, as SETRANGE can.
type replayer struct {
	groups     []*datadir.GroupRecovery // indexed by group number
	workers    []*replayWorker
	dispatched int // bytes of records dispatched since the last drainAll
	wg         sync.WaitGroup
	failed     atomic.Pointer[error]

	memory     *store.Memory
	nextNumber int64        // sequence number for the next record added to a batch
	waiting    atomic.Int32 // number of workers in awaitTurn
	advanced   *sync.Cond   // signals waiting workers when a replayWorker.next changes

	partitions []*partition.Partition
	sideloads  *sideload.Replay
	joined     []wal.Record // buffered leading parts of a multi-partition write
	salvaging  bool         // see recovery.salvaging
	dropper    *dropper

	// unusedSnapshots holds the index of each group's snapshot until the replay reaches an entry
	// that follows it. At that point, the replayer waits for all workers to become idle and calls
	// useSnapshot.
	unusedSnapshots map[uint32]uint64
	useSnapshot     func(group uint32) error
}

// replayRecord is a log record, together with the list of parts if it belongs to a multi-partition
// write. See Partition.SetJoined.
type replayRecord struct {
	wal.Record
	joined []changelog.Member
	number int64 // sequence number; see replayer.nextNumber
}

// replayBatch is a sequence of log records for one worker. Their payloads are copied into a single
// buffer, because the log reuses its read buffer.
type replayBatch struct {
	recs []replayRecord
	buf  []byte
	end  int64 // lower bound on the record numbers in later batches
}

// replayWorker is the state of one worker goroutine. The worker receives full batches from in and
// returns them, emptied, on free.
type replayWorker struct {
	in, free chan *replayBatch
	cur      *replayBatch   // the batch being filled
	pending  sync.WaitGroup // counts batches sent but not yet applied
	next     atomic.Int64   // all its records below this number have been applied
}

const (
	replayBatchBytes = 256 << 10
	replayBatches    = 4 // per worker
	// replayDrainBytes is the number of bytes of log records between calls to drainAll.
	replayDrainBytes = 8 << 20
)

// newReplayer starts up to the given number of workers. The caller must call finish to stop them.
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

// add accepts the next record from the log. The parts of a multi-partition write are buffered until
// the last part arrives, because the change log needs the indexes of all of them.
func (r *replayer) add(rec *wal.Record) error {
	if raftgroup.Unjoin(rec) {
		part := *rec
		part.Payload = bytes.Clone(rec.Payload)
		r.joined = append(r.joined, part)
		return nil
	}
	if len(r.joined) == 0 {
		return r.dispatch(rec, nil)
	}
	parts := append(r.joined, *rec)
	r.joined = nil
	members := make([]changelog.Member, len(parts))
	for i := range parts {
		// Group 0 is the meta group, so partition n is group n+1.
		members[i] = changelog.Member{Partition: int(parts[i].Group) - 1, Index: parts[i].Index}
	}
	for i := range parts {
		if err := r.dispatch(&parts[i], members); err != nil {
			return err
		}
	}
	return nil
}

// apply adds a record to its group. fetch, if non-nil, loads the sideloaded values that the record
// needs.
func (r *replayer) apply(rec *wal.Record, joined []changelog.Member, fetch func() error) error {
	if rec.Group > 0 {
		p := r.partitions[rec.Group-1]
		p.SetJoined(joined)
		defer func() { p.SetJoined(nil) }() // a snapshot may include the entry
	}
	return r.groups[rec.Group].AddWith(rec, fetch)
}

// dispatch queues a record for the worker that handles its group. A large record is instead applied
// directly from the log's buffer, once the workers have finished the earlier records, because
// copying several large values per worker could use more memory than the data itself.
func (r *replayer) dispatch(rec *wal.Record, joined []changelog.Member) error {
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
	r.dispatched += len(rec.Payload)
	if r.dispatched > replayDrainBytes {
		r.drainAll()
	}
	w := r.workers[int(rec.Group)%len(r.workers)]
	ops := statemachine.Sideloads(rec)
	if ops != nil && r.dropper.drops(EntryID{rec.Group, rec.Index}, joined) {
		ops = nil
	}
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
	// If a later append reallocates b.buf, this payload remains valid because it still refers to
	// the old array.
	copied := replayRecord{*rec, joined, r.nextNumber}
	r.nextNumber++
	copied.Payload = b.buf[start:len(b.buf):len(b.buf)]
	b.recs = append(b.recs, copied)
	return nil
}

// addSideloads applies an entry that lends sideloaded values (large collections that move between
// partitions) to another partition or takes them from one. Such an entry depends on entries in
// other groups, so it is applied directly instead of by a worker.
func (r *replayer) addSideloads(rec *wal.Record, joined []changelog.Member, ops []command.Sideload) error {
	t := r.partitions[rec.Group-1].Table
	defer r.sideloads.After(rec.Group, rec.Index, t, ops)
	return r.apply(rec, joined, func() error { return r.sideloads.Before(rec.Group, t, ops) })
}

// addFork applies the first record of a partition that was created by a split. If the partition has
// no snapshot, its initial data is copied from a fork, which is a view of the keys that moved out
// of its parent. At this point, the parent's log has been replayed exactly up to the split.
func (r *replayer) addFork(rec *wal.Record) error {
	r.drainAll()
	if err := r.err(); err != nil {
		return err
	}
	g := r.groups[rec.Group]
	child := r.partitions[rec.Group-1]
	origin, err := raftgroup.DecodeOrigin(rec)
	if err != nil {
		return g.Add(rec)
	}
	if !g.NeedsParent(rec) {
		return g.Add(rec)
	}
	f := r.forkOf(origin, child)
	if f == nil { // the parent is corrupt, or a later record removes this replica
		g.SetMissingParent(origin)
		if g.Corruption == nil {
			g.Corruption = raftgroup.NewCorruptionCheck(rec.Group, origin.Index, origin.Index)
		}
		return g.Add(rec)
	}
	child.Table.Clear() // it may contain part of a corrupt snapshot
	if err := f.Fill(child.Table, noPause); err != nil {
		return err
	}
	f.View.Close()
	f.Restored = true
	child.SetFork(f)
	child.Recovered.Parent = r.partitions[origin.Parent-1]
	return g.Add(rec)
}

// forkOf returns the fork left by the replayed split that created child, or nil if there is none.
func (r *replayer) forkOf(origin raftgroup.Origin, child *partition.Partition) *fork.Fork {
	if origin.Parent == 0 || int(origin.Parent) > len(r.partitions) {
		return nil
	}
	for _, f := range r.partitions[origin.Parent-1].Recovered.Forks {
		if f.Into == child.Number && f.First.Index == origin.Index && !f.Restored {
			return f
		}
	}
	return nil
}

// dropUnusedForks frees the moved keys of each split whose child partition was recovered without
// needing them. Left open, the fork's view would also retain the old value of every key that the
// rest of the log modifies. All workers must be idle.
func (r *replayer) dropUnusedForks() {
	for _, p := range r.partitions {
		for _, f := range p.Recovered.Forks {
			_, started := r.groups[partition.GroupID(f.Into)].Raft()
			fillsEmptyChild := r.salvaging && r.partitions[f.Into].State().Index == 0
			if f.Restored || !started || fillsEmptyChild {
				continue
			}
			f.Restored = true
			f.View.Close()
			_ = p.Splits.DropMoved(p.Table, f.IsMoved, noPause) // cannot fail with noPause
			p.Table.Compact()
		}
	}
}

// drainAll waits until the workers have applied all queued records, and then frees the data left
// over from splits.
func (r *replayer) drainAll() {
	r.sendAll()
	for _, w := range r.workers {
		w.pending.Wait()
	}
	r.dispatched = 0
	r.dropUnusedForks()
}

// sendAll sends each worker its current batch and then waits for an empty batch from each. It sends
// all the batches before waiting, because one worker may be waiting for another worker's records.
func (r *replayer) sendAll() {
	for _, w := range r.workers {
		w.pending.Add(1)
		w.cur.end = r.nextNumber
		w.in <- w.cur
	}
	for _, w := range r.workers {
		w.cur = <-w.free
	}
}

// advance records that w has applied all of its records that are numbered below number.
func (r *replayer) advance(w *replayWorker, number int64) {
	w.next.Store(number)
	if r.waiting.Load() > 0 {
		r.advanced.L.Lock()
		defer r.advanced.L.Unlock()
		r.advanced.Broadcast()
	}
}

// awaitTurn waits until every worker has applied all of its records that are numbered below number.
func (r *replayer) awaitTurn(number int64) {
	r.waiting.Add(1)
	defer r.waiting.Add(-1)
	r.advanced.L.Lock()
	defer r.advanced.L.Unlock()
	for slices.ContainsFunc(r.workers, func(w *replayWorker) bool { return w.next.Load() < number }) {
		r.advanced.Wait()
	}
}

// run is a worker's main loop. It normally applies its records without regard to the other workers,
// but switches to strict log order for the rest of a batch if memory use grows quickly or the
// budget is exhausted.
func (r *replayer) run(w *replayWorker) {
	budget := r.memory.Budget()
	for b := range w.in {
		// During this batch, memory use may grow by 1/32 of the headroom before strict order is
		// enforced.
		unorderedUpTo := r.memory.Taken() + budget.Headroom()/32
		for i := range b.recs {
			if r.failed.Load() != nil {
				break
			}
			r.advance(w, b.recs[i].number)
			if r.memory.Taken() > unorderedUpTo || budget.Available() < 0 {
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

// err returns the first error that any worker encountered.
func (r *replayer) err() error {
	if failed := r.failed.Load(); failed != nil {
		return *failed
	}
	return nil
}
