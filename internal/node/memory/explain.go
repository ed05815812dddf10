package memory

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// This file describes the state of a node's memory for status reports and error messages.

// Exhausted reports whether this node is at its limit and neither eviction nor expiry can help.
// Unlike Full, it never evicts keys.
func (l *Limiter) Exhausted() bool {
	// The standby of a full cache is often above its limit, until it replays the next evictions.
	if l.partitions.IsStandby() && !l.atHardLimit() {
		return false
	}
	return l.TableFull() || (l.over() && !l.Evictor.CanEvict() && !l.Expiry.due())
}

// Explain returns a message for operators that describes why this node is rejecting writes at its
// memory limit, and what they can do about it.
func (l *Limiter) Explain() string {
	if l.TableFull() {
		return "the memory is full in one partition, whose table has reached its maximum size: delete " +
			"keys, or split the partition"
	}
	const mib = 1 << 20
	usage := l.Usage
	state := "its memory is full"
	if !l.over() {
		state = "they do not fit in its memory"
	}
	state += fmt.Sprintf(" (%.1f MiB used, memory limit %.1f MiB)", float64(usage.Data())/mib, float64(usage.Limit())/mib)

	advice := "raise memory-limit"
	if l.Lowered() || usage.Limit() >= usage.Budget().MaxData() {
		advice = "give the container or machine more memory (a higher memory-limit would not help)"
	}
	// Mention the indexes only if dropping them would make a real difference.
	if indexes := usage.IndexBytes(); indexes > usage.Limit()/20 {
		advice += fmt.Sprintf(", drop search indexes (%.1f MiB)", float64(indexes)/mib)
	}
	switch policy := l.Evictor.policy.Load(); {
	case policy == nil:
		advice += ", set an eviction policy if this is a cache"
	case policy.volatile:
		state += ", and its eviction policy only evicts keys that have an expiry time"
		advice += ", choose an allkeys policy"
	}
	return state + ": " + advice + ", or delete keys ('vega-client memory' finds the biggest)"
}

// Lowered reports whether Maintain has lowered the limit because the process is short of memory.
func (l *Limiter) Lowered() bool { return l.Usage.Limit() < l.Usage.HighestLimit() }

// FullPeer returns the name of a peer whose full memory is causing leaders to reject writes, or ""
// if there is none.
func (l *Limiter) FullPeer() string {
	makesSpace := l.Evictor.CanEvict() || l.partitions.IsStandby() // a standby's source evicts for it
	if !l.peers.AnyHasFlag(peers.OverMemory) || l.flagsOutdated() || makesSpace {
		return ""
	}
	if view := l.view(); view != nil {
		for _, m := range view.Members {
			if l.peers.HasFlag(m.ID, peers.OverMemory) {
				return view.NameOf(&m)
			}
		}
	}
	return ""
}
