package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// Options configures a Follower.
type Options struct {
	Source redis.Server
	Target redis.Server   // any VegaDB node's client port, or a router
	Client *client.Client // a client for the same VegaDB cluster
	// Load specifies how the snapshot's records are stored, and with what concurrency.
	Load loader.LoadOptions
	// Replace deletes VegaDB's existing keys before the initial copy. If it is not set, VegaDB must
	// be empty.
	Replace bool
	// Slots lists the slots that Source owns if it is part of a cluster. It is nil for a standalone
	// server.
	Slots []SlotRange
	// Logf is called with progress messages and warnings for the user.
	Logf func(format string, args ...any)
}

// ErrSwitched is returned by Run after a switch-over (see [Switch]).
var ErrSwitched = errors.New("following has stopped because of the switch-over")

// errFullResync closes the replication link because VegaDB needs a new full copy.
var errFullResync = errors.New("VegaDB needs a new full copy")

// A Follower replicates one Redis server, the source, into VegaDB. It connects as a replica, loads
// the source's snapshot, and then replays the replication stream in units, each of which is a
// command or a transaction. If a unit fails or its outcome is unknown, the Follower repairs the
// unit's keys by fetching them from the source (see repairs). It periodically saves its offset in
// VegaDB, so that a new Follower can resume.
//
// Use [New] to create a Follower.
type Follower struct {
	o         Options
	ctx       context.Context
	id        string // source's replication ID; empty forces a full copy
	owned     bool   // VegaDB's data was copied from this source
	resumed   bool   // resuming a previous Follower's state
	database  int    // database selected in the stream at offset
	databases int    // number of databases in VegaDB
	offset    int64  // stream offset after the last handled unit
	// A previous Follower may have executed any command up to the offset uncertainUntil, so the
	// keys of those commands are repaired instead of replaying the commands.
	uncertainUntil int64
	selects        []selectRecord // the last SELECT applied, and all later ones

	target   *target
	expiries expiries
	repairs  repairs
	omitted  omissions
	// staleLibraries is set if VegaDB's function libraries may differ from those of librarySources.
	staleLibraries bool
	librarySources *librarySources
	// flushOnce, if not nil, empties VegaDB before the first copy of any primary of a cluster.
	flushOnce func() error

	fetchAfter time.Time // do not fetch keys before this time
	state      string    // the state last written (see state.go)
	saved      int64     // the offset recorded in state
	lastSave   time.Time
	logged     map[string]bool // messages that have already been logged

	Progress loader.Progress // progress of the snapshot load
	status   status
}

// status holds the values behind Status. They are atomic because other goroutines access them.
type status struct {
	phase                 atomic.Int32
	applied, sourceOffset atomic.Int64
	commands              atomic.Int64
	read                  atomic.Int64
	lag                   atomic.Int64 // replication lag, as a time.Duration
	sourceStopping        atomic.Bool  // the source is waiting for its replicas in order to shut down
}

// New returns a Follower that is idle until Run is called.
func New(o Options) *Follower {
	return &Follower{
		o: o, expiries: newExpiries(), omitted: newOmissions(), logged: map[string]bool{}, selects: []selectRecord{{}},
		librarySources: &librarySources{shards: []Shard{{Server: o.Source}}},
		repairs: repairs{
			source: lazyConn{server: &o.Source},
			stale:  map[databaseKey]int64{}, rejected: map[databaseKey]bool{}, cluster: o.Slots != nil,
		},
	}
}

// Run replicates the source into VegaDB, reconnecting to either server whenever necessary. It
// returns when ctx is canceled, after a switch-over (with ErrSwitched), on a permanent error, or
// when slots move in the source cluster (see [Migration]).
func (f *Follower) Run(ctx context.Context) (err error) {
	f.ctx = ctx
	f.target, err = openTarget(ctx, &f.o.Target, &f.status.applied)
	if err != nil {
		return err
	}
	defer f.repairs.source.close()
	defer func() { f.target.close() }() // reconnectIfLost may replace f.target
	if err := f.readState(); err != nil {
		return err
	}
	for attempt := 0; ; attempt++ {
		began := time.Now()
		err := f.follow()
		switch {
		case errors.Is(err, errMoved):
			return cmp.Or(f.invalidateState(), err)
		case ctx.Err() != nil:
			f.finish()
			return ctx.Err()
		case errors.Is(err, ErrSwitched), errors.As(err, new(fatalError)):
			return err
		case errors.Is(err, errFullResync):
			f.id = ""
		}
		if f.status.phase.Load() == Following || time.Since(began) > time.Minute {
			attempt = 0 // the link was working, so reset the backoff
		}
		wait := backoff.Bounds{First: 250 * time.Millisecond, Last: 10 * time.Second}.After(attempt + 1)
		f.o.Logf("%v; trying again in %v", err, wait)
		timeutil.Sleep(ctx, wait)
	}
}

// A fatalError is an error that retrying will not resolve.
type fatalError struct{ error }

func (e fatalError) Unwrap() error { return e.error }

// sourceError wraps an error from the source in a fatalError if a retry would fail in the same way.
func sourceError(err error) error {
	if redis.IsPermanent(err) {
		return cannotFollow(err)
	}
	return err
}

func cannotFollow(err error) error {
	return fatalError{fmt.Errorf("the old server cannot be followed: %w; see docs/migrate.md for the "+
		"requirements, and for how to load a snapshot instead", err)}
}

// follow runs one replication link until it fails, starting with either a full copy or a partial
// resynchronization.
func (f *Follower) follow() error {
	f.status.phase.Store(Connecting)
	topology, err := f.o.Client.Topology(f.ctx)
	if err != nil {
		return err
	}
	f.databases = topology.Databases
	link, err := f.o.Source.Sync(f.ctx, f.id, f.offset)
	if err != nil {
		return sourceError(err)
	}
	defer link.Close()
	in := newSpool()
	defer in.close()
	go in.fill(link) // exits when the link closes
	stop := make(chan struct{})
	defer close(stop)
	go f.acknowledge(link, stop)
	var rest []byte
	if link.Full {
		if f.id != "" {
			f.o.Logf("the old server no longer has all the writes made since the interruption: copying " +
				"everything again")
		}
		f.id = "" // never resume from an unfinished copy
		f.offset = link.Offset
		if rest, err = f.copySnapshot(link, in); err != nil {
			return err
		}
	} else {
		f.id = link.ID
		if err := f.resume(); err != nil {
			return err
		}
	}
	f.status.phase.Store(Following)
	return f.stream(newStreamParser(in, rest, f.offset, f.database, f.databases))
}

// acknowledge periodically tells the source that the Follower is alive. The source also needs an
// acknowledgment before it starts streaming commands after a snapshot.
//
// A Follower cannot be promoted, so its offset must neither satisfy WAIT nor equal the source's,
// which is how FAILOVER chooses a replica. It therefore always reports the offset 1, which lies
// within the first command. A source that shuts down also waits for equal offsets, with its writes
// paused, so acknowledge closes the link in that case.
func (f *Follower) acknowledge(link *redis.Link, stop chan struct{}) {
	for range timeutil.Ticks(stop, 100*time.Millisecond) {
		if f.status.sourceStopping.Swap(false) {
			_ = link.Close() // the reader reports the error
			return
		}
		if link.Acknowledge(1) != nil {
			return // the reader reports the error
		}
	}
}

// fetchBudget is how long maintain may spend fetching keys before it returns to replaying commands.
const fetchBudget = 50 * time.Millisecond

// idleWait is how long stream waits for a command before it checks for other work.
const idleWait = 10 * time.Millisecond

// stream applies the source's commands until the link fails. It calls maintain whenever the stream
// is idle, and at regular intervals when it is busy.
func (f *Follower) stream(c *streamParser) error {
	for n := 0; ; n++ {
		u, ok, err := c.next(0)
		if !ok && err == nil {
			f.target.flush()
			if err = f.maintain(); err == nil {
				u, ok, err = c.next(idleWait)
			}
		} else if n%256 == 0 {
			err = errors.Join(err, f.maintain())
		}
		if err != nil {
			f.target.flush()
			return err
		}
		if !ok {
			continue
		}
		if err := f.apply(&u); err != nil {
			return err
		}
		// Record the change, because the saved state needs the database as of the applied offset,
		// which lags behind f.offset.
		if u.dbAfter != f.database {
			f.selects = append(f.selects, selectRecord{u.end, u.dbAfter})
		}
		f.offset = u.end
		f.database = u.dbAfter
		f.status.commands.Add(int64(len(u.requests)))
		f.restoreDue()
	}
}

// maintain handles failed requests, fetches stale keys, and saves the state.
func (f *Follower) maintain() error {
	if err := f.ctx.Err(); err != nil {
		return err
	}
	if err := f.reconnectIfLost(); err != nil {
		return err
	}
	if err := f.handleFailures(); err != nil {
		return err
	}
	for began := time.Now(); len(f.repairs.toFetch) > 0 && began.After(f.fetchAfter) &&
		time.Since(began) < fetchBudget; {
		err := f.repairs.fetch(f.ctx)
		if errors.Is(err, errMoved) || redis.IsPermanent(err) {
			return sourceError(err)
		}
		if err != nil {
			f.o.Logf("reading keys from the old server: %v", err)
			f.fetchAfter = time.Now().Add(time.Second)
		}
	}
	f.restoreDue()
	f.repairLibraries()
	return f.saveState()
}

// reconnectIfLost reconnects to VegaDB if the connection has been lost. Commands that never
// received a reply count as failed, so their keys will be repaired.
func (f *Follower) reconnectIfLost() error {
	old := f.target
	if !old.broken() {
		return nil
	}
	old.close()
	f.o.Logf("the connection to VegaDB was lost: %v", old.err)
	var pause backoff.Pause
	for {
		t, err := openTarget(f.ctx, &f.o.Target, &f.status.applied)
		if err == nil {
			t.failed = old.takeFailed()
			f.target = t
			return nil
		}
		if !pause.Sleep(f.ctx, backoff.Bounds{First: 50 * time.Millisecond, Last: 2 * time.Second}) {
			return f.ctx.Err()
		}
	}
}
