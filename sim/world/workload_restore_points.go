//go:build simulated

package world

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
)

// restorePoints is a simulated workload that tests undo, which reconstructs the data as of an
// earlier time from a snapshot (a base) and the log of later changes. At the end of the run, it
// restores the data to several points in time, and checks each restored state against the recorded
// history of the serial workload, which runs transactions.
type restorePoints struct {
	*user
	applyLag     checker.ApplyLag
	began, ended time.Duration // when the workload started and stopped
}

const pointsPerRun = 3

// run periodically measures how long acknowledged writes take to be applied. A transaction is
// acknowledged before its partitions apply it, so a restore to time t may omit one that was
// acknowledged shortly before t.
func (l *restorePoints) run(ctx context.Context) {
	for sleepAbout(ctx, l.rng, 300) {
		l.applyLag.Observe(ctx, l.client, l.w.rec.Now)
	}
	l.ended = l.w.rec.Now()
}

// clockError returns the maximum difference between a timestamp in the change log and the true
// time. w.skew holds the largest errors seen on any node's clock, and is zero if all clocks were
// accurate.
func (w *World) clockError() time.Duration {
	if w.skew == (skew{}) {
		return 2 * time.Millisecond
	}
	return w.skew.total() + time.Second
}

func (l *restorePoints) check(ctx context.Context) {
	w := l.w
	var past *undo.Past
	opened := w.eventually(ctx, "listing the undo bases", func() (err error) {
		past, err = undo.Open(ctx, l.client)
		return err
	})
	for i := 0; opened && i < pointsPerRun; i++ {
		target := w.began.Add(l.began + l.upTo(l.ended-l.began))
		if i%2 == 1 && len(past.Bases) > 0 { // the exact time of a base is the hardest case
			target = time.UnixMilli(pick(l.rng, past.Bases).Time)
		}
		l.checkPoint(past, target)
	}
}

// checkPoint restores the state at target and checks that it is a prefix of the transaction
// history. The state must contain every write that is known to have been applied by target, and no
// write that was sent after target, allowing for clockError on both sides. It tolerates a gap in
// the change log if the run's faults can explain it.
func (l *restorePoints) checkPoint(past *undo.Past, target time.Time) {
	w := l.w
	ctx, cancel := w.liveness()
	defer cancel()
	state, err := checker.Restored(ctx, past, undo.At(target))
	_, gap := errors.AsType[*changelog.GapError](err)
	if (gap || errors.Is(err, client.ErrCompacted)) && w.mayLoseChangeLog() {
		w.countEvent("undo: gaps")
		return
	}
	at := target.Sub(w.began)
	if err == nil {
		err = w.workloads.serial.txns.CheckPrefix(state, l.applyLag.By(at-w.clockError()), at+w.clockError())
	}
	if err != nil {
		w.fail("restoring to %v: %v", at, err)
	}
	w.countEvent("undo: restore points")
}
