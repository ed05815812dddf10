package raftgroup

import (
	"math"
	"time"
)

// A round costs as much CPU time as several reads. On a fast network, rounds that follow each other
// immediately would therefore waste much of a busy node's time. Under sustained load, the inbox
// gathers reads briefly before it lets the next round start.
//
// Clients that wait for their replies can send only so many reads, so the inbox never waits for more
// than it has recently seen at once. If reads stop arriving nevertheless, the loop's alarm ends the
// wait, and gathering stays off until the load has been sustained again.

const (
	// gatherTime is the time after which the next round starts, however few reads it has.
	gatherTime = 400 * time.Microsecond
	// The load is sustained after busyMs consecutive milliseconds with at least busyReads reads.
	busyMs    = 10
	busyReads = 8
)

// readGatherer decides whether the queued reads should wait for more.
type readGatherer struct {
	ms, readsInMs int64 // the current millisecond, and the reads taken in it
	busyFor       int   // number of consecutive busy milliseconds before it

	lastBatch int           // number of reads that were taken last
	target    int           // number of reads that is enough for the next round
	until     time.Duration // when the current wait ends; 0 if the load is not sustained
}

// taken records that n reads have been passed to the host.
func (g *readGatherer) taken(n int, now time.Duration) {
	if ms := now.Milliseconds(); ms != g.ms {
		g.busyFor++
		if ms != g.ms+1 || g.readsInMs < busyReads {
			g.busyFor = 0
		}
		g.ms = ms
		g.readsInMs = 0
	}
	g.readsInMs += int64(n)
	g.lastBatch = n
	g.target = math.MaxInt
	g.until = 0
	if g.busyFor >= busyMs {
		g.until = now + gatherTime
	}
}

// roundEnded sets the target, given the number of reads that have arrived during the last round.
func (g *readGatherer) roundEnded(queued int) {
	g.target = min(g.target, (g.lastBatch+queued)*7/8)
}

// waits reports whether the queued reads should wait for more.
func (g *readGatherer) waits(queued int, clock func() time.Duration) bool {
	return g.until != 0 && queued < g.target && clock() < g.until
}

// alarmAt returns the time in ms at which the loop must look for gathered reads, or 0. It is late
// enough that the next round usually moves the alarm before it fires.
func (g *readGatherer) alarmAt(nowMs int64) int64 {
	if at := g.until.Milliseconds() + 2; g.until != 0 && at > nowMs {
		return at
	}
	return 0
}
