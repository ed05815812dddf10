package engine

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/functions"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file has the requests that are not about given keys: listings, flushes, libraries of functions, and
// requests that only wait.

// executeOther executes a request of strategyOther.
func (c *Conn) executeOther(r *request.Request, out *request.Reply) (pending bool) {
	var err error
	switch {
	case r.Form == request.NativeQuery:
		pending, err = c.executeQuery(r, out)
	case r.Awaits:
		return c.startAwait(r, out)
	default:
		pending, err = c.executeCommand(r, out)
	}
	if err != nil {
		out.Err = err
	}
	return pending
}

func (c *Conn) executeQuery(r *request.Request, out *request.Reply) (pending bool, err error) {
	switch r.Query.Code {
	case wire.OpWatch:
		return c.readFeed(r, out)
	case wire.OpHistory:
		return c.readChangeLog(r)
	case wire.OpCount:
		return c.afterBatches(r, out, c.count)
	}
	e, db := c.engine, r.Query.Database
	c.inBackground(func(*request.Reply) error { return e.Node.Keyspace().Flush(e.Ctx, db) })
	return true, nil
}

func (c *Conn) executeCommand(r *request.Request, out *request.Reply) (pending bool, err error) {
	e, cmd := c.engine, &r.Commands[0]
	switch spec := cmd.Spec; {
	case spec == e.specs.swap:
		return c.swapDatabases(r, out)
	case spec == e.specs.migrate:
		return c.migrate(r)
	case spec.Kind == command.KindEngine:
		c.manageFunctions(r)
		return true, nil
	case spec.Name == "flushdb", spec.Name == "flushall":
		db, err := request.FlushedDatabase(spec, cmd.Args, r.Database)
		if err != nil {
			return false, err
		}
		c.inBackground(func(later *request.Reply) error {
			later.W.OK()
			return e.Node.Keyspace().Flush(e.Ctx, db)
		})
		return true, nil
	}
	return c.executeListing(r, out)
}

// executeListing executes the commands that list or count keys.
func (c *Conn) executeListing(r *request.Request, out *request.Reply) (pending bool, err error) {
	switch r.Commands[0].Spec.Name {
	case "dbsize", "randomkey", "scan", "clusterscan":
		return c.afterBatches(r, out, c.list)
	}
	// The other commands, such as KEYS, look through whole partitions. That must not block other connections.
	c.listInBackground(r, c.engine.batchesToList(r), c.list)
	return true, nil
}

// list executes a command of executeListing, without waiting for transactions. It may run on any goroutine.
func (c *Conn) list(r *request.Request, out *request.Reply) error {
	e, cmd := c.engine, &r.Commands[0]
	listing := e.NewListing(r.Clustered, r.FromReplicas, true)
	defer func() { out.Position = e.LatestPosition() }()
	switch cmd.Spec.Name {
	case "dbsize":
		n := e.CountKeys(r.Database, listing.Includes)
		if err := listing.Failure(); err != nil {
			return err
		}
		out.W.Int(n)
		return nil
	case "slot-stats":
		return e.SlotStats(out.W, cmd.Args, &r.Caller, listing)
	case "clusterscan":
		listing.Redirects = true
	case "countkeysinslot", "getkeysinslot": // any replica of the slot may answer
		listing = e.NewListing(r.Clustered, true, false)
	}
	lister := e.NewLister(listing, r.Caller, c.client)
	err := lister.Execute(out.W, *cmd)
	return dataset.ClientError(err, lister.Args.Slot)
}

// inBackground completes a deferred reply on a goroutine of its own. After an error, the reply is dropped.
func (c *Conn) inBackground(work func(later *request.Reply) error) {
	later, slot := c.client.Defer(), c.plan.Slot
	later.Step = backgroundStep{c}
	c.engine.Background.Go(func() {
		if err := work(later); err != nil {
			later.W.Buf = nil
			later.Err = dataset.ClientError(err, slot)
		}
		later.Charge(c.client)
		later.Done()
	})
}

// backgroundStep is the request.Step of inBackground.
type backgroundStep struct{ conn *Conn }

func (s backgroundStep) Resume(*request.Reply, int64) (complete bool) {
	s.conn.pending--
	return true
}

// swapDatabases executes SWAPDB.
func (c *Conn) swapDatabases(r *request.Request, out *request.Reply) (pending bool, err error) {
	e := c.engine
	a, b, invalid := request.ParseSwap(r.Commands[0].Args)
	switch {
	case invalid != nil:
		return false, invalid
	case a == b:
		out.W.OK()
		return false, nil
	}
	session := idempotencyKeyOf(r)
	c.inBackground(func(later *request.Reply) error {
		later.W.OK()
		return e.Node.Keyspace().SwapDatabases(e.Ctx, a, b, session)
	})
	return true, nil
}

// idempotencyKeyOf returns nil if the request has none.
func idempotencyKeyOf(r *request.Request) *command.Session {
	if key, ok := r.IdempotencyKey(); ok {
		return new(key)
	}
	return nil
}

// manageFunctions executes a subcommand of FUNCTION.
func (c *Conn) manageFunctions(r *request.Request) {
	e := c.engine
	call := functions.Call{
		Name:       r.Commands[0].Spec.Name,
		Args:       request.CloneArgs(r.Commands[0].Args),
		Session:    idempotencyKeyOf(r),
		User:       r.Rights(),
		ToEachNode: r.Clustered && r.RedisCluster,
	}
	c.inBackground(func(later *request.Reply) error {
		if err := e.Functions.Execute(e.Ctx, later.W, call); err != nil {
			request.WriteError(later.W, dataset.ClientError(err, request.NoSlot))
			if call.Session != nil {
				later.MarkUnrecorded()
			}
		}
		return nil
	})
}

// migrate executes MIGRATE.
func (c *Conn) migrate(r *request.Request) (pending bool, err error) {
	run, err := c.connectJobs().Migrate(r, c.plan.Target)
	if err != nil {
		return false, err
	}
	c.inBackground(func(later *request.Reply) error {
		run(later)
		return nil
	})
	return true, nil
}
