package wal

import "time"

// groupCommit decides how long the writer waits for more appends before it syncs under policy
// Always. In the comments below, a round is one write and the sync that follows it.
//
// Clients that wait for each reply before sending their next request come back within microseconds
// of a sync, but not all at the same instant. If the writer synced as soon as the first client came
// back, all the others would have to wait for a second sync, and the nearly empty first sync would
// take as long as a full one. The writer therefore waits briefly, until one of the following is
// true:
//
//   - The number of pending appends has reached half the number seen in a recent round. The other
//     half arrives during the sync and forms the next round, which keeps the disk and the CPUs busy
//     at the same time.
//   - No append has arrived for groupCommitQuiet.
//   - The wait has lasted as long as a typical sync, or groupCommitLimit if that is shorter.
//     Waiting thus at most doubles the duration of a round.
//
// For example, with 100 clients in lockstep, the writer syncs once about 50 appends have arrived. A
// single client never waits, because the writer expects only one append.
type groupCommit struct {
	// expected is a decaying maximum of the number of appends per round, including appends that
	// arrived during the sync.
	expected int
	syncTime time.Duration // moving average of the sync duration
}

const (
	// groupCommitQuiet is the longest expected gap between appends from clients that run in
	// lockstep.
	groupCommitQuiet = 50 * time.Microsecond
	groupCommitLimit = 500 * time.Microsecond
	// groupCommitYields limits how often the writer yields while it waits. The time limits alone
	// are not enough, because a simulated clock does not advance during the wait.
	groupCommitYields = 5000
	groupCommitDecay  = 8 // expected decays by 1/8 of its excess per round

	pauseDivisor = 8 // a pause lasts 1/8 of a sync; see pause
	maxPause     = 15 * time.Millisecond
)

// synced updates the estimates after a round. released is the number of appends that the sync made
// durable, arrived is the number that came in while it ran, and took is its duration.
func (g *groupCommit) synced(released, arrived int, took time.Duration) {
	if appends := released + arrived; appends >= g.expected {
		g.expected = appends
	} else {
		// Round the step up, so that expected eventually reaches appends instead of stalling just
		// above it.
		g.expected -= (g.expected - appends + groupCommitDecay - 1) / groupCommitDecay
	}
	if g.syncTime == 0 {
		g.syncTime = took
	}
	// Update the exponential moving average, giving the new sample a weight of 1/8.
	g.syncTime += (took - g.syncTime) / 8
}

// shouldWait reports whether the writer should keep waiting. pending is the number of appends that
// are not yet durable, sinceFirst is the time since the wait began, and sinceLast is the time since
// the latest append.
func (g *groupCommit) shouldWait(pending int, sinceFirst, sinceLast time.Duration) bool {
	return pending*2 < g.expected &&
		sinceLast < groupCommitQuiet &&
		sinceFirst < min(g.syncTime, groupCommitLimit)
}

// pause returns how long the writer of a replicated log (see Options.Replicated) should sleep
// before it syncs a slow disk. If the result is zero, shouldWait applies instead.
//
// The rules of shouldWait do not suit this case. The clients released by a sync take a millisecond
// or two to come back, and the number of appends is a poor measure of load because one append can
// carry many writes. If the clients just miss the next sync, each of their writes has to wait for
// two syncs, whereas the pause costs only a fraction of one. With a single client there is no
// pause.
func (g *groupCommit) pause() time.Duration {
	if g.syncTime < slowSync || g.expected < 2 {
		return 0
	}
	return min(g.syncTime/pauseDivisor, maxPause)
}

// slowSync is the sync duration at or above which a disk is considered slow.
const slowSync = 5 * time.Millisecond
