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
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/schema"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// localIndex is the index of one definition over all replicas of this node.
type localIndex struct {
	name   string
	args   []string // of the definition
	digest string   // see unproven
	// If the index was defined when the node started, one of these is set.
	isRestored, wasUnproven bool
	failed                  chan<- struct{} // gets a signal while the index is out of memory
	growth                  *memory.Backlog

	wake     chan struct{} // signals run that there may be work
	stop     context.CancelFunc
	used     atomic.Bool   // by a search, since the service last read the definitions
	obsolete atomic.Bool   // its definition was gone then
	cuts     atomic.Uint64 // how many cuts have started
	status   atomic.Pointer[indexStatus]
	isQueued atomic.Bool // an older index is being built, and gets the memory first
	isWanted atomic.Bool // a goroutine needs mu, so slow queries should leave

	slowReaders atomic.Int32                  // queries that hold mu, and may be overtaken
	altered     atomic.Pointer[schema.Schema] // the schema whose added text a search has asked about

	// A goroutine needs both turn and mu to change the fields below, and either one to read them. Queries share mu.
	// turn is a semaphore, so waiting for it is fair and can time out. It also lets a search go from its cut to its
	// query without another cut in between.
	turn       chan struct{}
	mu         sync.RWMutex
	readerLeft chan struct{} // wakes lock

	tables // only its slots and replicas change
	build
	added   addedText
	index   *index.Index // nil after free
	backlog []string     // stored keys that the last cut has taken, and that are not refreshed yet
	pinned  bool         // all trackers keep the values of the last cut
	// postponed has the stored keys of documents that wait for memory, each with the room that was not enough.
	postponed btree.Map[string, int64]
	// tableBytes is the size of the node's tables when the backlog was last filled.
	tableBytes int64
}

const (
	// keysPerStep and vectorsPerStep limit the work between two checks of the timeout, and so the time
	// for which other goroutines wait for their turn. Each takes a few milliseconds.
	keysPerStep    = 128
	vectorsPerStep = 8
	// refreshDelay lets changes collect, so that a key that is written often is not indexed each time.
	refreshDelay = 5 * time.Millisecond
	// maxDocumentBytes is the room for one document, even on a node without a memory limit.
	maxDocumentBytes = 1 << 30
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

// tryLock locks mu, or else asks slow queries to leave.
func (x *localIndex) tryLock() bool {
	isLocked := x.mu.TryLock()
	x.isWanted.Store(!isLocked)
	return isLocked
}

// lock locks mu, unless ctx ends or givesUp returns true before the running queries end. The caller has the turn, so
// no query can start.
func (x *localIndex) lock(ctx context.Context, givesUp func() bool) bool {
	for !x.tryLock() {
		if givesUp() {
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

// endRead ends mu.RLock.
func (x *localIndex) endRead() {
	x.mu.RUnlock()
	timeutil.Signal(x.readerLeft)
}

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
	started := time.Now()
	if ctx.Err() != nil || !x.takeTurn(ctx) {
		return false
	}
	defer x.endTurn()
	// Searches catch up by themselves, so it is not worth holding them up while a slow query ends. But they do
	// not advance a partial build.
	givesUp := func() bool { return !x.isPartial && (!x.hasOwnWork() || x.hasSlowReader()) }
	if !x.lock(ctx, givesUp) {
		timeutil.Signal(x.wake)
		return false
	}
	defer x.mu.Unlock()
	defer x.publish()
	if x.staysFailed() {
		return false
	}
	x.attachAll()
	x.takeChanges()
	if x.seeksAddedText() {
		x.seekAddedText()
	}
	// A partial build gets as much time as it has waited, because one step after each query would be too slow.
	end := time.Now().Add(min(time.Since(started), shortBuild))
	for x.isPartial && x.nextScan(nil) != nil && time.Now().Before(end) {
		if x.catchUpSome(nil) != nil {
			return false
		}
	}
	if x.isBehind(nil) {
		return x.catchUpSome(nil) == nil // otherwise the service wakes it for another try
	}
	x.obstacle = nil
	return x.index.Maintain(vectorsPerStep) || x.seeksAddedText()
}

// hasOwnWork reports whether maintain has work that no search does. A steady stream of searches must not prevent it.
func (x *localIndex) hasOwnWork() bool {
	return x.index.Unlinked() > 0 || x.seeksAddedText() || x.isPartial
}

func (r *replica) hasChanged() bool { return r.tracker != nil && r.tracker.Pending() > 0 }

// nextScan returns a replica whose scan must end before the search with a barrier, or nil. If b is nil, all count.
func (x *localIndex) nextScan(b *barrier) *replica {
	for _, r := range x.replicas {
		if r.scanning && (b == nil || !x.isPartial || b.covers(r.Number)) {
			return r
		}
	}
	return nil
}

// isBehind reports whether catchUpSome has work. With b.keysOnly, postponed documents do not count.
func (x *localIndex) isBehind(b *barrier) bool {
	keysOnly := b != nil && b.keysOnly
	waitsForMemory := x.postponed.Len() > 0 && !keysOnly
	return len(x.backlog) > 0 || waitsForMemory || x.nextScan(b) != nil
}

// takeChanges refills an empty backlog, with cuts that no query can use. They need not be one moment, because a key
// that changes afterwards is noted again.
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

// cut makes a cut for queries. The index matches it as soon as the backlog is empty.
func (x *localIndex) cut() {
	x.cuts.Add(1)
	x.tableBytes = x.data.Memory.TableBytes()
	x.backlog = append(x.backlog, x.cutTrackers()...)
	x.pinned = true
}

// cutTrackers makes the trackers keep the current values, and returns the stored keys that they had noted.
func (x *tables) cutTrackers() (keys []string) {
	var together []*store.Tracker
	for _, r := range x.replicas {
		switch {
		case r.tracker == nil:
		case x.data.Clustered:
			// One at a time, so that a long entry in one partition does not keep the others locked.
			keys = append(keys, store.Cut(true, r.tracker)...)
			r.markAtCut = r.mark.Load()
		default:
			together = append(together, r.tracker)
		}
	}
	return append(keys, store.Cut(true, together...)...)
}

// catchUpSome takes one step with the backlog, and one with a scan or with the postponed documents. It fails if only
// documents are left for which the node has no memory. b is nil for background work. With b.keysOnly, the scan
// continues without memory, and postpones each document that it finds.
func (x *localIndex) catchUpSome(b *barrier) error {
	keysOnly := b != nil && b.keysOnly
	x.obstacle = nil
	if x.mustQueue() && !keysOnly {
		x.advancedAt = time.Now()
		x.obstacle = x.buildingError()
		return x.obstacle
	}
	left := max(len(x.backlog)-keysPerStep, 0)
	changed := slices.Clone(x.backlog[left:]) // refresh may append to the backlog
	x.backlog = x.backlog[:left]
	if left == 0 {
		x.backlog = nil // frees the array
	}
	before := x.index.Bytes()
	x.refreshBelowLimit(changed)
	x.bytesFromWrites += x.index.Bytes() - before
	scanning := x.nextScan(b)
	switch {
	case scanning != nil && (keysOnly || x.postponed.Len() == 0):
		x.refreshBelowLimit(x.scanSome(scanning))
	case left > 0: // the deletions in the backlog may free memory
	case !x.refreshPostponed() && len(changed) == 0 && !keysOnly:
		x.lackMemory()
	}
	return x.obstacle
}

// refreshBelowLimit refreshes keys, but postpones documents that would take the node above its memory limit. So
// while memory is short, deleted and evicted keys leave the index before it grows any further.
func (x *localIndex) refreshBelowLimit(storedKeys []string) {
	limit := min(x.data.Memory.Limit(), x.ceiling())
	for _, key := range storedKeys {
		x.refresh(key, x.roomBelow(limit))
	}
}

// refreshPostponed refreshes some postponed documents, and reports whether they have fit. They may exceed the memory
// limit, because writes are accepted up to the limit, and the index grows only afterwards.
func (x *localIndex) refreshPostponed() bool {
	for range min(x.postponed.Len(), keysPerStep) {
		key, tooLittle, _ := x.postponed.Min()
		room := x.roomBelow(x.ceiling())
		if room <= tooLittle || !x.refresh(key, room) {
			return false
		}
	}
	return true
}

// roomBelow returns the bytes that the next document may take if the node's data must stay below a limit.
func (x *localIndex) roomBelow(limit int64) int64 {
	if x.failure != nil {
		return 0
	}
	if x.data.Memory.Limit() < memory.MinLimit {
		return maxDocumentBytes
	}
	unpublished := x.bytes() - x.status.Load().Bytes
	return min(limit-x.data.Memory.Data()-unpublished, maxDocumentBytes)
}

// refresh gives a document in the index the state that its table shows. It is the only way into the index. If the
// document needs more than room bytes, refresh postpones it, and returns false.
func (x *localIndex) refresh(storedKey string, room int64) (fits bool) {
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
		fits = room > 0 && x.index.Set(key, slot, d, room)
		if fits {
			x.bytesPerKey = max(x.index.Bytes()-before, x.bytesPerKey*31/32)
		}
	})
	if x.data.Slots.Load() != x.slots {
		x.backlog = append(x.backlog, storedKey) // a split may just have moved the key out of that table
	}
	r.deadlines.set(storedKey, read.deadline)
	switch {
	case !read.found:
		x.index.Delete(key)
		return true
	case !fits:
		x.postponed.Set(storedKey, room)
	}
	return fits
}

// beginRead read-locks the index at a cut that is at least as new as a barrier, or at an outdated one if the
// search can overtake. After an error, it holds no lock.
func (x *localIndex) beginRead(ctx context.Context, b *barrier) (isOutdated bool, err error) {
	earlierCuts := x.cuts.Load()
	if x.declines(ctx, b) {
		return false, x.buildingError()
	}
	if !x.takeTurn(ctx) {
		return false, x.lateError()
	}
	defer x.endTurn()
	for steps := 0; !x.matches(b, earlierCuts); steps++ {
		if x.canOvertake(b) {
			x.isWanted.Store(true)
			isOutdated = true
			break
		}
		if x.declines(ctx, b) {
			return false, x.buildingError()
		}
		if steps > 0 && ctx.Err() != nil {
			return false, x.lateError()
		}
		if err := x.advance(ctx, b); err != nil {
			return false, err
		}
	}
	x.mu.RLock()
	return isOutdated, nil
}

// followsAll reports whether the trackers have missed no change in the partitions of a barrier.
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

// matches reports whether a search can use the last cut. It can if the cut started after the search's
// barrier, or if no document has changed since.
func (x *localIndex) matches(b *barrier, earlierCuts uint64) bool {
	if !x.pinned || x.isBehind(b) || !x.followsAll(b) {
		return false
	}
	isOlder := x.cuts.Load() == earlierCuts
	for number, now := range b.times {
		r := x.replicas[number]
		_, expires := r.deadlines.due(now)
		mayMissWrites := isOlder && r.hasChanged()
		if expires || r.wasAhead(now) || mayMissWrites {
			return false
		}
	}
	return true
}

// wasAhead reports whether a wrong clock may have made documents expire too early.
func (r *replica) wasAhead(now int64) bool { return r.now > now+monoclock.Tolerance }

// advance takes one step towards a cut that matches a barrier.
func (x *localIndex) advance(ctx context.Context, b *barrier) error {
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
			x.expire(x.replicas[number], now)
		}
	}
	return x.catchUpSome(b)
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

// lateError returns the error of a search whose time has run out while it was waiting for the index.
func (x *localIndex) lateError() error {
	status := x.status.Load()
	if status.Progress == 1 && status.Backlog == 0 {
		return errTimeout
	}
	return x.buildingError()
}

// bytes estimates the memory of the index.
func (x *localIndex) bytes() int64 {
	keys := x.postponed.Len()
	for _, r := range x.replicas {
		keys += len(r.deadlines.byKey)
	}
	return x.index.Bytes() + int64(keys*keyBytes+len(x.replicas)*replicaBytes)
}

// free stops following the tables, and releases the memory of the index.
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
