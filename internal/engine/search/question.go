package search

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/rows"
)

// action is what a node does with its index. The numbers are part of the peer protocol.
type action int

const (
	actionBarrier    action = iota // nothing: only pass the barrier
	actionStatistics               // answer with index.Statistics
	actionRows                     // with a rows.Result
	actionSummary                  // with the progress and an index.Summary
	actionKeys                     // with the keys of all documents
	actionPage                     // with the rows.Result of a later page of a cursor
)

func (a action) givesRows() bool { return a == actionRows || a == actionPage }

// question is the request to one node to search some partitions.
type question struct {
	action     action
	database   int
	definition *definitions.Index
	kind       rows.Command
	args       []string   // those after the name of the index
	documents  []string   // the keys of a cursor's page
	pause      uint64     // the owner of the coordinator's pause; 0: there is none
	partitions int        // how many the cluster has, which identifies the table of slots
	useLease   bool       // the client's consistency level allows a leader to rely on its lease
	noted      []position // the partitions to search, with the highest mark that each may have
}

// round is one node's part in one attempt at a search. The node with the client also collects the answers in it.
type round struct {
	*Service
	question
	meter
	index.Scope
	hold

	barrier *barrier // of the partitions in noted
	index   *localIndex
	request *rows.Request // if the action needs one

	// Only the node with the client has these.
	routes   *routes
	remote   []share
	results  []*rows.Result
	sum      index.Statistics
	summary  index.Summary
	progress float64 // of the slowest node
	keys     [][]byte
}

func (s *Service) newRound(ctx context.Context, q question, account resp.Account) *round {
	r := &round{Service: s, question: q, progress: 1}
	r.meter = meter{ctx: ctx, limits: s.data.ReadLimits(), account: account}
	r.Meter = index.Meter{Spend: r.spendAtCut, Charge: r.charge, Used: -freeBytes}
	r.Load = r.load
	return r
}

// start passes the barrier, and limits the scope to the noted partitions.
func (r *round) start(slots *ring.Table) (err error) {
	if len(r.noted) < slots.Len() {
		included := make([]bool, slots.Len())
		for _, at := range r.noted {
			included[at.partition] = true
		}
		r.Slots = func(slot int) bool { return included[slots.OfSlot(uint16(slot))] }
	}
	r.barrier, err = r.passBarrier(r.ctx, slots, r.noted, r.useLease)
	return err
}

// hasDefinitions reports whether the barrier covers the partition with the definitions.
func (r *round) hasDefinitions() bool {
	return r.barrier.covers(partitionOfDefinitions(r.barrier.slots))
}

// parse sets the request, if the action needs one.
func (r *round) parse() (err error) {
	r.index.used.Store(true)
	if r.action.givesRows() || r.action == actionStatistics {
		r.request, err = rows.Parse(r.kind, r.args, r.index.schema)
	}
	return err
}

// timeOf returns the time by which the round judges expiry in a partition.
func (r *round) timeOf(p *replica) int64 { return max(p.now, r.barrier.times[p.Number]) }

// load implements index.Scope.Load. It is valid during atCut.
func (r *round) load(key string, use func(index.Document)) {
	stored := r.tables.storedKey(key)
	owner, _ := r.tables.ownerOf(stored)
	read := r.tables.readDocument(owner, stored, r.timeOf(owner), use)
	r.Work(int(read.work))
	r.Err = cmp.Or(r.Err, read.err, r.chargePins(owner))
	if !read.found {
		r.Failf("the document %.100q is in the index, but cannot be read", key)
	}
}

// answer runs the question on the local replicas. It adds rows to results, and returns any other answer encoded.
func (r *round) answer() (body []byte, err error) {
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
			body, err = r.answerAtCut()
			return err
		})
	}
	if err != nil || !r.hasDefinitions() {
		return body, err
	}
	// The definition must not have changed since the search has read it. For example, the cut may show the
	// documents of another database after SWAPDB.
	set, err := r.definitionsOf(r.database, nil)
	if current := set.Find(r.definition.Name); current == nil || !current.Equal(r.definition) {
		return nil, cmp.Or(err, errRetry)
	}
	return body, nil
}

func (r *round) answerAtCut() ([]byte, error) {
	if r.action == actionStatistics { // these sums only weigh the words, so they need not be of one moment
		statistics := r.localStatistics()
		return statistics.Append(nil), r.Err
	}
	if r.pause != 0 {
		r.data.Node.Transactions().Resume(r.pause, len(r.noted))
	}
	for _, noted := range r.noted {
		if r.tables.replicas[noted.partition].markAtCut > noted.index {
			return nil, errConflict // another partition may still lack its part of that transaction
		}
	}
	if r.action.givesRows() {
		result, err := r.localRows()
		r.results = append(r.results, result)
		return nil, err
	}
	return r.listKeys(), nil
}

// listKeys returns the stored keys of all documents. As in Redis, it leaves out those that do not fit the schema.
// Postponed documents have not been compared with the schema, so they all count.
func (r *round) listKeys() (keys exchange.Writer) {
	x := r.index
	for _, key := range x.index.Keys(r.Slots) {
		if x.index.Has(key) {
			keys.Bytes(x.storedKey(key))
		}
	}
	for _, key := range x.postponed.Keys() {
		stored := []byte(key)
		owner, _ := x.ownerOf(stored)
		if now, isCovered := r.barrier.times[owner.Number]; isCovered {
			x.readDocument(owner, stored, now, func(index.Document) { keys.Bytes(stored) })
		}
	}
	return keys
}

// summaryTimeout is how long FT.INFO waits for the index to catch up. Then it reports the progress instead.
const summaryTimeout = 100 * time.Millisecond

// summarize returns the answer for FT.INFO. It is exact if the index catches up quickly.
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
	if _, isLate := err.(*resp.Error); !isLate {
		return body, err
	}
	x.mu.RLock()
	defer x.endRead()
	if x.index == nil {
		return nil, errRetry
	}
	const almostDone = 0.99
	progress := min(x.status.Load().Progress, almostDone)
	if isOutOfMemory(err) {
		progress = rows.OutOfMemory
	}
	encode(progress)
	return body, nil
}

// collect adds the encoded answer of one node to the earlier ones.
func (r *round) collect(body []byte) error {
	if r.action.givesRows() {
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
