//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const rewoundKey = "rewound"

// rewind rolls back all machines to earlier copies of their disks, as an operator might do with
// volume snapshots. The logs then reuse the same indexes for different writes. This tests the
// change feed (client.Feed), which streams committed writes and can be resumed from a saved
// position.
//
// For example, the disks are copied, a counter is incremented to 3, the disks are rolled back, and
// the counter is incremented again, to 5. A feed that resumes from before the copy must deliver
// exactly the new values 1 to 5. A feed that resumes after the lost value 3 must fail with
// ErrOtherTimeline, because continuing would silently mix two different histories.
func (w *World) rewind() {
	// Skip runs with corruption faults, because a restart might discover corruption from earlier in
	// the run.
	if !w.cfg.uses(featureRewind) || w.has(kindCorruption) || len(w.result.Broken) > 0 {
		return
	}
	w.phase("rewind")
	u := w.newUser(featureRewind, 0)
	ctx, cancel := w.liveness()
	defer cancel()
	feed, err := u.client.Feed(ctx)
	if err != nil {
		w.fail("cannot start a feed: %v", err)
		return
	}
	before := feed.Position()
	copies := map[*machine]*vfs.Mem{}
	for _, m := range w.present() {
		copies[m] = m.disk.mem.CrashClone(oldRand(u.rng.Int64()))
	}
	lostPosition, err := u.readCounts(ctx, before, u.incrementKey(ctx, 1+u.rng.IntN(4)))
	if err != nil {
		w.fail("reading a feed before the rewind: %v", err)
		return
	}
	// If the run has an archive (a continuous backup), wait until it contains the writes that are
	// about to be lost, so that it has to detect the rollback too.
	archived := w.workloads.archives != nil && w.workloads.archives.awaitUploads()

	w.rewound = true
	w.restartAll(func() {
		for m, disk := range copies {
			m.disk.mem = disk
		}
	})
	ctx, cancel = w.liveness()
	defer cancel()
	if !w.ready() {
		return
	}
	last := u.incrementKey(ctx, 1+u.rng.IntN(8))
	if _, err := u.readCounts(ctx, before, last); err != nil {
		w.fail("resuming a feed from before the disks were copied: %v", err)
	}
	// The count never reaches -1, so this reads until the feed returns an error.
	if _, err := u.readCounts(ctx, lostPosition, -1); !errors.Is(err, client.ErrOtherTimeline) {
		w.fail("resuming a feed that has seen lost writes returned %v, want ErrOtherTimeline", err)
	}
	if archived {
		w.workloads.archives.checkRewind(last)
	}
	w.countEvent("rewinds")
}

// incrementKey increments rewoundKey the given number of times, and returns the final value.
func (u *user) incrementKey(ctx context.Context, times int) (value int64) {
	for range times {
		u.w.eventually(ctx, "a write", func() (err error) {
			value, err = u.client.Increment(ctx, rewoundKey, 1)
			return err
		})
	}
	return value
}

// readCounts reads a feed from position and checks that rewoundKey takes the values 1 through last,
// in order. It returns the position after the last value.
func (u *user) readCounts(ctx context.Context, position string, last int64) (string, error) {
	feed, err := u.client.Feed(ctx, client.After(position))
	if err != nil {
		return "", err
	}
	var seen int64
	for t, err := range feed.Transactions(ctx) {
		if err != nil {
			return "", err
		}
		if c := t.Commands[0]; len(c.Keys) == 1 && c.Keys[0] == rewoundKey {
			seen++
			// The feed reports each increment as a command whose third argument is the new value.
			if value := string(c.Args[2]); value != strconv.FormatInt(seen, 10) {
				return "", fmt.Errorf("got the value %s, want %d", value, seen)
			}
		}
		if seen == last {
			break
		}
	}
	return feed.Position(), nil
}
