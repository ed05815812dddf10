package background

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
)

// This file tests point-in-time restore against a finished workload. A Traffic holds the history of
// the transactions that ran between w.Began and w.Ended. An undo.Past gives access to the cluster's
// earlier states, and checker.Restored rebuilds the state at a chosen point. That state is correct
// if it results from a prefix of the history that ends close enough to the chosen time.

// CheckUndo checks that an accidental FLUSHALL can be undone. It flushes the cluster and rebuilds
// the state just before the flush, which must contain every write that the workload had
// acknowledged. It then calls CheckPoints to check the given number of earlier points in time.
func (w *Traffic) CheckUndo(db *client.Client, points int) {
	t := w.t
	ctx := w.t.Context()
	t.Helper()
	suite.EventuallySucceeds(t, func() error { return db.FlushAll(ctx) }) // an election may be in progress
	past, err := undo.Open(ctx, db)
	if err != nil {
		t.Fatal(err)
	}
	events, err := past.Events(ctx)
	if len(events) == 0 || events[0].Command != "FLUSHALL" || events[0].User != "default" {
		t.Fatalf("traffic: Events() = %+v, %v, want a FLUSHALL by the default user first", events, err)
	}
	state, err := checker.Restored(ctx, past, events[0].Before())
	if err == nil {
		err = w.Check(state, w.Ended, time.Now())
	}
	if err != nil {
		t.Errorf("traffic: check the state before the flush: %v", err)
	}
	w.CheckPoints(past, points)
}

// CheckPoints restores the given number of random points in time during the workload and checks
// each one with CheckAt. It then checks 25% more points, each within a millisecond of a base
// snapshot (a snapshot from which a restore starts), since those are the hardest to restore
// correctly.
func (w *Traffic) CheckPoints(past *undo.Past, points int) {
	w.t.Helper()
	rng := rand.New(rand.NewPCG(w.seed, uint64(points)))
	var margins []time.Duration
	var states []checker.State
	for i := range points + points/4 {
		at := w.Began.Add(time.Duration(rng.Int64N(int64(w.Ended.Sub(w.Began)))))
		if i >= points && len(past.Bases) > 0 {
			// Take a base snapshot's time and shift it by -1, 0 or +1 ms.
			near := past.Bases[rng.IntN(len(past.Bases))].Time + rng.Int64N(3) - 1
			// The archive may have started just before the workload.
			at = time.UnixMilli(max(near, w.Began.UnixMilli()))
		}
		state, err := checker.Restored(w.t.Context(), past, undo.At(at))
		if err == nil {
			err = w.CheckAt(state, at)
		}
		if err != nil {
			w.t.Fatalf("traffic: check the state restored at %v: %v", at.Sub(w.Began), err)
		}
		// Collect statistics for the log message below. A write is applied slightly after it is
		// acknowledged, so the check requires only the writes acknowledged before AppliedBy(at).
		// The margin is the length of the remaining window, in which writes may be missing.
		margins = append(margins, max(at.Sub(w.AppliedBy(at)), 0).Round(time.Millisecond))
		if !slices.ContainsFunc(states, func(s checker.State) bool { return maps.EqualFunc(s, state, slices.Equal) }) {
			states = append(states, state)
		}
	}
	slices.Sort(margins)
	w.t.Logf("traffic: checked %d restore points with %d distinct states, using %d base snapshots; writes "+
		"were allowed to be missing from the last %v (median) to %v (maximum)",
		len(margins), len(states), len(past.Bases), margins[len(margins)/2], margins[len(margins)-1])
}
