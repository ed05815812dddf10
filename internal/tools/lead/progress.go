package lead

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file tells the user how far a replica is behind, and whether it has all the data at the end.

// lagInterval is how often the lag is checked. A replica acknowledges its offset once a second.
const lagInterval = 3 * time.Second

// reportLag logs the replica's backlog whenever it still lacks something that was waiting at the
// previous check. It runs until ctx is done, on its own goroutine, because feed blocks on a slow link.
func (r *replica) reportLag(ctx context.Context, queue *changeQueue) {
	var dueOffset, dueChanges int64
	wasBehind := false
	for range timeutil.Ticks(ctx.Done(), lagInterval) {
		acknowledged := r.acks.reached()
		sent := queue.sent.Load()
		isBehind := acknowledged < dueOffset || sent < dueChanges
		dueOffset = r.offset.Load()
		dueChanges = queue.added.Load()
		switch {
		case acknowledged < 0:
			r.o.Logf("replica %s is behind by the snapshot and %d changed keys", r.conn.RemoteAddr(), dueChanges)
		case isBehind:
			r.o.Logf("replica %s is behind by %d unacknowledged bytes and %d changed keys that are not sent yet",
				r.conn.RemoteAddr(), dueOffset-acknowledged, dueChanges-sent)
		case wasBehind:
			r.o.Logf("replica %s has caught up", r.conn.RemoteAddr())
		}
		wasBehind = isBehind
	}
}

// drain sends the queued changes and the libraries, and waits until the replica has executed them.
func (r *replica) drain(ctx context.Context, queue *changeQueue) error {
	if err := r.sendQueued(ctx, queue); err != nil {
		return err
	}
	r.followMetadata(ctx)
	return r.awaitReplica(ctx)
}

const (
	// quietPeriod is how long VegaDB must go without a write before a replica counts as complete.
	quietPeriod = time.Second
	// finishRounds is how often finish catches up before it concludes that the writes do not stop.
	finishRounds = 4
)

// finish returns nil once the replica has acknowledged everything, and VegaDB has no newer write.
// No other goroutine may be using the watcher.
func (r *replica) finish(ctx context.Context, watcher *client.Watcher, queue *changeQueue) error {
	for range finishRounds {
		writes := queue.writes.Load()
		if err := r.drain(ctx, queue); err != nil {
			return err
		}
		timeutil.Sleep(ctx, quietPeriod)
		if err := queue.collect(watcher.CatchUp(ctx)); err != nil {
			return err
		}
		switch {
		case ctx.Err() != nil: // the watch may have failed before it was stopped
			return context.Cause(ctx)
		case queue.writes.Load() > writes:
			continue
		case len(r.missing) > 0:
			return fmt.Errorf("it cannot hold %d of the keys", len(r.missing))
		case len(r.leftOut) > 0:
			return fmt.Errorf("it has every key, but lacks %s", strings.Join(r.leftOut, ", "))
		}
		return nil
	}
	return errors.New("applications are still writing to VegaDB")
}

// outcomes holds the errors with which connections have ended, by the name of the replica.
type outcomes struct {
	mu    sync.Mutex
	early map[string]error // guarded by mu; the last connection that ended before Options.Stop
	final map[string]error // guarded by mu; nil if the replica has all the data
}

func (o *outcomes) add(name string, isFinal bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if isFinal {
		o.final[name] = errors.Join(o.final[name], err)
	} else {
		o.early[name] = err
	}
}

// err returns an error that names each replica that is not known to have all the data.
func (o *outcomes) err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := maps.Clone(o.early)
	maps.Copy(all, o.final) // a replica that has reconnected has made up for its earlier errors
	if len(all) == 0 {
		return errors.New("no replica has connected")
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if all[name] != nil {
			errs = append(errs, fmt.Errorf("replica %s may be incomplete: %w", name, all[name]))
		}
	}
	return errors.Join(errs...)
}
