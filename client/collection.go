package client

import (
	"context"
	"errors"
	"hash/maphash"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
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
	pops   bool // a write returns the only copy of what it removes; see popGrace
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
	cl.Req.OpFlags = opFlags
	if v.probes {
		cl.Req.Flags |= wire.FlagProbe
	}
	if err := cl.applyMatching(v.opts); err != nil {
		return value, err
	}
	cl.setCommand(args)
	v.c.nodes.RouteByKeys(cl.Call, args[1:1+keyCount(args)])
	cl.LongPoll = opFlags&wire.CommandAwait != 0
	if v.pops && cl.Req.Writes() {
		cl.grace = popGrace
	}
	if err := v.c.do(ctx, cl); err != nil {
		return value, err
	}
	r := reply{rest: cl.Dst}
	if value = parse(&r); r.err != nil {
		err = v.c.annotate(cl, r.err)
	}
	// A command that was rejected before it looked at the key has no version. Recording 0 would
	// make every commit conflict.
	sawKey := err == nil || cl.Version != 0 || errors.Is(err, ErrNotFound)
	if v.txn != nil && sawKey {
		v.txn.recordRead(v.key, cl.Version)
	}
	return value, err
}

// setCommand encodes a Redis command as the request body, and requests the reply in RESP2.
func (cl *call) setCommand(args []string) { cl.setCommandFor(2, args) }

// setCommandFor is like setCommand, but requests the reply in the given RESP version.
func (cl *call) setCommandFor(respVersion uint8, args []string) {
	cl.Name = args[0]
	// The tag is the key by which the call is routed. A nil tag means that there is no key, but the
	// empty key belongs to a partition like any other.
	cl.Tag = []byte{}
	if cl.Key != "" {
		cl.Tag = nodeclient.ViewOf(cl.Key)
	}
	cl.Body = wire.AppendCommand(cl.Body[:0], respVersion, args)
	cl.Value = cl.Body
	cl.Dst = cl.Scratch[:0]
}

// applyMatching applies the options of a collection handle to one of its commands. A handle may
// have both read and write options, so reads skip the write options and writes skip the read
// options.
func (cl *call) applyMatching(opts []Option) error {
	matching := writeOptions
	skipped := readOptions
	if cl.Req.OpFlags&wire.CommandReads != 0 {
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

// popGrace is how long a pop that is in flight continues after its context has ended.
const popGrace = 2 * time.Second

// waitPauses limits how often a waiting call repeats a request that has returned early without a
// result, for example because the server is shutting down.
var waitPauses = backoff.Bounds{First: 10 * time.Millisecond, Last: time.Second}

// A pacer keeps a loop of waiting requests from spinning. The zero value is ready to use.
type pacer struct {
	pause backoff.Pause
	last  time.Time // when the previous iteration began
}

// wait must be called before each iteration that follows one without a result. It sleeps if the
// loop is repeating quickly, with exponential backoff, or until ctx is done.
func (p *pacer) wait(ctx context.Context) {
	if time.Since(p.last) < waitPauses.Last {
		p.pause.Sleep(ctx, waitPauses)
	} else {
		p.pause.Reset()
	}
	p.last = time.Now()
}

// popOrWait executes a command that removes or reads elements. Without options, it simply runs
// args.
//
// With WithWait, it alternates between two requests until it obtains an element:
//
//   - A probe tries to take an element. The probe runs the command in the blocking argument, such
//     as BLPOP instead of LPOP, because that variant is not written to the log when it finds
//     nothing. Despite its name, the command never blocks in the native protocol.
//   - If the probe finds nothing, read-only requests wait on the server until an element is
//     available. The call starts with them if the previous call on the key received no element.
//
// The network may deliver a request long after its caller has left. An idle worker sends only
// reads, so the server cannot remove an element for a worker that has stopped waiting.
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
	v.pops = true
	if len(opts) == 0 {
		return runCommand(ctx, v, opFlags, parse, args)
	}
	v.probes = true
	idle := &v.c.idleKeys
	waits := idle.has(v.key)
	var races pacer
	for foundNothing := false; ; {
		if waits {
			if err := v.awaitElement(ctx, blocking, foundNothing); err != nil {
				return zero, err
			}
		}
		// Options.Timeout must not apply here. The command may have removed an element just before
		// a long failover, and giving up would lose that element.
		attemptCtx, cancel := context.WithTimeout(ctx, retry.DefaultAges().Retry)
		value, err := runCommand(attemptCtx, v, opFlags, parse, blocking)
		cancel()
		foundNothing = errors.Is(err, ErrNotFound)
		idle.set(v.key, err != nil)
		if !foundNothing && !keepsWaiting(ctx, err) {
			return value, err
		}
		if waits { // the server reported an element, but this call did not receive it
			races.wait(ctx)
		}
		waits = true
	}
}

// awaitElement waits until a leader reports that the blocking command in args would find an element
// or fail. foundNothing is true if the command has just been tried.
func (v collection) awaitElement(ctx context.Context, args []string, foundNothing bool) error {
	if args[0] == "BLMOVE" { // only the source's leader can wait for the source list
		args = []string{"BLPOP", v.key, "0"}
	}
	// As a probe, the request also detects errors and keeps a stream's consumer from appearing idle.
	polls := pacer{last: time.Now()}
	for v.probes = !foundNothing; ; v.probes = true {
		waitCtx, cancel := context.WithTimeout(ctx, blockTimeout)
		found, err := runCommand(waitCtx, v, wire.CommandReads|wire.CommandAwait, asAvailable, args)
		cancel()
		if found || (err != nil && !keepsWaiting(ctx, err)) {
			return err
		}
		polls.wait(ctx)
	}
}

// keepsWaiting reports whether a waiting call should continue after one of its requests has failed
// with err. The request must not have been executed, and the cluster must be able to recover by itself.
func keepsWaiting(ctx context.Context, err error) bool {
	mayRecover := isTransient(err) && !errors.Is(err, ErrNoSpace) // a full disk needs an operator
	return ctx.Err() == nil && mayRecover && !errors.Is(err, ErrUnknownOutcome)
}

// asAvailable decodes the reply to a request that waits. It is 1 if an element is available, and 0
// or null otherwise.
func asAvailable(r *reply) bool { return string(r.rest) == ":1\r\n" }

// A keySet is a bounded set of keys, which forgets an arbitrary key when it is full. It is safe for
// concurrent use.
type keySet struct {
	mu     sync.Mutex
	hashes map[uint64]bool // guarded by mu
}

const maxKeySetSize = 1 << 14

var keySetSeed = maphash.MakeSeed()

func (s *keySet) has(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hashes[maphash.String(keySetSeed, key)]
}

// set adds key to the set or removes it.
func (s *keySet) set(key string, isMember bool) {
	hash := maphash.String(keySetSeed, key)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.hashes, hash)
	if !isMember {
		return
	}
	for other := range s.hashes {
		if len(s.hashes) < maxKeySetSize {
			break
		}
		delete(s.hashes, other)
	}
	if s.hashes == nil {
		s.hashes = map[uint64]bool{}
	}
	s.hashes[hash] = true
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
