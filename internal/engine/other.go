package engine

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/functions"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file has the requests that are not about given keys: flushes, libraries of functions, and requests that only
// wait. Listings are in listing.go.

// task is the part of a request that may block. It runs on a separate goroutine, and writes the deferred reply.
// After an error, the reply is dropped.
type task func(later *request.Reply) error

// executeOther executes a request of strategyOther.
func (c *conn) executeOther(r *request.Request, out *request.Reply) (pending bool) {
	var rest task // is nil if the reply is complete
	switch {
	case r.Form == request.NativeQuery:
		rest, out.Err = c.executeQuery(r, out)
	case r.Awaits:
		return c.awaits.Start(r, out)
	default:
		rest, out.Err = c.executeCommand(r, out)
	}
	if rest == nil {
		return false
	}
	later := c.client.Defer()
	slot := c.plan.Slot
	isScan := r.IsScan()
	later.Step = taskStep{c}
	c.engine.Background.Go(func() {
		began := time.Now()
		if err := rest(later); err != nil {
			later.W.Buf = nil
			later.Err = dataset.ClientError(err, slot)
		}
		later.Runs = request.Runs{Count: 1, Time: time.Since(began)}
		later.ChargeListing(c.client, isScan)
		later.Done()
	})
	return true
}

// taskStep is the request.Step of a task.
type taskStep struct{ conn *conn }

func (s taskStep) Resume(*request.Reply, int64) (complete bool) {
	s.conn.pending--
	return true
}

func (c *conn) executeQuery(r *request.Request, out *request.Reply) (task, error) {
	e := c.engine
	switch r.Query.Code {
	case wire.OpCount:
		if e.Clustered && r.Level != wire.Local {
			return e.listLater(r, nil, c.countBehindBarriers), nil
		}
		return c.afterBatches(r, out, c.count)
	case wire.OpMemory:
		return e.scanMemory(r)
	case wire.OpWatch:
		return e.Watch(r.Query, c.client)
	case wire.OpHistory:
		return e.History(r.Query, c.client)
	}
	db := r.Query.Database
	session := idempotencyKeyOf(r)
	return e.inEpoch(func(ctx context.Context, _ *request.Reply) error {
		return e.Node.Keyspace().Flush(ctx, db, session)
	}), nil
}

// inEpoch returns a task that this node keeps trying at other nodes, although it need not lead any group. It must
// not outlast the users that have allowed it: see auth.Users.Epoch.
func (e *Engine) inEpoch(work func(context.Context, *request.Reply) error) task {
	ctx, cancel := e.Users.InEpoch(e.Ctx)
	return func(later *request.Reply) error {
		defer cancel()
		return work(ctx, later)
	}
}

func (c *conn) executeCommand(r *request.Request, out *request.Reply) (task, error) {
	e := c.engine
	cmd := &r.Commands[0]
	switch spec := cmd.Spec; {
	case spec.Tag == command.TagSwapDB:
		return e.swapDatabases(r, out)
	case spec.Tag == command.TagMigrate:
		return c.connectJobs().Migrate(r, c.plan.Target)
	case spec.IsSearch():
		return c.executeSearch(r), nil
	case spec.Kind == command.KindEngine:
		return e.manageFunctions(r), nil
	case spec.Tag == command.TagFlushDB, spec.Tag == command.TagFlushAll:
		db, err := request.FlushedDatabase(spec, cmd.Args, r.Database)
		if err != nil {
			return nil, err
		}
		return e.inEpoch(func(ctx context.Context, later *request.Reply) error {
			later.W.OK()
			return e.Node.Keyspace().Flush(ctx, db, nil)
		}), nil
	}
	return c.executeListing(r, out)
}

// swapDatabases executes SWAPDB.
func (e *Engine) swapDatabases(r *request.Request, out *request.Reply) (task, error) {
	a, b, invalid := request.ParseSwap(r.Commands[0].Args)
	switch {
	case invalid != nil:
		return nil, invalid
	case a == b:
		out.W.OK()
		return nil, nil
	}
	session := idempotencyKeyOf(r)
	return e.inEpoch(func(ctx context.Context, later *request.Reply) error {
		later.W.OK()
		return e.Node.Keyspace().SwapDatabases(ctx, a, b, session)
	}), nil
}

// idempotencyKeyOf returns nil if the request has none.
func idempotencyKeyOf(r *request.Request) *command.Session {
	if r.Repeatable {
		return new(r.Session)
	}
	return nil
}

// manageFunctions executes a subcommand of FUNCTION.
func (e *Engine) manageFunctions(r *request.Request) task {
	call := functions.Call{
		Name:       r.Commands[0].Spec.Name,
		Args:       request.CloneArgs(r.Commands[0].Args),
		Session:    idempotencyKeyOf(r),
		User:       r.Rights(),
		ToEachNode: e.Clustered && r.RedisCluster,
	}
	return e.inEpoch(func(ctx context.Context, later *request.Reply) error {
		if err := e.Functions.Execute(ctx, later.W, call); err != nil {
			request.WriteError(later.W, dataset.ClientError(err, request.NoSlot))
			if call.Session != nil {
				later.MarkUnrecorded()
			}
		}
		return nil
	})
}
