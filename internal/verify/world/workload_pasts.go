//go:build faketime

package world

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/history"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/undo"
)

// pasts is a workload that checks earlier states of the workload serial: restore points, which it makes at the end
// of the run, and states of the replayed history, which it copies during the faults.
type pasts struct {
	*user
	replay       *replay
	settling     checker.Settling
	began, ended time.Duration // of the work
	transactions int           // that were replayed during the work
	copies       []shown
}

// shown is a state that a standby could have shown.
type shown struct {
	state    checker.State
	at       time.Duration
	complete time.Duration // see history.Merger.Complete
}

const (
	pointsPerRun = 3
	copiesPerRun = 6
)

func newPasts(r *replay) *pasts {
	l := &pasts{user: r.w.newUser(featureUndo, 2), replay: r, began: r.w.rec.Now()}
	r.observers = append(r.observers, l.sample)
	return l
}

func (l *pasts) run(ctx context.Context) {
	for sleepAbout(ctx, l.rng, 300) {
		l.settling.Observe(ctx, l.client, l.w.rec.Now)
	}
	l.ended = l.w.rec.Now()
}

// sample keeps random states of the replayed history (reservoir sampling).
func (l *pasts) sample() error {
	if l.ended != 0 {
		return nil
	}
	l.transactions++
	place := l.rng.IntN(l.transactions)
	if place >= copiesPerRun {
		return nil
	}
	s := shown{checker.State{}, l.w.rec.Now(), time.UnixMilli(l.replay.merger.Complete()).Sub(l.w.began)}
	for _, key := range l.w.workloads.serial.txns.Keys() {
		if e, found := l.replay.find(key); found {
			if err := s.state.Add(e); err != nil {
				return err
			}
		}
	}
	if len(l.copies) < copiesPerRun {
		l.copies = append(l.copies, s)
	} else {
		l.copies[place] = s
	}
	return nil
}

// clockError returns how much a time in the history may differ from the true one.
func (l *pasts) clockError() time.Duration {
	if l.w.skew == (skew{}) {
		return 2 * time.Millisecond
	}
	return l.w.skew.ahead + l.w.skew.behind + time.Second
}

func (l *pasts) check(ctx context.Context) {
	w, txns := l.w, l.w.workloads.serial.txns
	for _, s := range l.copies {
		if err := txns.CheckPrefix(s.state, s.complete-l.clockError(), s.at); err != nil {
			w.fail("the replayed history at %v, which is complete up to %v: %v", s.at, s.complete, err)
		}
		w.happened("undo: states of a standby")
	}
	var past *undo.Past
	opened := w.eventually(ctx, "the list of bases", func() (err error) {
		past, err = undo.Open(ctx, l.client)
		return err
	})
	for i := 0; opened && i < pointsPerRun; i++ {
		target := w.began.Add(l.began + l.upTo(l.ended-l.began))
		if i%2 == 1 && len(past.Bases) > 0 { // the hard case
			target = time.UnixMilli(pick(l.rng, past.Bases).Time)
		}
		l.checkPoint(past, target)
	}
}

func (l *pasts) checkPoint(past *undo.Past, target time.Time) {
	w := l.w
	ctx, cancel := w.liveness()
	defer cancel()
	state, err := checker.Restored(ctx, past, undo.At(target))
	_, gap := errors.AsType[*history.GapError](err)
	if (gap || errors.Is(err, client.ErrCompacted)) && w.mayLoseHistory() {
		w.happened("undo: gaps")
		return
	}
	at := target.Sub(w.began)
	if err == nil {
		err = w.workloads.serial.txns.CheckPrefix(state, l.settling.By(at-l.clockError()), at+l.clockError())
	}
	if err != nil {
		w.fail("the restore to %v: %v", at, err)
	}
	w.happened("undo: restore points")
}
