package search

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/panics"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file manages a query's access to the index. A query reads a cut, which is a snapshot of the
// index and its documents. The query read-locks the index, while trackers (store.Tracker) preserve
// the old value of each document that is written in the meantime.
//
// The lock prevents the next cut. A slow query therefore copies what it still needs, forks the
// trackers and releases the index early (see yield).

// slowWork is the amount of work, equivalent to a few milliseconds, after which a query releases
// the index if another goroutine is waiting for it.
const slowWork = 4 << 10

// cutState is the state of a round (one attempt at a search) while it is reading a cut, that is,
// during atCut.
type cutState struct {
	tables     *tables
	delta      *delta // nil unless the index is older than the round's cut; see overtake.go
	holdsIndex bool
	slowAt     time.Time
	isSlow     bool // whether it is counted in localIndex.slowReaders
	inDoubt    bool // see checkExpiry
}

// atCut calls run while the index is at a cut that is at least as recent as the barrier. It returns
// errRetry if the result of run must be discarded. During a rebuild, it falls back to the old
// index, provided that the old index has all the fields that the request needs.
func (r *round) atCut(ctx context.Context, run func() error) (err error) {
	current := r.index
	defer func() { r.index = current }()
	err = r.beginCut(ctx)
	if isDeclined(err) {
		err = r.beginFallbackCut(ctx, err)
	}
	if err != nil {
		return err
	}
	defer r.endCut()
	// A query does not modify the index, and may run on every node.
	defer panics.Catch(func(cause error) {
		r.data.Node.Logger().Error("a search has failed because of a bug", "index", r.index.name, "err", cause)
		err = errBug
	})
	err = run()
	if !r.tables.followsAll(r.barrier) {
		return errRetry
	}
	if r.inDoubt {
		return errInDoubt
	}
	if err == nil {
		for _, p := range r.barrier.atFollower {
			p.CountFollowerRead()
		}
		r.barrier.atFollower = nil
	}
	return err
}

// beginCut read-locks the index and initializes r.cutState. If it succeeds, the caller must call
// endCut.
func (r *round) beginCut(ctx context.Context) error {
	isOutdated, err := r.index.beginRead(ctx, r.barrier)
	if err != nil {
		return err
	}
	r.cutState = cutState{tables: &r.index.tables, holdsIndex: true, slowAt: time.Now().Add(r.index.slowAfter())}
	r.Outdated = nil
	if r.index.hasUnsettledDeadline(r.barrier) {
		r.endCut()
		return errInDoubt
	}
	// If the changed documents cannot be indexed separately, wait for a new cut after all.
	if isOutdated && !r.overtake() {
		r.endCut()
		r.barrier.mayOvertake = false
		return r.beginCut(ctx)
	}
	return nil
}

// beginFallbackCut is like beginCut, but uses the old index while its replacement is being built.
// If the old index cannot return complete results, it returns declineErr, the error from the new
// index.
func (r *round) beginFallbackCut(ctx context.Context, declineErr error) error {
	altered := r.index.schema
	old := r.fallback(r.index)
	if old == nil || r.fieldsNeeded(true) > len(old.schema.Fields) {
		return declineErr
	}
	// If only the added TEXT fields are missing, the old index is still complete as long as no
	// document contains them (see addedText).
	needsAddedText := r.fieldsNeeded(false) > len(old.schema.Fields)
	r.index = old
	if !needsAddedText {
		return r.beginCut(ctx)
	}
	if old.altered.Swap(altered) != altered {
		timeutil.Signal(old.wake)
	}
	r.barrier.mayOvertake = false // an overtaking search cannot check for added TEXT fields
	if err := r.beginCut(ctx); err != nil || old.added.isAbsent(altered) {
		return err
	}
	defer r.endCut()
	if old.needsAddedTextScan() && !isUnfinished(declineErr) {
		return old.buildingError() // makes the search retry
	}
	return declineErr
}

func (r *round) fieldsNeeded(noTextMissing bool) int {
	if r.request == nil {
		return len(r.index.schema.Fields)
	}
	return r.request.FieldsNeeded(noTextMissing)
}

// hasOwnTrackers reports whether the round reads documents through private trackers rather than the
// index's.
func (r *round) hasOwnTrackers() bool { return r.tables != &r.index.tables }

// endCut releases the index, if it is still locked, and stops the round's private trackers.
func (r *round) endCut() {
	if r.holdsIndex {
		r.releaseIndex()
	}
	if r.hasOwnTrackers() {
		r.tables.stopTrackers()
	}
}

func (r *round) releaseIndex() {
	if r.isSlow {
		r.index.slowReaders.Add(-1)
	}
	r.holdsIndex = false
	r.index.endRead()
}

// yield implements index.Scope.Yield. If a slow query is blocking the index, yield releases the
// index and lets the query continue with its own trackers, which preserve its cut. If the copies
// that this requires would exceed buffer-limit, the query keeps the index locked instead.
func (r *round) yield(bytes int, detach func()) {
	if r.work < slowWork || !r.index.isContended.Load() {
		return
	}
	if r.charge(bytes) != nil {
		// Do not try again for the rest of this query.
		r.Yield = nil
		return
	}
	detach()
	if !r.hasOwnTrackers() {
		r.useOwnTrackers((*store.Tracker).Fork)
	}
	r.releaseIndex()
}

// useOwnTrackers switches the round to private trackers, which derive creates from the index's
// trackers.
func (r *round) useOwnTrackers(derive func(*store.Tracker, func([]byte) bool) *store.Tracker) {
	x := r.index
	private := x.tables
	private.replicas = nil
	for _, shared := range x.replicas {
		fork := &replica{Partition: shared.Partition, grant: shared.grant, now: shared.now}
		if r.barrier.covers(shared.Number) {
			fork.tracker = derive(shared.tracker, func(stored []byte) bool { return x.covers(fork, stored) })
		}
		private.replicas = append(private.replicas, fork)
	}
	r.tables = &private
}

// chargePins charges the round for the old values that writers have pinned solely for this query.
func (r *round) chargePins(p *replica) error {
	if !r.hasOwnTrackers() || p.tracker.Bytes() == p.charged {
		return nil
	}
	grown := p.tracker.Bytes() - p.charged
	p.charged += grown
	return r.charge(int(grown))
}
