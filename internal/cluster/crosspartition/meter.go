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
	// Minute is the number of periods that a Meter remembers, in addition to the current one.
	Minute = int(time.Minute / Period)
	// MaxListed is the length of a list of kinds of requests.
	MaxListed = 10
	// maxTracked is the number of kinds that are counted in one period. Each has less than 1 KiB.
	maxTracked = 32
)

// Meter remembers the cross-partition writes of a node in the last minute, by their kinds: the script or command,
// and the patterns of the keys. It is safe for concurrent use. The zero value is ready.
type Meter struct {
	mu      sync.Mutex
	periods [Minute + 1]period // guarded by mu; the current one first
}

type period struct {
	before  stats.TransactionCounts // the totals when it began
	tracked []tracked
}

// tracked is a counter of the Space-Saving algorithm (Metwally et al., 2005).
type tracked struct {
	wire.CrossPartitionRequest
	inherited uint64 // the count of the kind that it has replaced; it ranks the counter, but is not reported
}

// EndPeriod begins the next period. totals are the node's counters since its start.
func (m *Meter) EndPeriod(totals stats.TransactionCounts) {
	m.mu.Lock()
	defer m.mu.Unlock()
	copy(m.periods[1:], m.periods[:])
	m.periods[0] = period{before: totals}
}

// Recent returns the part of totals that belongs to the current period and to so many before it, at most Minute.
func (m *Meter) Recent(totals stats.TransactionCounts, periods int) stats.TransactionCounts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return totals.Since(m.periods[periods].before)
}

// Note counts c.Writes writes of a kind. If too many kinds are counted, it replaces the rarest one. So a
// frequent kind stays, and many rare ones cannot push it out.
func (m *Meter) Note(c wire.CrossPartitionRequest) {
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
		p.tracked = append(p.tracked, tracked{CrossPartitionRequest: c})
		return
	}
	p.tracked[rarest] = tracked{CrossPartitionRequest: c, inherited: p.tracked[rarest].count()}
}

func (t *tracked) count() uint64 { return t.Writes + t.inherited }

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

// Merge adds up the counts of equal kinds, and returns at most MaxListed, the most frequent first. It
// changes its argument.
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
