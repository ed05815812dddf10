package search

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/rows"
)

// This file runs one node's part of a search. The node passes a read barrier for its assigned
// partitions (start), brings its index up to a snapshot called a cut, and executes the subquery on
// that cut (runLocal).
//
// Each partition has a mark, the log index of the latest cross-partition transaction that changed a
// document. If a mark at the cut is higher than the subquery allows, other partitions may not have
// applied that transaction yet, and the attempt fails with errConflict.

// action specifies what a node should do with its index. The numeric values are part of the peer
// protocol.
type action int

const (
	actionBarrier    action = iota // only pass the read barrier
	actionStatistics               // return index.Statistics
	actionRows                     // return a rows.Result
	actionSummary                  // return the build progress and an index.Summary
	actionKeys                     // return the keys of all documents
	actionPage                     // return a rows.Result for a later page of a cursor
)

func (a action) returnsRows() bool { return a == actionRows || a == actionPage }

// subquery is a request for one node to search a subset of the partitions.
type subquery struct {
	action     action
	database   int
	definition *definitions.Index
	kind       rows.Command
	args       []string   // the arguments after the index name
	documents  []string   // keys on the current page of a cursor
	pause      uint64     // owner of the coordinator's pause, or 0 if not paused
	partitions int        // partition count, which identifies the slot table
	useLease   bool       // whether a leader may rely on its lease
	settles    bool       // set after errInDoubt, and not sent to other nodes
	assigned   []position // partitions to search, each with its highest allowed mark
	// resultLimit is the size of the largest result that the node may send, or 0 if there is no limit.
	resultLimit int
}

// round holds one node's state for one attempt at a search. On the node that is serving the client,
// it also collects the results from all nodes.
type round struct {
	*Service
	subquery
	meter
	index.Scope
	cutState

	barrier *barrier // covers the partitions in assigned
	index   *localIndex
	request *rows.Request // nil unless the action needs it

	// The remaining fields are used only on the node that is serving the client.
	routes   *routes
	remote   []assignment
	results  []*rows.Result
	sum      index.Statistics
	summary  index.Summary
	progress float64 // build progress on the slowest node
	keys     [][]byte
	applied  []uint64 // by partition: the log index that the searched replica has reached
}

func (s *Service) newRound(ctx context.Context, q subquery, lease *budget.Lease) *round {
	r := &round{Service: s, subquery: q, progress: 1}
	r.meter = meter{ctx: ctx, limits: s.data.ReadLimits(), lease: lease}
	// Starting below zero exempts the first freeBytes from being charged.
	r.Meter = index.Meter{Spend: r.spendAtCut, Charge: r.charge, Used: -freeBytes}
	r.Load = r.load
	return r
}

// start restricts the round's scope to its assigned partitions and passes their read barriers.
func (r *round) start(slots *ring.Table) (err error) {
	if len(r.assigned) < slots.Len() {
		included := make([]bool, slots.Len())
		for _, at := range r.assigned {
			included[at.partition] = true
		}
		r.Slots = func(slot int) bool { return included[slots.OfSlot(uint16(slot))] }
	}
	r.barrier, err = r.passBarrier(r.ctx, slots, r.assigned, r.useLease, r.settles)
	return err
}

// hasDefinitions reports whether the barrier covers the partition that stores the index
// definitions.
func (r *round) hasDefinitions() bool {
	return r.barrier.covers(partitionOfDefinitions(r.barrier.slots))
}

// parse parses the arguments into r.request, if the action needs a request.
func (r *round) parse() (err error) {
	r.index.used.Store(true)
	if r.action.returnsRows() || r.action == actionStatistics {
		r.request, err = rows.Parse(r.kind, r.args, r.index.schema)
		if err == nil && r.request.Query != nil && !r.Hold(r.request.Query.Bytes) {
			return r.Err
		}
	}
	return err
}

// timeOf returns the time that the round uses for expiry in a partition.
func (r *round) timeOf(p *replica) int64 { return max(p.now, r.barrier.times[p.Number]) }

// load implements index.Scope.Load. It may be called only during atCut.
func (r *round) load(key string, use func(index.Document)) {
	stored := r.tables.storedKey(key)
	owner, _ := r.tables.ownerOf(stored)
	read := r.tables.readDocument(owner, stored, r.timeOf(owner), use)
	r.checkExpiry(owner, read)
	r.Work(int(read.work))
	r.Err = cmp.Or(r.Err, read.err, r.chargePins(owner))
	if !read.found {
		r.Failf("the document %.100q is in the index, but cannot be read", key)
	}
}

// runLocal runs the subquery on the local replicas. Rows are appended to r.results, and any other
// kind of result is returned in encoded form.
func (r *round) runLocal() (body []byte, err error) {
	switch r.action {
	case actionBarrier:
		return nil, nil
	case actionSummary:
		body, err = r.summarize()
	default:
		r.barrier.keysOnly = r.action == actionKeys
		r.barrier.awaitsBuild = r.barrier.keysOnly
		r.barrier.mayOvertake = !r.barrier.keysOnly
		err = r.atCut(r.ctx, func() (err error) {
			body, err = r.runAtCut()
			return err
		})
	}
	if err != nil || !r.hasDefinitions() {
		return body, err
	}
	// Verify that the definition has not changed since the search read it. After SWAPDB, for
	// example, the cut could contain the documents of a different database.
	set, err := r.definitionsOf(r.database, nil)
	if current := set.Find(r.definition.Name); current == nil || !current.Equal(r.definition) {
		return nil, cmp.Or(err, errRetry)
	}
	return body, nil
}

// runAtCut executes the subquery once the cut has been made. If the transaction coordinator was
// paused for this search, runAtCut first reports that this node no longer needs the pause.
func (r *round) runAtCut() ([]byte, error) {
	// Statistics are used only to weight terms, so they do not have to be consistent across
	// partitions.
	if r.action == actionStatistics {
		statistics := r.localStatistics()
		return statistics.Append(nil), r.Err
	}
	if r.pause != 0 {
		r.data.Node.Transactions().Resume(r.pause, len(r.assigned))
	}
	for _, at := range r.assigned {
		if r.tables.replicas[at.partition].markAtCut > at.index {
			// Another partition may not have applied its part of that transaction yet.
			return nil, errConflict
		}
	}
	if r.action.returnsRows() {
		result, err := r.localRows()
		r.results = append(r.results, result)
		return nil, err
	}
	return r.listKeys(), nil
}

// listKeys returns the stored keys of all documents. As in Redis, documents that do not conform to
// the schema are omitted. A document whose indexing was postponed for lack of memory is checked
// here, because the index holds at most an earlier version of it.
func (r *round) listKeys() (keys exchange.Writer) {
	x := r.index
	for _, key := range x.index.Keys(r.Slots) {
		stored := x.storedKey(key)
		if _, isPostponed := x.postponed.Get(string(stored)); x.index.Has(key) && !isPostponed {
			keys.Bytes(stored)
		}
	}
	for _, key := range x.postponed.Keys() {
		stored := []byte(key)
		owner, _ := x.ownerOf(stored)
		if now, isCovered := r.barrier.times[owner.Number]; isCovered {
			x.readDocument(owner, stored, now, func(d index.Document) {
				if x.index.Accepts(d) {
					keys.Bytes(stored)
				}
			})
		}
	}
	return keys
}

// summaryTimeout is how long FT.INFO waits for the index to catch up before it reports the progress
// instead.
const summaryTimeout = 100 * time.Millisecond

// summarize returns this node's encoded result for FT.INFO. The result is exact if the index
// catches up within summaryTimeout.
func (r *round) summarize() (body []byte, err error) {
	x := r.index
	encode := func(progress float64) {
		summary := r.index.index.Summary(r.Slots)
		body = summary.Append(varint.Append(nil, math.Float64bits(progress)))
	}
	ctx, cancel := context.WithTimeout(r.ctx, summaryTimeout)
	defer cancel()
	r.barrier.awaitsBuild = true
	err = r.atCut(ctx, func() error {
		encode(1)
		return nil
	})
	if _, isIncomplete := err.(*resp.Error); !isIncomplete {
		return body, err
	}
	x.mu.RLock()
	defer x.endRead()
	if x.index == nil {
		return nil, errRetry
	}
	// The index has not caught up, so never report it as complete, even if the scans have finished.
	const almostDone = 0.99
	progress := min(x.status.Load().Progress, almostDone)
	if isOutOfMemory(err) {
		progress = rows.OutOfMemory
	}
	encode(progress)
	return body, nil
}

// collect merges one node's encoded result into the results received so far.
func (r *round) collect(body []byte) error {
	if r.action.returnsRows() {
		r.results = append(r.results, r.request.DecodeResult(body, &r.Scope))
		return r.Err
	}
	r.Hold(len(body))
	in := exchange.NewReader(body)
	switch r.action {
	case actionStatistics:
		r.sum.Merge(&in.Reader)
	case actionSummary:
		r.progress = min(r.progress, math.Float64frombits(in.Number()))
		r.summary.Merge(&in.Reader)
	case actionKeys:
		for in.More() {
			r.keys = append(r.keys, in.Bytes())
		}
	}
	return cmp.Or(r.Err, in.Err())
}
