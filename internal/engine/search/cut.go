package search

import "context"

// slowWork is the work after which a query gives way to others: a few milliseconds.
const slowWork = 4 << 10

// atCut calls run with the index at a cut that is at least as new as the barrier. The error is errRetry if the result
// of run must be discarded. During a rebuild, it uses the old index if that has the fields of the request.
func (r *round) atCut(ctx context.Context, run func() error) error {
	current := r.index
	defer func() { r.index = current }()
	err := current.beginRead(ctx, r.barrier)
	if isDeclined(err) {
		if old := r.standIn(current); old != nil && r.fieldsNeeded() <= len(old.schema.Fields) {
			r.index = old
			err = old.beginRead(ctx, r.barrier)
		}
	}
	if err != nil {
		return err
	}
	r.tables = &r.index.tables
	defer r.endCut()
	err = run()
	if !r.tables.followsAll(r.barrier) {
		return errRetry
	}
	return err
}

func (r *round) fieldsNeeded() int {
	if r.request == nil {
		return len(r.index.schema.Fields)
	}
	return r.request.FieldsNeeded()
}

func (r *round) holdsIndex() bool { return r.tables == &r.index.tables }

func (r *round) endCut() {
	if r.holdsIndex() {
		r.index.endRead()
	} else {
		r.tables.stopTrackers()
	}
}

// yield implements index.Scope.Yield. A slow query that holds up the index continues with trackers of its own,
// which keep its cut. It stays if buffer-limit has no room for its copies.
func (r *round) yield(bytes int, detach func()) {
	x := r.index
	if r.work < slowWork || !x.isWanted.Load() {
		return
	}
	if r.charge(bytes) != nil {
		r.Yield = nil
		return
	}
	detach()
	own := x.tables
	own.replicas = nil
	for _, shared := range x.replicas {
		fork := &replica{Partition: shared.Partition, grant: shared.grant, now: shared.now}
		if _, isSearched := r.barrier.times[shared.Number]; isSearched {
			fork.tracker = shared.tracker.Fork(func(stored []byte) bool { return x.covers(fork, stored) })
		}
		own.replicas = append(own.replicas, fork)
	}
	r.tables = &own
	x.endRead()
}

// chargePins charges the old values that writers have kept for this query alone.
func (r *round) chargePins(of *replica) error {
	if r.holdsIndex() || of.tracker.Bytes() == of.charged {
		return nil
	}
	grown := of.tracker.Bytes() - of.charged
	of.charged += grown
	return r.charge(int(grown))
}
