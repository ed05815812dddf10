package archive

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// clockedNode is a fake node with one idle partition (see idleNode) that retains archived objects
// for one hour. It uses the production clock, which combines a wall clock and elapsed time, so that
// the test can shift the wall clock alone.
type clockedNode struct {
	*idleNode
	clock *monoclock.Clock
}

func (n clockedNode) Now() int64                             { return n.clock.Now() }
func (n clockedNode) Ago(age time.Duration) int64            { return n.clock.Ago(age) }
func (clockedNode) ArchiveSettings() (string, time.Duration) { return "/archive", time.Hour }

// Retention must measure age by elapsed time. Otherwise, a wall clock that jumps forward would
// delete objects that are still needed. The test sets the wall clock two hours ahead and later
// corrects it.
func TestRetention_IgnoresWallClockJumps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead atomic.Int64
		start := time.Now()
		node := clockedNode{&idleNode{end: 2}, &monoclock.Clock{
			Start:   start,
			Wall:    func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) },
			Elapsed: func() time.Duration { return time.Since(start) },
		}}
		s := store{root: backup.Local(vfs.NewMem(), "/archive")}
		a := New(Options{Node: node, Logger: slog.New(slog.DiscardHandler),
			Open: func(context.Context, string) (backup.Folder, error) { return s.root, nil }})
		if err := a.Claim(t.Context(), "/archive"); err != nil {
			t.Fatal(err)
		}
		// Create two base snapshots (the starting points for a restore) at log indexes 1 and 2, as
		// if an earlier process with ID 2 had uploaded them. Each consists of a JSON descriptor,
		// whose path is saved in paths, and an empty data file. Once the second is an hour old, it
		// can restore the whole retention period, so the first should be deleted.
		var paths []string
		for index := range uint64(2) {
			base := Base{At: node.Now()}
			base.Index = index + 1
			base.Timeline = changelog.FirstTimeline
			base.Holder = 2
			paths = append(paths, basePath(0, base.name()))
			if err := s.putJSON(paths[index], base); err != nil {
				t.Fatal(err)
			}
			if err := s.put(basePath(0, base.name().file), nil); err != nil {
				t.Fatal(err)
			}
		}
		a.Start()
		defer a.Stop()

		time.Sleep(time.Minute)
		// By the wall clock, both snapshots are now past the one-hour retention, but neither may be
		// deleted.
		ahead.Store(int64(2 * time.Hour))
		time.Sleep(40 * time.Minute) // retention runs every 15 minutes
		if _, err := s.get(paths[0]); err != nil {
			t.Fatalf("after a clock jump, reading a 41-minute-old base snapshot returned %v, want "+
				"it to be retained", err)
		}
		// Correct the clock. After 81 minutes of real age, the first snapshot must be gone.
		ahead.Store(0)
		time.Sleep(40 * time.Minute)
		if _, err := s.get(paths[0]); err == nil {
			t.Error("the base snapshot still exists after 81 minutes, want it deleted")
		}
	})
}
