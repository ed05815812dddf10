package crosspartition

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// Minute is the number of periods in a minute. A Meter retains this many periods in addition to
	// the current one.
	Minute = int(time.Minute / Period)
	// MaxListed is the maximum number of request kinds that Top and Merge return.
	MaxListed = 10
	// maxTracked is the maximum number of request kinds that are tracked per period. Each uses less
	// than 1 KiB.
	maxTracked = 32
)

// Meter tracks a node's cross-partition writes over the last minute, so that users can find out
// which of their requests need two-phase commit. It groups the writes by kind, which is the
// combination of script or command and key patterns (see Describe). Time is divided into periods,
// and the caller advances it by calling EndPeriod once per Period.
//
// A Meter is safe for concurrent use, and the zero value is ready to use.
type Meter struct {
	mu      sync.Mutex
	periods [Minute + 1]period // guarded by mu; newest first
}

// period holds the counts for one Period.
type period struct {
	before  stats.TransactionCounts // the totals at the start of the period
	tracked []kindCounter
}

// kindCounter is a counter in the Space-Saving algorithm for finding frequent items (Metwally et
// al., 2005).
type kindCounter struct {
	wire.CrossPartitionRequest
	// inherited is the count of the kind that this counter evicted. It is used for ranking, but is
	// not reported.
	inherited uint64
}

// EndPeriod ends the current period and starts a new one. totals holds the node's cumulative
// counters since startup.
func (m *Meter) EndPeriod(totals stats.TransactionCounts) {
	m.mu.Lock()
	defer m.mu.Unlock()
	copy(m.periods[1:], m.periods[:])
	m.periods[0] = period{before: totals}
}

// Recent returns how much the cumulative counters in totals have grown during the current period
// and the given number of preceding periods, which must not exceed Minute.
func (m *Meter) Recent(totals stats.TransactionCounts, periods int) stats.TransactionCounts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return totals.Since(m.periods[periods].before)
}

// Record adds c.Writes to the count for c's kind. If the maximum number of kinds is already being
// tracked, a new kind replaces the least frequent one. This way, a flood of rare kinds cannot evict
// a frequent kind.
func (m *Meter) Record(c wire.CrossPartitionRequest) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := &m.periods[0]
	rarest := 0
	for i := range p.tracked {
		t := &p.tracked[i]
		if compareKinds(t.CrossPartitionRequest, c) == 0 {
			t.Writes += c.Writes
			return
		}
		if t.count() < p.tracked[rarest].count() {
			rarest = i
		}
	}
	if len(p.tracked) < maxTracked {
		p.tracked = append(p.tracked, kindCounter{CrossPartitionRequest: c})
		return
	}
	p.tracked[rarest] = kindCounter{CrossPartitionRequest: c, inherited: p.tracked[rarest].count()}
}

func (t *kindCounter) count() uint64 { return t.Writes + t.inherited }

// Top returns the kinds of cross-partition requests that were most frequent in the last minute.
func (m *Meter) Top() []wire.CrossPartitionRequest {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []wire.CrossPartitionRequest
	for i := range m.periods {
		for _, t := range m.periods[i].tracked {
			all = append(all, t.CrossPartitionRequest)
		}
	}
	return Merge(all)
}

// Merge sums the counts of identical kinds and returns the MaxListed most frequent kinds in
// descending order. It reorders all in place.
func Merge(all []wire.CrossPartitionRequest) (merged []wire.CrossPartitionRequest) {
	slices.SortFunc(all, compareKinds)
	for _, c := range all {
		if last := len(merged) - 1; last >= 0 && compareKinds(merged[last], c) == 0 {
			merged[last].Writes += c.Writes
		} else {
			merged = append(merged, c)
		}
	}
	slices.SortStableFunc(merged, func(a, b wire.CrossPartitionRequest) int { return cmp.Compare(b.Writes, a.Writes) })
	return merged[:min(len(merged), MaxListed)]
}

func compareKinds(a, b wire.CrossPartitionRequest) int {
	return cmp.Or(strings.Compare(a.Request, b.Request), slices.Compare(a.Keys, b.Keys),
		slices.Compare(a.Tagged, b.Tagged))
}
