package wal

import "time"

// groupCommit decides how long the writer of policy Always waits for more appends before it syncs (group
// commit).
//
// The problem: callers that wait for each reply before they send the next request return within
// microseconds of a sync, but not at the same instant. If the writer synced as soon as the first caller is
// back, all the others would wait for the next sync. That makes two syncs per round instead of one, and the
// small sync costs as much as the large one. So the writer waits for a moment. It stops waiting as soon as
// one of these holds:
//
//   - Half as many appends have arrived as a recent round had. The other half arrives while the disk
//     works, and forms the next round: disk and processors are busy at the same time.
//   - No append has arrived for groupCommitQuiet.
//   - The wait has lasted as long as a sync takes. So in the worst case a round takes twice as long.
//
// Example: with 100 callers in lockstep, the writer syncs when about 50 appends have arrived. A single
// caller never waits: the writer expects only one append.
type groupCommit struct {
	expected int           // appends of a round, including those that arrived during its sync: a peak that decays
	sync     time.Duration // moving average of the time a sync takes
}

const (
	groupCommitQuiet = 50 * time.Microsecond // a caller in lockstep returns within this time of the previous caller
	groupCommitLimit = 500 * time.Microsecond
	// groupCommitYields ends the wait whatever the clock shows: under a simulated clock no time passes here.
	groupCommitYields = 5000
	groupCommitDecay  = 8 // each round, expected decays by this part of the excess

	pausePart    = 8 // see pause
	longestPause = 15 * time.Millisecond
)

// synced records the result of a round: how many appends it released, how many arrived meanwhile, and how
// long the sync took.
func (g *groupCommit) synced(released, arrived int, took time.Duration) {
	if now := released + arrived; now >= g.expected {
		g.expected = now
	} else {
		g.expected -= (g.expected - now + groupCommitDecay - 1) / groupCommitDecay
	}
	if g.sync == 0 {
		g.sync = took
	}
	g.sync += (took - g.sync) / 8
}

// more reports whether to continue waiting. Its arguments are the number of appends that have arrived, and
// the time since the first and the last of them.
func (g *groupCommit) more(pending int, sinceFirst, sinceLast time.Duration) bool {
	return pending*2 < g.expected &&
		sinceLast < groupCommitQuiet &&
		sinceFirst < min(g.sync, groupCommitLimit)
}

// pause returns how long a replicated log waits before it syncs a slow disk; 0: see more. The callers
// that a sync has released are back only after a millisecond or two, and the number of appends says
// little, because each can have many writes. If the callers just miss the next sync, each of their writes
// takes two syncs. The pause costs a part of one. A single caller never waits.
func (g *groupCommit) pause() time.Duration {
	if g.sync < slowSync || g.expected < 2 {
		return 0
	}
	return min(g.sync/pausePart, longestPause)
}

// slowSync is the time of a sync from which on a disk counts as slow.
const slowSync = 5 * time.Millisecond
