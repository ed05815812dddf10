package lincheck

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Store is the system under test. Do executes one operation and returns its result. Only the
// request fields of op are set, and ctx carries the call's deadline. Do may report a write as
// Failed only if the write is certain never to take effect.
type Store interface {
	Do(ctx context.Context, op Op) Reply
}

// Workload describes a random workload run by concurrent clients. Every field except Seed has a
// default.
//
// The clients use two kinds of keys: registers, which they put, delete and compare-and-put, and
// counters, which they increment. After OpsPerKey operations, a key is retired and replaced by a
// new one, because the memory needed by the search grows quadratically with the length of a key's
// history.
type Workload struct {
	Seed      uint64 // seeds all random choices; tests should print it
	Clients   int    // default 8
	Keys      int    // number of registers, and of counters, in use at once; default 8
	OpsPerKey int    // default 400
	MaxOps    int    // maximum length of the history; default 1 million
	ValueSize int    // values are padded to this many bytes; default is no padding

	// Mix sets the relative frequency of each operation. The zero value selects DefaultMix.
	Mix Mix
	// Levels lists the consistency levels for reads, each of which is chosen with equal
	// probability. By default, all reads are linearizable.
	Levels []Level
	MaxAge time.Duration // staleness limit for bounded reads; default 1s

	Timeout time.Duration // timeout for each call; default 2s
	Pause   time.Duration // mean delay between a client's operations; default 0
	Prefix  string        // key prefix, which lets several workloads share a store

	// Throttle, if set, is called after each operation, and may block to delay the client's next one.
	Throttle func(context.Context)
}

// Mix holds the relative weight of each kind of operation.
type Mix struct{ Get, Put, Delete, CompareAndPut, Increment int }

// DefaultMix includes every kind of operation, with enough reads to detect incorrect writes.
var DefaultMix = Mix{Get: 8, Put: 5, Delete: 1, CompareAndPut: 3, Increment: 4}

func (w Workload) withDefaults() Workload {
	w.Clients = cmp.Or(w.Clients, 8)
	w.Keys = cmp.Or(w.Keys, 8)
	w.OpsPerKey = cmp.Or(w.OpsPerKey, 400)
	w.MaxOps = cmp.Or(w.MaxOps, 1_000_000)
	w.Mix = cmp.Or(w.Mix, DefaultMix)
	w.MaxAge = cmp.Or(w.MaxAge, time.Second)
	w.Timeout = cmp.Or(w.Timeout, 2*time.Second)
	if len(w.Levels) == 0 {
		w.Levels = []Level{Linearizable}
	}
	return w
}

// Run starts the clients and waits until ctx is done or the history reaches MaxOps operations. It
// calls store once per client. Clients may share the same Store.
func (w Workload) Run(ctx context.Context, rec *Recorder, store func(client int) Store) {
	w = w.withDefaults()
	keys := &keyring{w, make([]atomic.Int64, w.Keys)}
	var wg sync.WaitGroup
	for i := range w.Clients {
		c := &worker{w: w, number: i, rec: rec, store: store(i), keys: keys}
		c.rng = rand.New(rand.NewPCG(w.Seed, uint64(i)+1))
		wg.Go(func() { c.run(ctx) })
	}
	wg.Wait()
}

// ReadAll performs a final linearizable read of every key in the history, as a new client, and
// records the results. It retries each read until it succeeds or ctx is done, and returns the
// number of keys that it could not read.
func ReadAll(ctx context.Context, rec *Recorder, store Store) (unread int) {
	h := rec.History()
	client := 0
	for _, op := range h {
		client = max(client, op.Client+1)
	}
	seen := make(map[string]bool)
	for _, op := range h {
		if seen[op.Key] {
			continue
		}
		seen[op.Key] = true
		if !readWithRetry(ctx, rec, store, Op{Client: client, Kind: Get, Key: op.Key}) {
			unread++
		}
	}
	return unread
}

// readWithRetry repeats the read op, recording every attempt, until it succeeds or ctx is done. It
// reports whether the read succeeded.
func readWithRetry(ctx context.Context, rec *Recorder, store Store, op Op) bool {
	for {
		call := rec.Begin(op)
		reply := store.Do(ctx, op)
		call.End(reply)
		if reply.Outcome == OK {
			return true
		}
		if !timeutil.Sleep(ctx, 10*time.Millisecond) {
			return false
		}
	}
}

// A worker runs the operations of one client.
type worker struct {
	w      Workload
	number int
	rec    *Recorder
	store  Store
	keys   *keyring
	rng    *rand.Rand
	writes int
	seen   map[string]uint64 // last known version of each key, for compare-and-put
}

func (c *worker) run(ctx context.Context) {
	c.seen = make(map[string]uint64)
	for ctx.Err() == nil && c.rec.Len() < c.w.MaxOps {
		op := c.next()
		call := c.rec.Begin(op)
		// Let a call that is in flight run until its own deadline, even if ctx is canceled.
		// Canceling the call would only make its outcome unknown.
		callCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.w.Timeout)
		reply := c.store.Do(callCtx, op)
		cancel()
		call.End(reply)
		c.remember(op, reply)
		if c.w.Throttle != nil {
			c.w.Throttle(ctx)
		}
		if c.w.Pause > 0 && !timeutil.Sleep(ctx, time.Duration(c.rng.Int64N(2*int64(c.w.Pause)+1))) {
			return
		}
	}
}

// next chooses a random operation.
func (c *worker) next() Op {
	op := Op{Client: c.number, Kind: c.kind()}
	counter := op.Kind == Increment
	if op.Kind == Get {
		counter = c.rng.IntN(2) == 0 && c.w.Mix.Increment > 0
		op.Level = c.w.Levels[c.rng.IntN(len(c.w.Levels))]
		if op.Level == Bounded {
			op.MaxAge = c.w.MaxAge
		}
	}
	op.Key = c.keys.pick(c.rng, counter)
	switch op.Kind {
	case Put, CompareAndPut:
		c.writes++
		// The client number and write count make each value unique, so that a read identifies its
		// write.
		op.Value = fmt.Sprintf("%d-%d", c.number, c.writes)
		if pad := c.w.ValueSize - len(op.Value); pad > 0 {
			op.Value = fmt.Sprintf("%s-%0*d", op.Value, max(pad-1, 1), 0)
		}
		if op.Kind == CompareAndPut {
			op.Expect = c.seen[op.Key]
		}
	case Increment:
		op.Delta = 1
	}
	return op
}

// kind chooses a kind of operation at random, weighted by the workload's Mix.
func (c *worker) kind() Kind {
	m := c.w.Mix
	n := c.rng.IntN(m.Get + m.Put + m.Delete + m.CompareAndPut + m.Increment)
	for _, choice := range []struct {
		kind   Kind
		weight int
	}{{Get, m.Get}, {Put, m.Put}, {Delete, m.Delete}, {CompareAndPut, m.CompareAndPut}} {
		if n < choice.weight {
			return choice.kind
		}
		n -= choice.weight
	}
	return Increment
}

// remember records the version that this client's next compare-and-put on the key will expect.
func (c *worker) remember(op Op, reply Reply) {
	if reply.Outcome != OK {
		return
	}
	switch {
	case op.Kind == Get && !reply.Found, op.Kind == Delete:
		c.seen[op.Key] = 0
	default:
		c.seen[op.Key] = reply.Version
	}
	// Clearing the map when it grows too large also gets rid of retired keys.
	const maxTracked = 1024
	if len(c.seen) > maxTracked {
		clear(c.seen)
	}
}

// A keyring chooses the key for each operation, and replaces keys with new ones after
// Workload.OpsPerKey operations.
type keyring struct {
	w    Workload
	used []atomic.Int64
}

// pick returns the name of a random counter if counter is true, and of a random register otherwise.
func (k *keyring) pick(rng *rand.Rand, counter bool) string {
	n := rng.IntN(k.w.Keys)
	kind := "register"
	if counter {
		kind = "counter"
	}
	// The name changes after every OpsPerKey uses, which retires the old key. Register n and
	// counter n share the count.
	generation := k.used[n].Add(1) / int64(k.w.OpsPerKey)
	return fmt.Sprintf("%s%s-%d-%d", k.w.Prefix, kind, n, generation)
}
