package follow

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// A Migration copies a Redis deployment, the source, into VegaDB and keeps it up to date until the
// switch-over, when clients move to VegaDB (see Switch). It runs one Follower, which acts as a
// Redis replica and replays the writes in VegaDB, for each shard. A shard is a standalone source or
// one primary of a source cluster.
//
// When a slot moves, the old owner replicates deletions and the new owner replicates writes, and
// the two streams cannot be ordered relative to each other. A late deletion could erase a key that
// the new owner has already written. The Migration therefore stops all Followers with errMoved,
// waits for the cluster to settle, and starts new ones. Any Follower whose slots have changed
// copies its data again. A failover is handled in the same way.
type Migration struct {
	Options // Slots is ignored

	followers atomic.Pointer[[]*Follower]
	flushOnce func() error // see prepareTarget
}

const (
	// slotsEvery is how often the cluster's slot assignment is polled. Polling is needed because no
	// Follower is watching a node that receives its first slot.
	slotsEvery = time.Second
	// settleTime is how long the slots must stay unchanged before new Followers start.
	settleTime = 300 * time.Millisecond
)

// Followers returns the current Followers. It may be called from any goroutine.
func (m *Migration) Followers() []*Follower {
	if all := m.followers.Load(); all != nil {
		return *all
	}
	return nil
}

// Run follows the shards of Source until ctx is canceled or a permanent error occurs. It returns
// nil after a switch-over.
func (m *Migration) Run(ctx context.Context, shards []Shard) (err error) {
	if err := m.checkOwnLibraries(ctx, shards); err != nil {
		return err
	}
	// A standalone source has no slots that could move.
	if shards[0].Slots == nil {
		return m.follow(ctx, shards)
	}
	if err := m.prepareTarget(ctx, shards); err != nil {
		return err
	}
	for {
		if shards, err = m.awaitStable(ctx, shards); err != nil {
			return err
		}
		if err := m.follow(ctx, shards); !errors.Is(err, errMoved) {
			return err
		}
		m.Logf("%v: the affected primaries will be copied again", errMoved)
		if _, err := Started(ctx, shards, m.Target); errors.As(err, new(fatalError)) {
			return nil // a switch-over has already happened
		}
	}
}

// prepareTarget makes sure that the Followers of a cluster can safely delete the keys in their
// slots. Unless the migration has already started, VegaDB must be empty, or is flushed if Replace
// is set. The flush waits until a primary has started to send its snapshot, because a source that
// cannot be followed may be VegaDB itself.
func (m *Migration) prepareTarget(ctx context.Context, shards []Shard) error {
	if started, err := Started(ctx, shards, m.Target); started || err != nil {
		return err
	}
	if m.Replace {
		m.flushOnce = sync.OnceValue(func() error { return m.Client.FlushAll(ctx) })
		return nil
	}
	n, err := m.Client.Count(ctx, client.WithAllDatabases())
	if err == nil && n > 0 {
		return errHasKeys(n)
	}
	return err
}

// follow runs one Follower per shard until any of them fails or a switch-over has stopped them all.
func (m *Migration) follow(ctx context.Context, shards []Shard) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var work, watches sync.WaitGroup
	defer watches.Wait()
	defer cancel(nil)
	var all []*Follower
	sources := &librarySources{shards: shards}
	for _, shard := range shards {
		o := m.Options
		o.Source = shard.Server
		o.Slots = shard.Slots
		o.Logf = func(format string, args ...any) {
			m.Logf("%s: "+format, append([]any{shard.Server.Address}, args...)...)
		}
		f := New(o)
		f.librarySources = sources
		f.flushOnce = m.flushOnce
		all = append(all, f)
		watches.Go(func() { f.Watch(ctx) })
		work.Go(func() {
			if err := f.Run(ctx); !errors.Is(err, ErrSwitched) {
				cancel(err)
			}
		})
	}
	m.followers.Store(&all)
	if shards[0].Slots != nil {
		watches.Go(func() {
			for timeutil.Sleep(ctx, slotsEvery) {
				if current, err := m.shards(ctx, shards); err == nil && !sameShards(current, shards) {
					cancel(errMoved)
				}
			}
		})
	}
	work.Wait()
	return context.Cause(ctx)
}

// shards queries the current shards from Source, falling back to the known primaries if that fails.
func (m *Migration) shards(ctx context.Context, known []Shard) ([]Shard, error) {
	shards, err := Shards(ctx, m.Source)
	for i := 0; err != nil && i < len(known); i++ {
		shards, err = Shards(ctx, known[i].Server)
	}
	return shards, err
}

// awaitStable waits until no slot has moved for settleTime, and returns the shards.
func (m *Migration) awaitStable(ctx context.Context, known []Shard) ([]Shard, error) {
	m.followers.Store(nil)
	var previous []Shard
	var loggedAt time.Time
	for {
		current, err := m.shards(ctx, known)
		if err == nil {
			err = checkSlotsStable(ctx, current)
		}
		switch {
		case err == nil && sameShards(current, previous):
			return current, nil
		case err == nil:
			previous = current
		case redis.IsPermanent(err):
			return nil, cannotFollow(err)
		case time.Since(loggedAt) > 10*time.Second && ctx.Err() == nil:
			m.Logf("waiting for the old cluster: %v", err)
			loggedAt = time.Now()
			fallthrough
		default:
			previous = nil
		}
		if !timeutil.Sleep(ctx, settleTime) {
			return nil, ctx.Err()
		}
	}
}
