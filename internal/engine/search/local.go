package search

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidwall/btree"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/base/panics"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/schema"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// localIndex is this node's search index for one FT.CREATE definition. It covers all of the node's
// replicas.
//
// Writes do not update the index. Instead, a tracker on each table records the keys of changed
// documents. A cut moves those keys to the backlog, and from then on preserves the documents'
// current values. Once every key in the backlog has been refreshed (reindexed), the index and the
// preserved values form a snapshot that queries can read.
//
// The work is done in small steps, either by the background goroutine (maintain) or by a search
// that needs a newer cut (advance). A document that does not fit in memory is postponed and retried
// later. See the package comment for details.
type localIndex struct {
	name   string
	args   []string // the definition's arguments
	digest string   // see unproven
	// If the index was already defined when the node started, exactly one of these is true.
	// wasUnproven means that the index had never been complete before the restart.
	isRestored, wasUnproven bool
	failed                  chan<- struct{} // signaled while the index is out of memory
	growth                  *memory.Backlog
	sweeps                  *sweeps // shared by all indexes

	wake        chan struct{} // tells run that there may be work
	stop        context.CancelFunc
	used        atomic.Bool   // whether searched since the last reconcile
	obsolete    atomic.Bool   // whether undefined at the last reconcile
	cuts        atomic.Uint64 // number of cuts started
	status      atomic.Pointer[indexStatus]
	isQueued    atomic.Bool // an older index is building and has priority for memory
	isContended atomic.Bool // asks slow queries to release mu

	slowReaders atomic.Int32 // queries that hold mu and may be overtaken
	// altered is the newer schema, if any, for which a search needs to know whether documents
	// contain the added text fields.
	altered atomic.Pointer[schema.Schema]

	// Modifying the fields below requires both turn and mu, and reading them requires either one.
	// Queries hold mu for reading.
	//
	// turn is a semaphore rather than a mutex, so that waiting for it is fair and can time out.
	// Holding it also lets a search proceed from its cut to its query without another cut happening
	// in between.
	turn       chan struct{}
	mu         sync.RWMutex
	readerLeft chan struct{} // wakes the lock method

	tables // only slots and replicas are mutable
	build
	added   addedText
	index   *index.Index // nil after free
	backlog []string     // stored keys from the last cut that still need a refresh
	pinned  bool         // whether all trackers preserve the values of the last cut
	// postponed holds the stored keys of documents that are waiting for memory. Each key maps to
	// the number of available bytes that proved insufficient.
	postponed btree.Map[string, int64]
	// tableBytes is the size of the node's tables when the backlog was last filled.
	tableBytes int64
}

const (
	// keysPerStep and vectorsPerStep limit the work in one step to a few milliseconds. This bounds
	// both the interval between timeout checks and the time that other goroutines wait for x.turn.
	keysPerStep    = 128
	vectorsPerStep = 8
	// refreshDelay lets changes accumulate, so that a frequently written key is not reindexed after
	// every write.
	refreshDelay = 5 * time.Millisecond
	// maxDocumentBytes is the most memory that one document may use in the index, even on a node
	// without a memory limit.
	maxDocumentBytes = 1 << 30
)

// takeTurn acquires x.turn. It returns false if ctx is done first.
func (x *localIndex) takeTurn(ctx context.Context) bool {
	select {
	case x.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (x *localIndex) endTurn() { <-x.turn }

// tryLock tries to lock mu. If it fails, it sets isContended to ask slow queries to release the
// index.
func (x *localIndex) tryLock() bool {
	isLocked := x.mu.TryLock()
	x.isContended.Store(!isLocked)
	return isLocked
}

// lock waits for the running queries to finish and locks mu. It returns false if ctx is done or
// shouldGiveUp returns true first. The caller must hold x.turn, which prevents new queries from
// starting.
func (x *localIndex) lock(ctx context.Context, shouldGiveUp func() bool) bool {
	for !x.tryLock() {
		if shouldGiveUp() {
			return false
		}
		select {
		case <-x.readerLeft:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// endRead releases a read lock on mu and wakes any goroutine that is waiting in lock.
func (x *localIndex) endRead() {
	x.mu.RUnlock()
	timeutil.Signal(x.readerLeft)
}

// run is the index's background goroutine. It keeps the index nearly up to date, so that searches
// have little catching up to do, and frees the index when ctx is done.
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

// maintain performs one step of background work and reports whether more work remains. Linking
// vectors into the search graph has the lowest priority, because it affects only the speed of
// searches.
func (x *localIndex) maintain(ctx context.Context) (more bool) {
	started := time.Now()
	if ctx.Err() != nil || !x.takeTurn(ctx) {
		return false
	}
	defer x.endTurn()
	// Searches bring the index up to date themselves, so it is usually not worth blocking them
	// while waiting for a slow query to finish. The exception is a partial build, which searches do
	// not advance.
	shouldGiveUp := func() bool { return !x.isPartial && (!x.hasBackgroundWork() || x.hasSlowReader()) }
	if !x.lock(ctx, shouldGiveUp) {
		timeutil.Signal(x.wake)
		return false
	}
	defer x.mu.Unlock()
	defer x.publish()
	defer panics.Catch(x.abandon)
	if x.staysFailed() {
		return false
	}
	x.attachAll()
	x.takeChanges()
	if x.needsAddedTextScan() {
		x.scanAddedText()
	}
	// Let a partial build run for as long as it waited for the lock. Taking only one step after
	// each query would be too slow.
	end := time.Now().Add(min(time.Since(started), shortBuild))
	for x.isPartial && x.nextScan(nil) != nil && time.Now().Before(end) {
		if x.catchUpSome(nil) != nil {
			return false
		}
	}
	if x.isBehind(nil) {
		return x.catchUpSome(nil) == nil // after an error, the service wakes run to retry
	}
	x.obstacle = nil
	return x.index.Maintain(vectorsPerStep) || x.needsAddedTextScan()
}

// hasBackgroundWork reports whether maintain has work that searches do not perform themselves. A
// steady stream of searches must not be allowed to starve this work.
func (x *localIndex) hasBackgroundWork() bool {
	return x.index.Unlinked() > 0 || x.needsAddedTextScan() || x.isPartial
}

func (r *replica) hasChanged() bool { return r.tracker != nil && r.tracker.Pending() > 0 }

// nextScan returns a replica whose scan must finish before a search with barrier b can run, or nil
// if there is none. If b is nil, it considers all replicas.
func (x *localIndex) nextScan(b *barrier) *replica {
	for _, r := range x.replicas {
		if r.scanning && (b == nil || !x.isPartial || b.covers(r.Number)) {
			return r
		}
	}
	return nil
}

// isBehind reports whether catchUpSome has work to do. If b.keysOnly is true, postponed documents
// are ignored.
func (x *localIndex) isBehind(b *barrier) bool {
	keysOnly := b != nil && b.keysOnly
	waitsForMemory := x.postponed.Len() > 0 && !keysOnly
	return len(x.backlog) > 0 || waitsForMemory || x.nextScan(b) != nil
}

// takeChanges refills the backlog from the trackers if it is empty. The resulting cuts cannot be
// used by queries. They do not have to be simultaneous, because any key that changes afterward is
// recorded again.
func (x *localIndex) takeChanges() {
	if len(x.backlog) > 0 {
		return
	}
	x.tableBytes = x.data.Memory.TableBytes()
	for _, r := range x.replicas {
		if r.hasChanged() {
			x.backlog = append(x.backlog, store.Cut(false, r.tracker)...)
			x.pinned = false
		}
	}
}

// cut makes a cut that queries can use. The index reflects the cut once the backlog is empty.
func (x *localIndex) cut() {
	x.cuts.Add(1)
	x.tableBytes = x.data.Memory.TableBytes()
	x.backlog = append(x.backlog, x.cutTrackers()...)
	x.pinned = true
}

// cutTrackers makes the trackers preserve the current values, and returns the stored keys that they
// recorded since the previous cut.
func (x *tables) cutTrackers() (keys []string) {
	var together []*store.Tracker
	for _, r := range x.replicas {
		switch {
		case r.tracker == nil:
		case x.data.Clustered:
			// Cut one partition at a time, so that a long-running entry in one partition does not
			// keep the others locked.
			keys = append(keys, store.Cut(true, r.tracker)...)
			r.markAtCut = r.mark.Load()
		default:
			together = append(together, r.tracker)
		}
	}
	return append(keys, store.Cut(true, together...)...)
}

// catchUpSome performs one step on the backlog, followed by one step on either a scan or the
// postponed documents. It returns an error if the only remaining documents do not fit in memory. b
// is nil for background work. If b.keysOnly is true, the scan continues even when memory has run
// out, and postpones every document that it finds.
func (x *localIndex) catchUpSome(b *barrier) error {
	keysOnly := b != nil && b.keysOnly
	x.obstacle = nil
	if x.mustQueue() && !keysOnly {
		x.advancedAt = time.Now()
		x.obstacle = x.buildingError()
		return x.obstacle
	}
	remaining := max(len(x.backlog)-keysPerStep, 0)
	changed := slices.Clone(x.backlog[remaining:]) // refresh may append to the backlog
	x.backlog = x.backlog[:remaining]
	if remaining == 0 {
		x.backlog = nil // release the array
	}
	before := x.index.Bytes()
	x.refreshBelowLimit(changed)
	x.bytesFromWrites += x.index.Bytes() - before
	scanning := x.nextScan(b)
	switch {
	case scanning != nil && (keysOnly || x.postponed.Len() == 0):
		x.refreshBelowLimit(x.scanSome(scanning))
	case remaining > 0: // deletions in the backlog may free memory
	case !x.refreshPostponed() && len(changed) == 0 && !keysOnly:
		x.handleNoMemory()
	}
	return x.obstacle
}

// refreshBelowLimit refreshes the given keys, but postpones any document that would take the node
// above its memory limit. When memory is short, this ensures that deleted and evicted keys are
// removed from the index before it grows any further.
func (x *localIndex) refreshBelowLimit(storedKeys []string) {
	limit := min(x.data.Memory.Limit(), x.ceiling())
	for _, key := range storedKeys {
		x.refresh(key, x.availableBelow(limit))
	}
}

// refreshPostponed refreshes some of the postponed documents and reports whether they fit. They are
// allowed to exceed the memory limit, because writes are accepted up to the limit and the index
// grows only afterward.
func (x *localIndex) refreshPostponed() bool {
	for range min(x.postponed.Len(), keysPerStep) {
		key, failedAt, _ := x.postponed.Min()
		available := x.availableBelow(x.ceiling())
		// Do not retry a document unless more memory is available than when it last failed.
		if available <= failedAt || !x.refresh(key, available) {
			return false
		}
	}
	return true
}

// availableBelow returns how many bytes the next document may use without taking the node's data
// above limit.
func (x *localIndex) availableBelow(limit int64) int64 {
	if x.failure != nil {
		return 0
	}
	if x.data.Memory.Limit() < memory.MinLimit {
		return maxDocumentBytes
	}
	// The node's data size includes this index only as of the last call to publish.
	unpublished := x.bytes() - x.status.Load().Bytes
	return min(limit-x.data.Memory.Data()-unpublished, maxDocumentBytes)
}

// refresh updates the index to reflect the current state of one document in its table. All changes
// to the index go through this method. If the document needs more than available bytes, refresh
// postpones it and returns false.
func (x *localIndex) refresh(storedKey string, available int64) (fits bool) {
	x.postponed.Delete(storedKey)
	stored := []byte(storedKey)
	r, slot := x.ownerOf(stored)
	if r.tracker == nil && !r.absent {
		return true // attach will add the key to the backlog again
	}
	_, plain := database.Split(stored)
	key := storedKey[len(stored)-len(plain):]
	read := x.readDocument(r, stored, r.now, func(d index.Document) {
		x.added.check(d)
		before := x.index.Bytes()
		fits = available > 0 && x.index.Set(key, slot, d, available)
		if fits {
			// Track the largest recent growth, letting earlier values decay by 1/32 per document.
			x.bytesPerKey = max(x.index.Bytes()-before, x.bytesPerKey*31/32)
		}
	})
	if x.data.Slots.Load() != x.slots {
		// A split may just have moved the key to another table, so refresh it again later.
		x.backlog = append(x.backlog, storedKey)
	}
	r.deadlines.set(storedKey, read.deadline)
	switch {
	case !read.found:
		x.index.Delete(key)
		return true
	case !fits:
		x.postponed.Set(storedKey, available)
	}
	return fits
}

// beginRead brings the index to a cut that is at least as recent as b, and read-locks it. If the
// search can overtake a slow query, beginRead instead locks the index at its current cut and sets
// isOutdated. If it returns an error, no lock is held.
func (x *localIndex) beginRead(ctx context.Context, b *barrier) (isOutdated bool, err error) {
	earlierCuts := x.cuts.Load()
	if x.declines(ctx, b) {
		return false, x.buildingError()
	}
	if !x.takeTurn(ctx) {
		return false, x.timeoutError()
	}
	defer x.endTurn()
	for steps := 0; !x.canUseCut(b, earlierCuts); steps++ {
		if x.canOvertake(b) {
			x.isContended.Store(true)
			isOutdated = true
			break
		}
		if x.declines(ctx, b) {
			return false, x.buildingError()
		}
		if steps > 0 && ctx.Err() != nil {
			return false, x.timeoutError()
		}
		if err := x.advance(ctx, b); err != nil {
			return false, err
		}
	}
	x.mu.RLock()
	return isOutdated, nil
}

// followsAll reports whether the trackers have captured every change in the partitions covered by
// b.
func (x *tables) followsAll(b *barrier) bool {
	if x.slots != b.slots || x.data.Slots.Load() != b.slots {
		return false
	}
	for number := range b.times {
		if !x.follows(x.replicas[number]) {
			return false
		}
	}
	return true
}

// canUseCut reports whether a search can use the latest cut. That is the case if the cut started
// after the search's barrier, or if no document has changed since the cut. earlierCuts is the value
// of x.cuts just after the barrier.
func (x *localIndex) canUseCut(b *barrier, earlierCuts uint64) bool {
	if !x.pinned || x.isBehind(b) || !x.followsAll(b) {
		return false
	}
	// If no cut has started since the barrier, the latest cut is older than the barrier.
	isOlder := x.cuts.Load() == earlierCuts
	for number, now := range b.times {
		r := x.replicas[number]
		_, expires := r.deadlines.due(b.settled[number])
		mayMissWrites := isOlder && r.hasChanged()
		if expires || r.wasAhead(now) || mayMissWrites {
			return false
		}
	}
	return true
}

// wasAhead reports whether the replica's time is well ahead of now, which means that an incorrect
// clock may have expired documents too early.
func (r *replica) wasAhead(now int64) bool { return r.now > now+monoclock.Tolerance }

// advance performs one step toward a cut that satisfies b.
func (x *localIndex) advance(ctx context.Context, b *barrier) (err error) {
	if x.index == nil {
		return errRetry
	}
	if !x.lock(ctx, func() bool { return x.canOvertake(b) }) {
		if ctx.Err() != nil {
			return errTimeout
		}
		return nil
	}
	defer x.mu.Unlock()
	defer x.publish()
	defer panics.Catch(func(cause error) {
		x.abandon(cause)
		err = x.obstacle
	})
	if !b.keysOnly && x.staysFailed() {
		return x.obstacle
	}
	x.attachAll()
	if !x.followsAll(b) {
		return errRetry
	}
	if x.isBehind(b) {
		x.takeChanges()
	} else {
		x.cut()
		for number, now := range b.times {
			x.expire(x.replicas[number], now, b.settled[number])
		}
	}
	return x.catchUpSome(b)
}

// expire advances a partition's time to settled, and adds the documents whose deadlines have passed
// to the backlog. now is the time of the search.
func (x *localIndex) expire(r *replica, now, settled int64) {
	if r.wasAhead(now) {
		x.attach(r)
		return
	}
	r.now = max(r.now, settled)
	for key, ok := r.deadlines.due(r.now); ok; key, ok = r.deadlines.due(r.now) {
		r.deadlines.set(key, 0)
		x.backlog = append(x.backlog, key)
	}
}

// timeoutError returns the error for a search that timed out while it was waiting for the index.
func (x *localIndex) timeoutError() error {
	status := x.status.Load()
	if status.Progress == 1 && status.Backlog == 0 {
		return errTimeout
	}
	return x.buildingError()
}

// bytes returns the estimated memory usage of the index.
func (x *localIndex) bytes() int64 {
	keys := x.postponed.Len()
	for _, r := range x.replicas {
		keys += len(r.deadlines.byKey)
	}
	return x.index.Bytes() + int64(keys*keyBytes+len(x.replicas)*replicaBytes)
}

// free stops tracking the tables and releases the index's memory.
func (x *localIndex) free() {
	x.takeTurn(context.Background())
	defer x.endTurn()
	x.mu.Lock()
	defer x.mu.Unlock()
	x.stopTrackers()
	x.growth.Set(0)
	x.index = nil
	x.data.Memory.AddIndexBytes(-x.status.Load().Bytes)
}
