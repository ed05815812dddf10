package search

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/panics"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/rows"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A query reads a snapshot of the index and its documents, called a cut. The index cannot advance
// to a newer cut while a slow query is finding and scoring its matches. Instead of waiting, another
// search (a round) can overtake that query: it makes a private cut and puts the documents that have
// changed into a small, separate index, called a delta. It then searches both, ignoring the changed
// documents in the main index, and merges the results in the same way as results from two nodes.

const (
	// slowQueryTime is how long a query may hold the index before other searches may overtake it.
	slowQueryTime = 20 * time.Millisecond
	// verySlowQueryTime is used instead of slowQueryTime when a steady stream of slow queries could
	// otherwise starve index maintenance.
	verySlowQueryTime = 500 * time.Millisecond
	// Every overtaking search builds its own delta. If the delta would exceed these limits, the
	// search waits for the index instead.
	maxDeltaKeys  = 1024
	maxDeltaBytes = 4 << 20
)

// delta holds the documents that changed between the index's cut and a search's private cut.
type delta struct {
	keys  []string // includes deleted keys
	index *index.Index
}

// spendAtCut implements index.Meter.Spend. It also detects when the query has become slow, and
// signals the searches that are waiting for the index.
func (r *round) spendAtCut(work int) error {
	if r.holdsIndex && !r.isSlow && time.Now().After(r.slowAt) {
		r.isSlow = true
		r.index.slowReaders.Add(1)
		timeutil.Signal(r.index.readerLeft)
	}
	return r.spend(work)
}

// slowAfter returns how long a query that starts now may run before it is considered slow.
func (x *localIndex) slowAfter() time.Duration {
	if x.hasSlowReader() || x.hasBackgroundWork() {
		return verySlowQueryTime
	}
	return slowQueryTime
}

func (x *localIndex) hasSlowReader() bool { return x.slowReaders.Load() > 0 }

// canOvertake reports whether a search should read the index in its current state, together with a
// delta.
func (x *localIndex) canOvertake(b *barrier) bool {
	return b.mayOvertake && x.hasSlowReader() && !x.isBehind(nil) && x.followsAll(b)
}

// overtake makes a private cut and builds the delta for a round that holds an outdated index. It
// reports whether it succeeded.
func (r *round) overtake() bool {
	defer panics.Catch(func(error) {}) // the next cut reaches the same document and reports the cause
	x := r.index
	r.useOwnTrackers((*store.Tracker).Sibling)
	r.tables.cutTrackers()
	// Collect the documents that have been written or have expired since the index's cut.
	var changed []string
	for number, now := range r.barrier.times {
		shared := x.replicas[number]
		if len(changed)+shared.tracker.Pending() > maxDeltaKeys || shared.wasAhead(now) {
			return false
		}
		r.tables.replicas[number].markAtCut = shared.mark.Load()
		changed = append(changed, shared.tracker.ChangedKeys()...)
		// Ask for one key more than the limit, so that exceeding the limit is detected below.
		changed = append(changed, shared.deadlines.firstDue(now, maxDeltaKeys+1)...)
	}
	if len(changed) > maxDeltaKeys || !x.followsAll(r.barrier) {
		return false
	}
	d := &delta{index: index.New(x.schema)}
	var charged int64
	for _, storedKey := range changed {
		stored := []byte(storedKey)
		owner, slot := r.tables.ownerOf(stored)
		if owner.tracker == nil {
			// A split has moved the key to a partition that another node is searching.
			continue
		}
		_, key := database.Split(stored)
		d.keys = append(d.keys, string(key))
		fits := true
		read := r.tables.readDocument(owner, stored, r.timeOf(owner), func(document index.Document) {
			fits = d.index.Set(string(key), slot, document, maxDeltaBytes-charged)
		})
		r.checkExpiry(owner, read)
		grown := max(d.index.Bytes()-charged, 0)
		charged += grown
		if !fits || charged >= maxDeltaBytes || r.charge(int(grown)) != nil {
			return false
		}
	}
	r.delta = d
	r.Outdated = d.keys
	return true
}

// localStatistics returns the combined statistics of the index and the delta. The caller must check
// r.Err.
func (r *round) localStatistics() *index.Statistics {
	sum := new(index.Statistics)
	add := func(x *index.Index) {
		encoded, _ := x.Statistics(r.request.Query, &r.Scope)
		sum.Merge(&varint.Reader{Unread: encoded})
	}
	add(r.index.index)
	r.inDelta(add)
	return sum
}

// inDelta calls use with the delta's index, if the round has a delta. It clears r.Outdated for the
// call, because that list would hide the delta's own documents.
func (r *round) inDelta(use func(*index.Index)) {
	if r.delta != nil {
		r.Outdated = nil
		use(r.delta.index)
		r.Outdated = r.delta.keys
	}
}

// localRows runs the request on both the index and the delta, and merges the results.
func (r *round) localRows() (*rows.Result, error) {
	request := r.localRequest()
	if r.delta != nil && r.Statistics == nil && r.action == actionRows && request.NeedsStatistics() {
		r.Statistics = r.localStatistics()
	}
	r.Yield = r.yield
	result, err := request.Run(r.index.index, &r.Scope)
	r.Yield = nil
	if err != nil {
		return nil, err
	}
	r.inDelta(func(x *index.Index) {
		if changed, err := request.Run(x, &r.Scope); err == nil {
			result.Add(changed)
		}
	})
	return result, r.Err
}
