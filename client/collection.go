package client

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// collection holds the state that is common to the Hash, List, Set, SortedSet, Stream and JSON
// handles.
//
// Each method of those types calls read or write with the arguments of a Redis command and a
// function that parses its reply. The command is sent over the native protocol, so it uses the same
// routing, retries and sessions as any other call.
type collection struct {
	c      *Client
	txn    *Txn // transaction that records the versions read, or nil
	key    string
	opts   []Option
	probes bool // send commands as probes; see popOrWait
}

func (c *Client) collection(key string, opts []Option) collection {
	return collection{c: c, key: c.storedKey(key), opts: opts}
}

// read executes a read-only command and decodes its reply with parse.
func read[T any](ctx context.Context, v collection, parse func(*reply) T, args ...string) (T, error) {
	return runCommand(ctx, v, wire.CommandReads, parse, args)
}

// write executes a command that may modify data and decodes its reply with parse.
func write[T any](ctx context.Context, v collection, parse func(*reply) T, args ...string) (T, error) {
	return runCommand(ctx, v, 0, parse, args)
}

// keyCount returns the number of keys in a command issued by a collection. The keys directly follow
// the command name.
func keyCount(args []string) int {
	switch args[0] {
	case "SUNION", "SINTER", "SDIFF":
		return len(args) - 1
	case "LMOVE", "BLMOVE":
		return 2
	}
	return 1
}

// runCommand executes the Redis command in args and decodes its reply with parse. If args is nil,
// it sends nothing and returns the zero value (see withList). Within a transaction, it also records
// the version of the key that was read.
func runCommand[T any](
	ctx context.Context, v collection, opFlags uint8, parse func(*reply) T, args []string,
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
	v.c.routeByKeys(cl, args[1:1+keyCount(args)])
	if err := v.c.do(ctx, cl); err != nil {
		return value, err
	}
	r := reply{rest: cl.dst}
	if value = parse(&r); r.err != nil {
		err = v.c.annotate(cl, r.err)
	}
	if v.txn != nil {
		v.txn.recordRead(v.key, cl.version)
	}
	return value, err
}

// setCommand encodes a Redis command as the request body, and requests the reply in RESP2.
func (cl *call) setCommand(args []string) { cl.setCommandFor(2, args) }

// setCommandFor is like setCommand, but requests the reply in the given RESP version.
func (cl *call) setCommandFor(respVersion uint8, args []string) {
	cl.name = args[0]
	cl.tag = viewOf(cl.key)
	cl.body = wire.AppendCommand(cl.body[:0], respVersion, args)
	cl.value = cl.body
	cl.dst = cl.scratch[:0]
}

// applyMatching applies the options of a collection handle to one of its commands. A handle may
// have both read and write options, so reads skip the write options and writes skip the read
// options.
func (cl *call) applyMatching(opts []Option) error {
	matching := writeOptions
	skipped := readOptions
	if cl.req.OpFlags&wire.CommandReads != 0 {
		matching, skipped = skipped, matching
	}
	for i := range opts {
		if opts[i].kind&matching == 0 && opts[i].kind&skipped != 0 {
			continue
		}
		if err := cl.apply(opts[i:i+1], matching); err != nil {
			return err
		}
	}
	return nil
}

// blockTimeout is how long a single blocking request waits on the server. The client then sends a
// new request, in case the server has died without closing the connection.
const blockTimeout = 30 * time.Second

// popOrWait executes a command that removes or reads elements. Without options, it simply runs
// args.
//
// With WithWait, it alternates between two requests until it obtains an element:
//
//   - A probe tries to take an element. The probe runs the command in the blocking argument, such
//     as BLPOP instead of LPOP, because that variant is not written to the log when it finds
//     nothing. Despite its name, the command never blocks in the native protocol.
//   - If the probe finds nothing, a read-only request waits on the server until an element is
//     available.
//
// Because the request that waits does not modify data, the server never removes an element for a
// client that has stopped waiting.
func popOrWait[T any](
	ctx context.Context,
	v collection,
	opts []Option,
	opFlags uint8,
	parse func(*reply) T,
	args, blocking []string,
) (zero T, _ error) {
	for _, o := range opts {
		if o.kind != optWait {
			return zero, invalidArgument(args[0], v.c.userKey(v.key), o.unsupportedText())
		}
	}
	if len(opts) == 0 {
		return runCommand(ctx, v, opFlags, parse, args)
	}
	attempt := v
	attempt.probes = true
	waitArgs := blocking
	if blocking[0] == "BLMOVE" { // only the source's leader can wait for the source list
		waitArgs = []string{"BLPOP", v.key, "0"}
	}
	for {
		// Options.Timeout must not apply here. The command may have removed an element just before
		// a long failover, and giving up would lose that element.
		attemptCtx, cancel := context.WithTimeout(ctx, retry.DefaultAges().Retry)
		value, err := runCommand(attemptCtx, attempt, opFlags, parse, blocking)
		cancel()
		if !errors.Is(err, ErrNotFound) {
			return value, err
		}
		attemptCtx, cancel = context.WithTimeout(ctx, blockTimeout)
		_, err = runCommand(attemptCtx, v, wire.CommandReads|wire.CommandAwait, asInt, waitArgs)
		cancel()
		if err != nil && (ctx.Err() != nil || !errors.Is(err, ErrTimeout)) {
			return value, err
		}
	}
}

// withList returns args followed by list. If list is empty, it returns nil, which makes runCommand
// skip the command.
func withList(list []string, args ...string) []string {
	if len(list) == 0 {
		return nil
	}
	return append(args, list...)
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

// noResult discards the empty result of a command, for methods that return only an error.
func noResult(_ struct{}, err error) error { return err }
