package history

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

// Store executes one operation and returns the result. It receives an Op with the request fields set; ctx
// has the deadline of the call. It may return the outcome failed for a write only if the write will
// certainly never take effect.
type Store interface {
	Do(ctx context.Context, op Op) Reply
}

// Workload defines the operations of concurrent clients. All fields except Seed have defaults.
//
// There are Keys registers, which clients put, delete and compare, and as many counters, which clients
// increment. After OpsPerKey operations a key is replaced by a new one, because the memory of the search
// grows with the square of the length of a key's history.
type Workload struct {
	Seed      uint64 // seed of all random choices; tests should print it
	Clients   int    // default 8
	Keys      int    // registers in use at the same time, and counters; default 8
	OpsPerKey int    // default 400
	MaxOps    int    // maximum length of the whole history; default 1 million
	ValueSize int    // values are padded to this many bytes; default 0, no padding

	// Weights of the operations; all zero: DefaultMix.
	Mix Mix
	// Levels are the consistency levels of the reads, with equal shares. Default: only linearizable.
	Levels []Level
	MaxAge time.Duration // of bounded reads; default 1 s

	Timeout time.Duration // of each call; default 2 s
	Pause   time.Duration // mean time between a client's operations; default 0: none
	Prefix  string        // of the keys, so that several workloads can share a store
}

// Mix are the weights of the operations.
type Mix struct{ Get, Put, Delete, CompareAndPut, Increment int }

// DefaultMix contains every operation, with enough reads to detect wrong writes.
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

// Run starts the clients and waits until ctx ends or the history is full. It calls store once for each
// client; clients may share a Store.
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

// ReadAll reads every key of the history once with a linearizable read by a new client, and records the
// results. It repeats each read until it succeeds or ctx ends, and returns the number of keys that it could
// not read.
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
		if !readUntil(ctx, rec, store, Op{Client: client, Kind: Get, Key: op.Key}) {
			unread++
		}
	}
	return unread
}

func readUntil(ctx context.Context, rec *Recorder, store Store, op Op) bool {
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

// worker is one running client.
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
		// A running call may continue until its own deadline: cancelling it would only make its outcome
		// unknown.
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.w.Timeout)
		reply := c.store.Do(bounded, op)
		cancel()
		call.End(reply)
		c.remember(op, reply)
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

func (c *worker) kind() Kind {
	m := c.w.Mix
	n := c.rng.IntN(m.Get + m.Put + m.Delete + m.CompareAndPut + m.Increment)
	for _, weighed := range []struct {
		kind   Kind
		weight int
	}{{Get, m.Get}, {Put, m.Put}, {Delete, m.Delete}, {CompareAndPut, m.CompareAndPut}} {
		if n < weighed.weight {
			return weighed.kind
		}
		n -= weighed.weight
	}
	return Increment
}

// remember stores the version that the next compare-and-put of the key will expect.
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
	const most = 1024 // this also removes keys that are no longer used
	if len(c.seen) > most {
		clear(c.seen)
	}
}

// keyring chooses keys, and replaces a key after enough operations.
type keyring struct {
	w    Workload
	used []atomic.Int64
}

// pick chooses a random register or counter.
func (k *keyring) pick(rng *rand.Rand, counter bool) string {
	n := rng.IntN(k.w.Keys)
	kind := "register"
	if counter {
		kind = "counter"
	}
	generation := k.used[n].Add(1) / int64(k.w.OpsPerKey)
	return fmt.Sprintf("%s%s-%d-%d", k.w.Prefix, kind, n, generation)
}
