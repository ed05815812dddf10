package crosspartition

import "time"

// Period is the time between two observations.
const Period = 10 * time.Second

// The limits are far apart, because each change of leaders delays requests (hysteresis).
const (
	togetherShare   = 0.25
	togetherPeriods = int(time.Minute / Period)
	spreadShare     = 0.05
	spreadPeriods   = int(10 * time.Minute / Period)
)

// Policy decides where the leaders should be. The zero value has observed nothing.
type Policy struct {
	high, low int // periods in a row at or above togetherShare, and below spreadShare
}

// Observe takes the writes of all nodes in one period, and returns whether the leaders should
// be together. That begins when a quarter of the writes have crossed partitions for a minute, and ends
// after ten minutes below 5 %. A period without writes counts as 0 %. together is the current state.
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
