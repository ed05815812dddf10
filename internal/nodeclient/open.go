package nodeclient

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A Client holds the connections to a server or cluster. It is safe for concurrent use.
type Client struct {
	opts Options

	seeds                 []*Node                // one for each address in Options.Addresses
	preferred             atomic.Int32           // index of the seed that is used while there are no routes
	routes                atomic.Pointer[Routes] // nil if standalone or not yet known
	tokens                atomic.Pointer[tokens] // nil whenever routes is nil
	crossPartitionScripts retry.CrossPartitionScripts
	all                   atomic.Pointer[[]*Node] // all nodes that have not been removed; replaced under mu

	// The lock order is Client.mu, then link.mu, then conn.mu.
	mu          sync.Mutex
	byAddress   map[string]*Node // index of the nodes in all; guarded by mu
	topology    *wire.Topology   // latest topology, which is immutable; guarded by mu
	slots       *ring.Table      // slot table for topology; guarded by mu
	encoded     []byte           // topology in its wire encoding; guarded by mu
	changeCount uint64           // incremented when the result of Topology changes; guarded by mu
	clusterID   string           // cluster ID reported by the first server; guarded by mu
	clusterFrom *Node            // the server that reported clusterID; guarded by mu
	changed     chan struct{}    // closed and replaced when a link or route changes; guarded by mu
	closed      bool             // guarded by mu

	calls            sync.Pool // pool of *call
	lanes            atomic.Uint32
	sweeper          sweeper
	stale            chan struct{} // capacity 1; triggers a topology refresh
	topologyRequests atomic.Uint32 // counter that spreads topology requests across the nodes

	ctx    context.Context // canceled by shutDown
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup // tracks all of the client's goroutines
}

// Open connects to the first of opts.Addresses that responds. It returns an error if opts is
// invalid, if every address has failed once, or if ctx is done first. Afterward, the client
// reconnects automatically until it is closed or its cluster is replaced.
func Open(ctx context.Context, opts Options) (*Client, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	c := &Client{opts: opts, byAddress: map[string]*Node{}, changed: make(chan struct{}), stale: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.calls.New = func() any {
		return &Call{done: make(chan struct{}, 1), lane: c.lanes.Add(1), prefix: opts.KeyPrefix}
	}
	c.sweeper.init(opts.Timeout)
	c.addSeeds()
	c.wg.Go(c.sweep)
	c.wg.Go(c.refreshLoop)
	first, err := c.connectSeeds(ctx)
	if err != nil {
		c.Close()
		return nil, err
	}
	c.preferred.Store(int32(first))
	if !c.firstTopology(ctx, c.seeds[first]) {
		c.preferOtherSeed(ctx, first)
	}
	c.awaitSeeds(ctx)
	return c, nil
}

// nextSeedAfter is how long Open waits for an address to respond before it also tries the next one,
// following the approach of RFC 8305, section 5. A machine that is powered off never replies to a
// connection attempt, and would otherwise use up all of the caller's time.
const nextSeedAfter = time.Second

// connectSeeds starts the seeds (the nodes in Options.Addresses) one after another, and returns the
// index of the first one to connect. Earlier attempts keep running when the next seed is started.
func (c *Client) connectSeeds(ctx context.Context) (int, error) {
	next := time.NewTimer(nextSeedAfter)
	defer next.Stop()
	c.seeds[0].start()
	start := time.Now()
	started := 1
	lastIsSilent := false // the most recently started seed has not responded for nextSeedAfter
	for {
		changed := c.changes()
		failures := make([]error, started)
		waiting := false
		// An authentication error is more useful to the caller than timeouts from the other
		// addresses, so it takes precedence.
		var authErr error
		for i, n := range c.seeds[:started] {
			finished, err := n.firstAttempt(ctx)
			if finished && err == nil {
				return i, nil
			}
			if errors.Is(err, ErrUnauthenticated) {
				n.retire() // further attempts would hit the server's limit on failed logins
				authErr = c.export(err)
			}
			// A node that is starting up does not accept logins. Open waits for it until the
			// timeout, as a call would.
			if e, ok := errors.AsType[*Error](err); ok && wire.Status(e.Status) == wire.Loading {
				timedOut := c.opts.Timeout >= 0 && time.Since(start) > c.opts.Timeout
				finished = ctx.Err() != nil || timedOut
			}
			failures[i] = c.export(err)
			waiting = waiting || !finished
		}
		tryNext := lastIsSilent || failures[started-1] != nil
		if tryNext && started < len(c.seeds) && ctx.Err() == nil {
			c.seeds[started].start()
			started++
			lastIsSilent = false
			next.Reset(nextSeedAfter)
			continue
		}
		if !waiting {
			return 0, cmp.Or(authErr, errors.Join(failures...))
		}
		select {
		case <-changed:
		case <-next.C:
			lastIsSilent = true
		case <-ctx.Done():
		}
	}
}

// preferOtherSeed is called when the seed at index first has not returned a topology. That node is
// either starting up or has been removed from the cluster, and would reject every call.
// preferOtherSeed switches to another seed that does return a topology. If there is none, calls
// wait for the original seed.
func (c *Client) preferOtherSeed(ctx context.Context, first int) {
	for i, n := range c.seeds {
		if i == first {
			continue
		}
		connecting, cancel := context.WithTimeout(ctx, nextSeedAfter)
		err := n.connectFirst(connecting)
		cancel()
		if err == nil && c.firstTopology(ctx, n) {
			c.preferred.Store(int32(i))
			return
		}
	}
}

// Close closes all connections, fails the calls in progress and waits for the client's goroutines
// to exit. It always returns nil.
func (c *Client) Close() error {
	c.shutDown(ErrClosed)
	c.wg.Wait()
	return nil
}

// shutDown closes all connections and makes all current and future calls fail. The cause is
// ErrClosed or wraps ErrClusterReplaced, and only the first call's cause is reported.
func (c *Client) shutDown(cause error) {
	c.mu.Lock()
	c.closed = true // prevents more nodes from being started
	nodes := *c.all.Load()
	c.mu.Unlock()
	c.cancel(cause)
	for _, n := range nodes {
		n.close()
	}
}

// IsClosed reports whether the client has been shut down.
func (c *Client) IsClosed() bool { return c.ctx.Err() != nil }

// isReplaced reports whether the client has been shut down because its cluster was replaced.
func (c *Client) isReplaced() bool { return errors.Is(context.Cause(c.ctx), ErrClusterReplaced) }

// ClosedError returns the error for a call on a client that has been shut down. The reason is also
// its cause, so that the error still matches the reason if it becomes an unknown outcome.
func (c *Client) ClosedError() *Error {
	e := &Error{Status: statusClosed, Cause: context.Cause(c.ctx)}
	if c.isReplaced() {
		e.Status = statusClusterReplaced
	}
	return e
}

// changes returns a channel that is closed the next time the state of a link or a route changes. To
// avoid missing a change, call it before checking the state.
func (c *Client) changes() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// notifyChangeLocked wakes all goroutines that are waiting on a channel returned by changes. c.mu
// must be held.
func (c *Client) notifyChangeLocked() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// Begin returns a call from the pool, initialized with the given operation and key. The caller must
// pass it to Release when finished.
func (c *Client) Begin(op wire.Op, key string) *Call {
	cl := c.calls.Get().(*Call)
	cl.Req.Op = op
	cl.Key = key
	cl.Partition = unrouted
	return cl
}

// maxKeptBody is the capacity, in bytes, of the largest body buffer that a pooled call retains.
const maxKeptBody = 64 << 10

// Release resets cl and returns it to the pool.
func (c *Client) Release(cl *Call) {
	cl.reset()
	if cap(cl.Body) > maxKeptBody {
		cl.Body = nil
	}
	c.calls.Put(cl)
}

// Context returns a context that is canceled, with the reason as its cause, when the client is shut
// down.
func (c *Client) Context() context.Context { return c.ctx }

// Timeout returns Options.Timeout, or its default if it was not set.
func (c *Client) Timeout() time.Duration { return c.opts.Timeout }
