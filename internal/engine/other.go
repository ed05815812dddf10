package engine

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/functions"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file handles the requests that do not operate on specific keys, such as flushes and
// FUNCTION, and the requests that only wait. Commands that list keys are in listing.go.

// A task is the part of a request that may block. It runs on its own goroutine and writes the
// deferred reply. If it returns an error, anything that it has written is discarded and the client
// receives the error instead.
type task func(later *request.Reply) error

// repeatable returns a task that runs read, which must have no effect besides its reply. If read is
// refused memory, the task waits for the memory and runs it again.
func (e *Engine) repeatable(r *request.Request, read task) task {
	options := r.Options
	return func(later *request.Reply) error {
		return options.WithMemory(later, func() error { return read(later) })
	}
}

// executeOther executes a request that is not an ordinary read, write or script. If the request
// cannot be completed immediately, executeOther starts a task in the background and returns true.
func (c *conn) executeOther(r *request.Request, out *request.Reply) (pending bool) {
	var background task // nil if the reply is already complete
	switch {
	case r.Form == request.NativeQuery:
		background, out.Err = c.executeQuery(r, out)
	case r.Awaits:
		return c.awaits.Start(r, out)
	default:
		background, out.Err = c.executeCommand(r, out)
	}
	if background == nil {
		return false
	}
	later := c.client.Defer()
	slot := c.plan.Slot
	later.Step = taskStep{c}
	c.engine.Background.Go(func() {
		start := time.Now()
		if err := background(later); err != nil {
			later.W.Buf = nil
			later.Err = dataset.ClientError(err, slot)
		}
		later.Runs = request.Runs{Count: 1, Time: time.Since(start)}
		later.W.Charge()
		later.Done()
	})
	return true
}

// taskStep is the request.Step of a task's deferred reply. It decrements the connection's count of
// pending requests.
type taskStep struct{ conn *conn }

func (s taskStep) Resume(*request.Reply, int64) (complete bool) {
	s.conn.pending--
	return true
}

// executeQuery executes a query of the native protocol, VegaDB's binary alternative to RESP. It
// returns a nil task if the reply is already complete.
func (c *conn) executeQuery(r *request.Request, out *request.Reply) (task, error) {
	e := c.engine
	switch r.Query.Code {
	case wire.OpCount:
		if e.Clustered && r.Level != wire.Local {
			return e.listLater(r, nil, c.countAfterBarriers), nil
		}
		return c.afterPrepared(r, out, c.count, c.count)
	case wire.OpMemory:
		return e.scanMemory(r)
	case wire.OpWatch:
		read, err := e.Watch(r.Query, r.Level, r.ReplyLimit, c.client)
		if err != nil {
			return nil, err
		}
		return e.repeatable(r, read), nil
	case wire.OpHistory:
		read, err := e.History(r.Query, c.client)
		if err != nil {
			return nil, err
		}
		return e.repeatable(r, read), nil
	}
	// The only remaining query is FLUSH.
	db := r.Query.Database
	session := idempotencyKeyOf(r)
	return e.inEpoch(func(ctx context.Context, _ *request.Reply) error {
		return e.flush(ctx, db, session)
	}), nil
}

// flush deletes the keys of one database, or of all of them.
func (e *Engine) flush(ctx context.Context, db int, session *command.Session) error {
	err := e.Node.Keyspace().Flush(ctx, db, session)
	if err == nil && db == database.All {
		select {
		case <-e.Host.FlushedAll():
		case <-ctx.Done(): // the flush has taken effect nevertheless
		}
	}
	return err
}

// inEpoch wraps work in a task whose context is canceled if this node discovers that it has been
// using an expired copy of the users and their permissions, which ends an epoch; see
// auth.Users.Epoch. Such work keeps retrying against other nodes, even if this node does not lead
// any Raft group, so it could otherwise outlive the permissions that authorized it.
func (e *Engine) inEpoch(work func(context.Context, *request.Reply) error) task {
	ctx, cancel := e.Users.InEpoch(e.Ctx)
	return func(later *request.Reply) error {
		defer cancel()
		return work(ctx, later)
	}
}

// executeCommand is like executeQuery, for a Redis command. Its tasks may write OK before doing the
// work, because an error discards the reply.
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
			return e.flush(ctx, db, nil)
		}), nil
	}
	return c.executeListing(r, out)
}

// swapDatabases executes SWAPDB.
func (e *Engine) swapDatabases(r *request.Request, out *request.Reply) (task, error) {
	a, b, parseErr := request.ParseSwap(r.Commands[0].Args, e.DatabaseLimit.Count())
	switch {
	case parseErr != nil:
		return nil, parseErr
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

// idempotencyKeyOf returns a copy of the request's idempotency key, or nil if it does not have one.
// The key is a session ID and a sequence number, by which a retry is recognized and not executed
// again.
func idempotencyKeyOf(r *request.Request) *command.Session {
	if r.Retryable {
		return new(r.Session)
	}
	return nil
}

// manageFunctions returns the task that executes a subcommand of FUNCTION.
func (e *Engine) manageFunctions(r *request.Request) task {
	call := functions.Call{
		Name:       r.Commands[0].Spec.Name,
		Args:       request.CloneArgs(r.Commands[0].Args),
		Session:    idempotencyKeyOf(r),
		User:       r.Permissions(),
		ToEachNode: e.Clustered && r.RedisCluster,
	}
	if call.OnlyReads() {
		return e.repeatable(r, func(later *request.Reply) error {
			return e.Functions.Execute(e.Ctx, later.W, later.Lease, call)
		})
	}
	return e.inEpoch(func(ctx context.Context, later *request.Reply) error {
		if err := e.Functions.Execute(ctx, later.W, later.Lease, call); err != nil {
			request.WriteError(later.W, dataset.ClientError(err, request.NoSlot))
			if call.Session != nil {
				// Tell the client that this error was not stored under the idempotency key, so it
				// describes only this attempt.
				later.MarkUnrecorded()
			}
		}
		return nil
	})
}
