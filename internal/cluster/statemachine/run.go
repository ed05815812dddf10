package statemachine

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
)

// For most entries of a standalone group, Apply only advances the group's position and then changes
// the table. The methods in this file separate those two parts, so that several goroutines can
// change the table at the same time. A run is a sequence of such entries with one timestamp.

// AcceptsRun reports whether entries that arrive at now, and have neither sessions nor checks, may be
// applied as a run, unless ConcernsWatches is true for them.
func (g *Group) AcceptsRun(now int64) bool {
	return !g.mayConflict() && !g.LogTime().Ahead(now) && !g.LogTime().Behind(now)
}

// ConcernsWatches reports whether entries that arrive at now and use the given keys would add a change
// to a watch, or end one.
func (g *Group) ConcernsWatches(keys [][]byte, now int64) bool {
	w := g.watches
	return w != nil && (w.anyExpired(max(now, g.timestamp)) || slices.ContainsFunc(keys, w.has))
}

// BeginRun does the group's part of Accept and Apply for a run of n entries, which begins with first.
// The caller applies them to the table, and then calls EndRun and store.Table.SetTime.
func (g *Group) BeginRun(n int, first []byte) {
	g.timestamp = command.Timestamp(first)
	g.appliedTime = g.timestamp
	for range n {
		if g.sessions.inUse() {
			g.sessions.tick(first, g.term, g.timestamp)
		}
		g.Advance(g.last+1, g.term, nil)
	}
}

// EndRun records the index of a run's last entry that has changed data, or 0. Runs must end in log
// order. EndRun and Changed may be called while later runs begin.
func (g *Group) EndRun(changed uint64) { g.logSummary.Changed = max(g.logSummary.Changed, changed) }
