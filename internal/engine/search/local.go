package search

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/schema"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// localIndex is the index of one definition over all replicas of this node.
type localIndex struct {
	data     *dataset.Dataset
	database int
	name     string
	schema   *schema.Schema

	wake     chan struct{} // tells run that there may be work
	stop     context.CancelFunc
	used     atomic.Bool   // by a search, since the service last read the definitions
	obsolete atomic.Bool   // its definition was gone then
	cuts     atomic.Uint64 // how many cuts have started
	status   atomic.Pointer[stats.SearchIndex]

	// A goroutine needs both turn and mu to change the fields below, and either one to read them. Queries share mu.
	// turn is a semaphore, so waiting for it is fair and can time out. It also lets a search go from its cut to its
	// query without another cut in between.
	turn chan struct{}
	mu   sync.RWMutex

	index    *index.Index // nil after free
	slots    *ring.Table
	replicas []*replica // by partition
	backlog  []string   // stored keys that the last cut has taken, and that are not refreshed yet
	pinned   bool       // all trackers keep the values of the last cut
}

const (
	// keysPerStep and vectorsPerStep limit the work that is done without a look at a timeout, or at other
	// goroutines that want their turn. Each takes a few milliseconds.
	keysPerStep    = 128
	vectorsPerStep = 8
	// refreshDelay lets changes collect, so that a key that is written often is not indexed each time.
	refreshDelay = 5 * time.Millisecond
)

func (x *localIndex) takeTurn(ctx context.Context) bool {
	select {
	case x.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (x *localIndex) endTurn() { <-x.turn }

// run keeps the index close to the tables, so that a search has little to catch up. It frees the index when ctx ends.
func (x *localIndex) run(ctx context.Context) {
	defer x.free()
	for {
		for x.maintain(ctx) {
			runtime.Gosched()
		}
		select {
		case <-x.wake:
		case <-ctx.Done():
		}
		if !timeutil.Sleep(ctx, refreshDelay) {
			return
		}
	}
}

// maintain does one step of background work, and reports whether more is left. Linking vectors has the lowest
// priority, because it only makes searches faster.
func (x *localIndex) maintain(ctx context.Context) (more bool) {
	if ctx.Err() != nil || !x.takeTurn(ctx) {
		return false
	}
	defer x.endTurn()
	outdated := x.slots != x.data.Slots.Load() || slices.ContainsFunc(x.replicas, x.needsAttach)
	hasWork := outdated || x.isBehind() || slices.ContainsFunc(x.replicas, (*replica).hasChanged)
	switch {
	case x.index.Unlinked() > 0:
		x.mu.Lock() // searches do not link, so a steady stream of them must not prevent it
	case !hasWork:
		return false
	case !x.mu.TryLock():
		// Waiting for a slow query would hold up other searches, and those catch up by themselves.
		timeutil.Signal(x.wake)
		return false
	}
	defer x.mu.Unlock()
	defer x.publish()
	x.attachAll()
	x.takeChanges()
	if x.isBehind() {
		return x.catchUpSome() == nil // otherwise the service wakes it for another try
	}
	return x.index.Maintain(vectorsPerStep)
}

func (r *replica) hasChanged() bool { return r.tracker != nil && r.tracker.Pending() > 0 }
func (r *replica) isScanning() bool { return r.scanning }

// isBehind reports whether catchUpSome has work.
func (x *localIndex) isBehind() bool {
	return len(x.backlog) > 0 || slices.ContainsFunc(x.replicas, (*replica).isScanning)
}

// takeChanges refills an empty backlog, with cuts that no query can use. They need not be one moment, because a key
// that changes afterwards is noted again.
func (x *localIndex) takeChanges() {
	if len(x.backlog) > 0 {
		return
	}
	for _, r := range x.replicas {
		if r.hasChanged() {
			x.backlog = append(x.backlog, store.Cut(false, r.tracker)...)
			x.pinned = false
		}
	}
}

// cut makes a cut for queries. The index matches it as soon as the backlog is empty.
func (x *localIndex) cut() {
	x.cuts.Add(1)
	var together []*store.Tracker
	for _, r := range x.replicas {
		switch {
		case r.tracker == nil:
		case x.data.Clustered:
			// One at a time, so that a long entry in one partition does not keep the others locked.
			x.backlog = append(x.backlog, store.Cut(true, r.tracker)...)
			r.markAtCut = r.mark.Load()
		default:
			together = append(together, r.tracker)
		}
	}
	x.backlog = append(x.backlog, store.Cut(true, together...)...)
	x.pinned = true
}

// catchUpSome takes one step with the backlog, and one with a scan. It fails if only a scan is left, and the node
// has no memory for it. A new index may be much larger than its documents, and must not get the process killed.
func (x *localIndex) catchUpSome() error {
	changed := takeSome(&x.backlog)
	for _, key := range changed {
		x.refresh(key)
	}
	// Missing documents go first, because they may free the memory for the scan.
	checking := slices.IndexFunc(x.replicas, func(r *replica) bool { return len(r.earlierKeys) > 0 })
	scanning := slices.IndexFunc(x.replicas, (*replica).isScanning)
	limit := x.data.Memory.Limit()
	switch {
	case checking >= 0:
		x.dropMissing(x.replicas[checking])
	case scanning < 0:
	case limit < memory.MinLimit || x.data.Memory.Data() <= memory.Ceiling(limit):
		x.scanSome(x.replicas[scanning])
	case len(changed) == 0:
		return resp.Errorf("OOM", "index %s is incomplete, because it does not fit into memory-limit: "+
			"delete keys, drop an index, or raise the limit", x.name)
	}
	return nil
}

// refresh gives a document in the index the state that its table shows. It is the only way into the index.
func (x *localIndex) refresh(storedKey string) {
	stored := []byte(storedKey)
	r, slot := x.ownerOf(stored)
	if r.tracker == nil {
		return // attach will look at the key again
	}
	_, plain := database.Split(stored)
	key := storedKey[len(stored)-len(plain):]
	read := x.readDocument(r, stored, r.now, func(d index.Document) { x.index.Set(key, slot, d) })
	if !read.found {
		x.index.Delete(key)
	}
	r.deadlines.set(storedKey, read.deadline)
}

// query calls run with the index at a cut that is at least as new as a barrier. The error is errRetry if the result
// of run must be discarded, and LOADING if ctx has ended before the index was complete.
func (x *localIndex) query(ctx context.Context, b *barrier, run func() error) error {
	earlierCuts := x.cuts.Load()
	if !x.takeTurn(ctx) {
		return x.lateError()
	}
	for !x.matches(b, earlierCuts) {
		err := x.advance(b)
		if err == nil && ctx.Err() != nil {
			err = x.lateError()
		}
		if err != nil {
			x.endTurn()
			return err
		}
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	x.endTurn()
	err := run()
	if !x.followsAll(b) {
		return errRetry
	}
	return err
}

// followsAll reports whether the index has missed no change in the partitions of a barrier.
func (x *localIndex) followsAll(b *barrier) bool {
	if x.index == nil || x.slots != b.slots || x.data.Slots.Load() != b.slots {
		return false
	}
	for number := range b.times {
		if !x.follows(x.replicas[number]) {
			return false
		}
	}
	return true
}

// matches reports whether a search can use the last cut. That is so if the cut has started after the search's
// barrier, or if no document has changed since.
func (x *localIndex) matches(b *barrier, earlierCuts uint64) bool {
	if !x.pinned || x.isBehind() || !x.followsAll(b) {
		return false
	}
	isOlder := x.cuts.Load() == earlierCuts
	for number, now := range b.times {
		r := x.replicas[number]
		_, expires := r.deadlines.due(now)
		if expires || r.wasAhead(now) || (isOlder && r.hasChanged()) {
			return false
		}
	}
	return true
}

// wasAhead reports whether a wrong clock may have made documents expire too early.
func (r *replica) wasAhead(now int64) bool { return r.now > now+monoclock.Tolerance }

// advance takes one step towards a cut that matches a barrier.
func (x *localIndex) advance(b *barrier) error {
	if x.index == nil {
		return errRetry
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	defer x.publish()
	x.attachAll()
	if !x.followsAll(b) {
		return errRetry
	}
	if x.isBehind() {
		x.takeChanges()
	} else {
		x.cut()
		for number, now := range b.times {
			x.expire(x.replicas[number], now)
		}
	}
	return x.catchUpSome()
}

// expire advances the time of a partition, and adds the documents that this changes to the backlog.
func (x *localIndex) expire(r *replica, now int64) {
	if r.wasAhead(now) {
		x.attach(r)
		return
	}
	r.now = max(r.now, now)
	for key, ok := r.deadlines.due(r.now); ok; key, ok = r.deadlines.due(r.now) {
		r.deadlines.set(key, 0)
		x.backlog = append(x.backlog, key)
	}
}

// scope returns the part of the index that a barrier covers. It is valid during query.
func (x *localIndex) scope(b *barrier, m *meter) index.Scope {
	scope := index.Scope{Spend: m.spend}
	scope.Load = func(key string, use func(index.Document)) bool {
		stored := x.storedKey(key)
		r, _ := x.ownerOf(stored)
		read := x.readDocument(r, stored, max(r.now, b.times[r.Number]), use)
		m.work += read.work
		m.err = cmp.Or(m.err, read.err)
		return read.found
	}
	if len(b.times) < b.slots.Len() {
		included := make([]bool, b.slots.Len())
		for number := range b.times {
			included[number] = true
		}
		scope.Slots = func(slot int) bool { return included[b.slots.OfSlot(uint16(slot))] }
	}
	return scope
}

// lateError returns the error of a search whose time has run out while it was waiting for the index.
func (x *localIndex) lateError() error {
	status := x.status.Load()
	if status.Progress == 1 && status.Backlog == 0 {
		return errTimeout
	}
	return resp.Errorf("LOADING", "index %s is being built: %.0f%% scanned, %d changed keys to go; "+
		"try again, or raise TIMEOUT", x.name, 100*status.Progress, status.Backlog)
}

// publish updates the status, and the memory that counts against the limit.
func (x *localIndex) publish() {
	status := &stats.SearchIndex{
		Database: x.database, Name: x.name,
		Documents: int64(x.index.Len()), Bytes: x.index.Bytes(), Backlog: int64(len(x.backlog)),
	}
	unscanned := 0.0
	for _, r := range x.replicas {
		status.Bytes += int64(len(r.deadlines.byKey)) * deadlineBytes
		if r.tracker != nil {
			status.Backlog += int64(r.tracker.Pending())
		}
		if r.scanning {
			unscanned += 1 - float64(r.cursor)/scanEnd
		}
	}
	status.Progress = 1 - unscanned/float64(len(x.replicas))
	x.data.Memory.AddIndexBytes(status.Bytes - x.status.Swap(status).Bytes)
	if x.data.Memory.Over() {
		x.data.Limiter.Evictor.Wake()
	}
}

// free stops following the tables, and gives up the memory of the index.
func (x *localIndex) free() {
	x.takeTurn(context.Background())
	defer x.endTurn()
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range x.replicas {
		if r.tracker != nil {
			r.tracker.Stop()
		}
	}
	x.index = nil
	x.data.Memory.AddIndexBytes(-x.status.Load().Bytes)
}
