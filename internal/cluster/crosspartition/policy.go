package crosspartition

import "time"

// Period is the time between two observations.
const Period = 10 * time.Second

// These are the shares of cross-partition writes, and the numbers of consecutive periods, at which
// Policy brings the leaders together or spreads them out. Moving leaders delays requests, so the
// two thresholds are far apart to prevent flapping.
const (
	togetherShare   = 0.25
	togetherPeriods = int(time.Minute / Period)
	spreadShare     = 0.05
	spreadPeriods   = int(10 * time.Minute / Period)
)

// Policy decides whether partition leaders should be placed together on the node that coordinates
// cross-partition writes, or spread across the cluster. Keeping them together makes those writes
// faster, while spreading them balances the load. The zero value is ready to use.
type Policy struct {
	// high counts consecutive periods at or above togetherShare, and low counts consecutive periods
	// below spreadShare.
	high, low int
}

// Observe records one period's cluster-wide counts of cross-partition (across) and single-partition
// (within) writes. Given the current placement in together, it reports whether the leaders should
// be together from now on.
//
// Leaders are brought together once at least 25% of writes have crossed partitions for a minute.
// They are spread out again after ten minutes below 5%. A period without writes counts as 0%.
func (p *Policy) Observe(together bool, across, within uint64) bool {
	switch share := float64(across) / float64(max(across+within, 1)); {
	case share >= togetherShare:
		*p = Policy{high: p.high + 1}
	case share < spreadShare:
		*p = Policy{low: p.low + 1}
	default:
		*p = Policy{}
	}
	if together {
		return p.low < spreadPeriods
	}
	return p.high >= togetherPeriods
}
