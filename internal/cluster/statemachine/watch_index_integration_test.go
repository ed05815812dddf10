//go:build integration || long

package statemachine

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/types"
)

func TestWatchLimit_EndsOnlyIdleWatches(t *testing.T) {
	w := &watchReplica{NewGroup(types.Table(), 1, State{}), newTable(t)}
	for n := range MaxWatches {
		w.applyWatch(t, numberedWatch(n), clusterversion.V5)
	}
	active := numberedWatch(0) // expires first
	extra := numberedWatch(MaxWatches)
	if w.g.AdmitsWatch(extra) || !w.g.AdmitsWatch(active) {
		t.Fatal("a full group must reject a new watch, and admit another client of an existing one")
	}
	now := time.Unix(1000, 0)
	run := func(d time.Duration, leads bool) (ended int) {
		for end := now.Add(d); now.Before(end); now = now.Add(100 * time.Millisecond) {
			if leads && !w.isRead(active) {
				t.Fatal("the active watch was ended")
			}
			for _, op := range w.g.IdleWatches(now, leads) {
				w.applyWatch(t, op, clusterversion.V5)
				ended++
			}
		}
		return ended
	}
	if ended := run(time.Minute, false) + run(watchIdleAfter-time.Second, true); ended != 0 {
		t.Errorf("a new leader ended %d watches before their clients could return", ended)
	}
	now = now.Add(time.Minute)
	if ended := run(watchIdleAfter-time.Second, true); ended != 0 {
		t.Errorf("a leader that was paused ended %d watches before their clients could return", ended)
	}
	if ended := run(time.Minute, true); ended != MaxWatches/8 || !w.g.AdmitsWatch(extra) {
		t.Errorf("the leader ended %d watches, want %d and room for another", ended, MaxWatches/8)
	}
}
