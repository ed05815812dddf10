package client

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// collection is the common part of Hash, List, Set, SortedSet, Stream and JSON. Each method
// passes the arguments of a Redis command and a parser of its reply to read or write. These use the
// same sessions, retries and routes as all other calls.
type collection struct {
	c      *Client
	txn    *Txn // records the versions of the keys that are read; nil: not in a transaction
	key    string
	opts   []Option
	probes bool // its commands are the attempts of a blocking command
}

func (c *Client) collection(key string, opts []Option) collection {
	return collection{c: c, key: c.stored(key), opts: opts}
}

// read executes a command that only reads.
func read[T any](ctx context.Context, v collection, as func(*reply) T, args ...string) (T, error) {
	return runCommand(ctx, v, wire.CommandReads, as, args)
}

// write executes a command that may write.
func write[T any](ctx context.Context, v collection, as func(*reply) T, args ...string) (T, error) {
	return runCommand(ctx, v, 0, as, args)
}

// keyCount returns the number of keys of a collection's command. They are its first arguments.
func keyCount(args []string) int {
	switch args[0] {
	case "SUNION", "SINTER", "SDIFF":
		return len(args) - 1
	case "LMOVE", "BLMOVE":
		return 2
	}
	return 1
}

func runCommand[T any](
	ctx context.Context, v collection, opFlags uint8, as func(*reply) T, args []string,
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
	if v.probes {
		cl.req.Flags |= wire.FlagProbe
	}
	if err := cl.applyMatching(v.opts); err != nil {
		return value, err
	}
	cl.setCommand(args)
	v.c.noteKeys(cl, args[1:1+keyCount(args)])
	if err := v.c.do(ctx, cl); err != nil {
		return value, err
	}
	r := reply{rest: cl.dst}
	if value = as(&r); r.err != nil {
		err = v.c.annotate(cl, r.err)
	}
	if v.txn != nil {
		v.txn.recordRead(v.key, cl.version)
	}
	return value, err
}

// setCommand makes a Redis command the body of the request. Its reply is in RESP version 2.
func (cl *call) setCommand(args []string) { cl.setCommandFor(2, args) }

func (cl *call) setCommandFor(respVersion uint8, args []string) {
	cl.name = args[0]
	cl.tag = viewOf(cl.key)
	cl.body = wire.AppendCommand(cl.body[:0], respVersion, args)
	cl.value = cl.body
	cl.dst = cl.scratch[:0]
}

// applyMatching applies a collection's read options to a read, and its write options to a write.
func (cl *call) applyMatching(opts []Option) error {
	matching := writeOptions
	other := readOptions
	if cl.req.OpFlags&wire.CommandReads != 0 {
		matching, other = other, matching
	}
	for i := range opts {
		if opts[i].kind&matching == 0 && opts[i].kind&other != 0 {
			continue
		}
		if err := cl.apply(opts[i:i+1], matching); err != nil {
			return err
		}
	}
	return nil
}

// blockTimeout is how long one request waits at a server. Then the client sends another one, in
// case the server has died without closing the connection.
const blockTimeout = 30 * time.Second

// popOrWait executes a command that removes or reads elements. With the option WithWait it waits
// until there are elements. It then sends the command that waits in Redis, such as BLPOP for LPOP, which
// is not written to the log if it finds nothing. That command never waits in the native protocol. A separate
// request waits for an element, so no element is sent to a client that has stopped waiting.
func popOrWait[T any](
	ctx context.Context,
	v collection,
	opts []Option,
	opFlags uint8,
	as func(*reply) T,
	args, blocking []string,
) (none T, _ error) {
	for _, o := range opts {
		if o.kind != optWait {
			return none, invalidArgument(args[0], v.key, o.misplaced())
		}
	}
	if len(opts) == 0 {
		return runCommand(ctx, v, opFlags, as, args)
	}
	attempt := v
	attempt.probes = true
	awaited := blocking
	if blocking[0] == "BLMOVE" { // only the leader of the source can wait for it
		awaited = []string{"BLPOP", v.key, "0"}
	}
	for {
		// Options.Timeout must not end the command: it may have taken an element just before a long failover.
		limit, cancel := context.WithTimeout(ctx, retry.DefaultAges().Repeat)
		value, err := runCommand(limit, attempt, opFlags, as, blocking)
		cancel()
		if !errors.Is(err, ErrNotFound) {
			return value, err
		}
		limit, cancel = context.WithTimeout(ctx, blockTimeout)
		_, err = runCommand(limit, v, wire.CommandReads|wire.CommandAwait, asInt, awaited)
		cancel()
		if err != nil && (ctx.Err() != nil || !errors.Is(err, ErrTimeout)) {
			return value, err
		}
	}
}

// withList appends a list to a command's arguments. It returns nil for an empty list, and
// runCommand then sends nothing.
func withList(list []string, args ...string) []string {
	if len(list) == 0 {
		return nil
	}
	return append(args, list...)
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

// noResult is for methods that return only an error.
func noResult(_ struct{}, err error) error { return err }
