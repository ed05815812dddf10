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

// Options configure a Follower.
type Options struct {
	Source redis.Server
	Target redis.Server   // VegaDB: the client port of any node, or a router
	Client *client.Client // the same VegaDB
	// Load is for the snapshot: how to store records, and how many concurrently.
	Load loader.LoadOptions
	// Replace deletes what VegaDB has at the beginning. Without it, the first copy needs an empty VegaDB.
	Replace bool
	// Slots are those of Source if it belongs to a cluster; nil: it has all keys.
	Slots []SlotRange
	// Tell receives messages for people.
	Tell func(format string, args ...any)
}

// ErrSwitched is returned by Run after a switch-over: see Switch.
var ErrSwitched = errors.New("the switch-over has ended following")

// errFullResync ends a link because VegaDB needs a new copy of everything.
var errFullResync = errors.New("VegaDB needs a new copy of everything")

// Follower keeps a VegaDB equal to another server. Create it with New.
type Follower struct {
	o        Options
	ctx      context.Context
	id       string     // the old server's replication id; "": everything must be copied
	owned    bool       // VegaDB's content comes from this server
	resumed  bool       // the state comes from an earlier Follower: see gap
	database int        // of the old server's stream at offset
	offset   int64      // after the last unit that was handled
	gap      int64      // up to here an earlier Follower may have written anything
	selects  []selected // the last one that VegaDB has executed, and later ones

	target   *target
	expiries expiries
	repairs  repairs
	omitted  omissions
	pause    time.Time // no fetches before this time
	state    string    // the last one that was written: see state.go
	saved    int64     // offset in it
	lastSave time.Time
	told     map[string]bool // messages that are not repeated

	Progress loader.Progress // of the snapshot
	status   status
}

// status is what Status returns, for other goroutines.
type status struct {
	phase          atomic.Int32
	applied, known atomic.Int64
	commands       atomic.Int64
	read           atomic.Int64
	behind         atomic.Int64 // ms
}

// New returns a Follower that does nothing yet.
func New(o Options) *Follower {
	return &Follower{
		o: o, expiries: newExpiries(), omitted: newOmissions(), told: map[string]bool{}, selects: []selected{{}},
		repairs: repairs{
			source: lazyConn{server: &o.Source},
			wrong:  map[databaseKey]int64{}, refused: map[databaseKey]bool{}, cluster: o.Slots != nil,
		},
	}
}

// Run follows until the context ends, after a switch-over (ErrSwitched), or until an error that
// does not go away by itself. It connects again to both servers whenever that is necessary. It also
// ends when slots move: see Migration.
func (f *Follower) Run(ctx context.Context) (err error) {
	f.ctx = ctx
	f.target, err = openTarget(ctx, &f.o.Target, &f.status.applied)
	if err != nil {
		return err
	}
	defer f.repairs.source.close()
	defer func() { f.target.close() }() // reopenIfEnded replaces it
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
			attempt = 0 // it has worked
		}
		wait := backoff.Bounds{First: 250 * time.Millisecond, Last: 10 * time.Second}.After(attempt + 1)
		f.o.Tell("%v; trying again in %v", err, wait)
		timeutil.Sleep(ctx, wait)
	}
}

// fatalError does not go away by itself.
type fatalError struct{ error }

func (e fatalError) Unwrap() error { return e.error }

// sourceError returns an error of the old server, as a fatalError if the server will repeat it.
func sourceError(err error) error {
	if redis.IsPermanent(err) {
		return cannotFollow(err)
	}
	return err
}

func cannotFollow(err error) error {
	return fatalError{fmt.Errorf("the old server cannot be followed: %w; "+
		"docs/migrate.md says what follow needs, and how to load a snapshot instead", err)}
}

// follow uses one connection to the old server.
func (f *Follower) follow() error {
	f.status.phase.Store(Connecting)
	link, err := f.o.Source.Sync(f.ctx, f.id, f.offset)
	if err != nil {
		return sourceError(err)
	}
	defer link.Close()
	in := newSpool()
	defer in.close()
	go in.fill(link) // ends with the link
	stop := make(chan struct{})
	defer close(stop)
	var rest []byte
	if link.Full {
		if f.id != "" {
			f.o.Tell("the old server no longer has all writes since the interruption: copying everything again")
		}
		f.id = "" // an interrupted copy must not be continued at this offset
		f.offset = link.Offset
		f.database = 0
		f.selects = []selected{{}}
		f.target.applied.Store(link.Offset)
		go f.acknowledge(link, stop)
		if rest, err = f.copySnapshot(link, in); err != nil {
			return err
		}
	} else {
		f.id = link.ID
		go f.acknowledge(link, stop)
		if err := f.resume(); err != nil {
			return err
		}
	}
	f.status.phase.Store(Following)
	return f.stream(newCommands(in, rest, f.offset, f.database))
}

// acknowledge keeps reporting to the old server which writes VegaDB has, so that its WAIT command
// means VegaDB. The server sends nothing after a snapshot until it gets such a message.
func (f *Follower) acknowledge(link *redis.Link, stop chan struct{}) {
	for range timeutil.Ticks(stop, 100*time.Millisecond) {
		if link.Acknowledge(f.status.applied.Load()) != nil {
			return // the reading side reports the error
		}
	}
}

// fetchBudget is how long maintain may fetch keys before commands are handled again.
const fetchBudget = 50 * time.Millisecond

// idleWait is the longest wait for a command before other work is looked at.
const idleWait = 10 * time.Millisecond

// stream applies the old server's commands until the link ends.
func (f *Follower) stream(c *commands) error {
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
		if u.after != f.database {
			f.selects = append(f.selects, selected{u.end, u.after})
		}
		f.offset = u.end
		f.database = u.after
		f.status.commands.Add(int64(len(u.requests)))
		f.restoreDue()
	}
}

// maintain handles failed requests, fetches wrong keys, and saves the state.
func (f *Follower) maintain() error {
	if err := f.ctx.Err(); err != nil {
		return err
	}
	if err := f.reopenIfEnded(); err != nil {
		return err
	}
	if err := f.handleFailures(); err != nil {
		return err
	}
	for began := time.Now(); len(f.repairs.wanted) > 0 && began.After(f.pause) && time.Since(began) < fetchBudget; {
		err := f.repairs.fetch(f.ctx)
		if errors.Is(err, errMoved) || redis.IsPermanent(err) {
			return sourceError(err)
		}
		if err != nil {
			f.o.Tell("reading keys of the old server: %v", err)
			f.pause = time.Now().Add(time.Second)
		}
	}
	f.restoreDue()
	return f.saveState()
}

// reopenIfEnded connects to VegaDB again if the connection has ended. All commands without a reply have
// failed by then, so their keys are fetched.
func (f *Follower) reopenIfEnded() error {
	old := f.target
	if !old.ended() {
		return nil
	}
	old.close()
	f.o.Tell("the connection to VegaDB has ended: %v", old.err)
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
