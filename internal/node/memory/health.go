package memory

import "github.com/prakashpandey/vegadb/internal/base/health"

// lowMemoryPercent is the share of the memory limit from which data that cannot be evicted is reported.
const lowMemoryPercent = 90

// Probe is a health.Probe that warns before the memory limit rejects writes. Keys that the eviction
// policy may evict do not count, so a full cache is healthy. The warning continues once the memory is
// full, because otherwise the node would have no finding until memory-full has lasted for its Delay.
func (l *Limiter) Probe(s *health.Sample) {
	used := l.Usage.Data()
	limit := l.Usage.Limit()
	threshold := limit / 100 * lowMemoryPercent
	if limit == 0 || used < threshold {
		return
	}
	if kept := used - l.EvictableData(); kept >= threshold {
		const mib = 1 << 20
		s.Raise(health.MemoryLow, "has little memory left: data that cannot be evicted uses %.0f MiB of the "+
			"limit of %.0f MiB", float64(kept)/mib, float64(limit)/mib).Measured(float64(kept)/float64(limit), "ratio")
	}
}

// EvictableData is like Evictable, but includes the search indexes, because they shrink in proportion to
// the tables.
func (l *Limiter) EvictableData() int64 {
	share := float64(l.Evictable()) / float64(max(l.Usage.TableBytes(), 1))
	return int64(min(share, 1) * float64(l.Usage.Data()))
}
