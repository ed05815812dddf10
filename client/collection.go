package client

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// collection is what Hash, List, Set, SortedSet and Stream have in common. A method of theirs is
// the arguments of a Redis command and the form of its reply: read and write do the rest, with the
// sessions, retries and routes of all calls.
type collection struct {
	c    *Client
	txn  *Txn // notes the versions of all that is read; nil: not in a transaction
	key  string
	opts []Option
}

// read executes a command that only reads.
func read[T any](ctx context.Context, v *collection, as func(*reply) T, args ...string) (T, error) {
	return ask(ctx, v, wire.CommandReads, as, args)
}

// write executes a command that may write.
func write[T any](ctx context.Context, v *collection, as func(*reply) T, args ...string) (T, error) {
	return ask(ctx, v, 0, as, args)
}

func ask[T any](
	ctx context.Context, v *collection, opFlags uint8, as func(*reply) T, args []string,
) (value T, err error) {
	if args == nil {
		return value, nil
	}
	if err := v.txn.mayRead(v.key); err != nil {
		return value, err
	}
	cl := v.c.begin(wire.OpCommand, v.key)
	defer v.c.release(cl)
	cl.req.OpFlags = opFlags
	if err := cl.applyFitting(v.opts); err != nil {
		return value, err
	}
	cl.setCommand(args)
	if err := v.c.do(ctx, cl); err != nil {
		return value, err
	}
	r := reply{rest: cl.dst}
	if value = as(&r); r.err != nil {
		err = v.c.located(cl, r.err)
	}
	if v.txn != nil {
		v.txn.saw(v.key, cl.version)
	}
	return value, err
}

// setCommand makes a Redis command the body of the request. Its reply is in RESP version 2.
func (cl *call) setCommand(args []string) {
	cl.name, cl.tag = args[0], viewOf(cl.key)
	cl.body = wire.BeginCommand(cl.body[:0], 2)
	for _, arg := range args {
		cl.body = wire.AppendCommandArg(cl.body, arg)
	}
	wire.FinishCommand(cl.body, 0, len(args))
	cl.value, cl.dst = cl.body, cl.scratch[:0]
}

// applyFitting applies those options of a collection that fit to reads or to writes.
func (cl *call) applyFitting(opts []Option) error {
	fitting, other := writeOptions, readOptions
	if cl.req.OpFlags&wire.CommandReads != 0 {
		fitting, other = other, fitting
	}
	for i := range opts {
		if opts[i].kind&fitting == 0 && opts[i].kind&other != 0 {
			continue
		}
		if err := cl.apply(opts[i:i+1], fitting); err != nil {
			return err
		}
	}
	return nil
}

// awaitTime is how long one request waits at a server. Then the client sends another one, in case
// the server has gone without a trace.
const awaitTime = 30 * time.Second

// take executes a command that removes or reads elements. With the option WithWait it waits until
// there are some: blocking is the command that waits in Redis, such as BLPOP for LPOP. VegaDB does
// not execute it, but answers when it would find something. So an element is never on its way to a
// client that has given up.
func take[T any](
	ctx context.Context,
	v *collection,
	opts []Option,
	opFlags uint8,
	as func(*reply) T,
	args, blocking []string,
) (T, error) {
	wait := false
	for _, o := range opts {
		if wait = o.kind == optWait; !wait {
			var none T
			return none, &Error{
				Op:      args[0],
				Key:     v.key,
				Status:  Status(wire.InvalidArgument),
				Message: "option " + o.kind.String() + " does not apply here",
			}
		}
	}
	for {
		value, err := ask(ctx, v, opFlags, as, args)
		if !wait || !errors.Is(err, ErrNotFound) {
			return value, err
		}
		limit, cancel := context.WithTimeout(ctx, awaitTime)
		_, err = ask(limit, v, wire.CommandReads|wire.CommandAwait, asInt, blocking)
		cancel()
		if err != nil && (ctx.Err() != nil || !errors.Is(err, ErrTimeout)) {
			return value, err
		}
	}
}

// with returns a command's arguments with those of a list behind them. It returns nil for an empty
// list: there is nothing to do, and ask sends nothing.
func with(list []string, args ...string) []string {
	if len(list) == 0 {
		return nil
	}
	return append(args, list...)
}

func text(n int64) string { return strconv.FormatInt(n, 10) }

// noResult is for methods that return only an error.
func noResult(_ struct{}, err error) error { return err }
