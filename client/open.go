package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/rawclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A Client is a handle to a VegaDB server or cluster. It manages its own connections, routes each
// request to the appropriate node, and reconnects and retries as needed.
//
// Create a Client with [Open]. It is safe for concurrent use by multiple goroutines, and is meant
// to be long-lived and shared by the whole program.
type Client struct {
	rawHandle
	opts   Options
	prefix string          // key prefix for Options.Database
	idle   chan *redisConn // idle Redis protocol connections for Do to reuse

	afterHello rawclient.Handshake // optional extra handshake step

	seeds                 []*node                // one for each address in Options.Addresses
	preferred             atomic.Int32           // index of the seed that is used while there are no routes
	routes                atomic.Pointer[routes] // nil if standalone or not yet known
	tokens                atomic.Pointer[tokens] // nil whenever routes is nil
	crossPartitionScripts retry.CrossPartitionScripts
	idleKeys              keySet                  // keys whose last blocking call received no element
	all                   atomic.Pointer[[]*node] // all nodes that have not been removed; replaced under mu

	// The lock order is Client.mu, then link.mu, then conn.mu.
	mu          sync.Mutex
	byAddress   map[string]*node // index of the nodes in all; guarded by mu
	topology    *wire.Topology   // latest topology, which is immutable; guarded by mu
	slots       *ring.Table      // slot table for topology; guarded by mu
	encoded     []byte           // topology in its wire encoding; guarded by mu
	changeCount uint64           // incremented when the result of Topology changes; guarded by mu
	clusterID   string           // cluster ID reported by the first server; guarded by mu
	clusterFrom *node            // the server that reported clusterID; guarded by mu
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

// Limits and default values for Options.
const (
	maxConnections       = 16
	defaultTimeout       = 5 * time.Second
	defaultDialTimeout   = 5 * time.Second
	defaultMaxInFlight   = 4096
	maxMaxInFlight       = 1 << 16
	defaultInFlightBytes = 16 << 20
)

// withDefaults validates o and returns a copy in which unset fields have their default values.
func (o Options) withDefaults() (Options, error) {
	if len(o.Addresses) == 0 {
		return o, errors.New("vegadb: Options.Addresses is empty: specify at least one host:port")
	}
	for _, a := range o.Addresses {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return o, fmt.Errorf("vegadb: address %q is not of the form host:port: %w", a, err)
		}
	}
	o.Addresses = slices.Clone(o.Addresses)
	o.Connections = cmp.Or(o.Connections, 1)
	if o.Connections < 0 || o.Connections > maxConnections {
		return o, fmt.Errorf("vegadb: Options.Connections is %d: it must be between 1 and %d",
			o.Connections, maxConnections)
	}
	if o.Database < 0 || o.Database >= database.Count {
		return o, fmt.Errorf("vegadb: Options.Database is %d: it must be between 0 and %d",
			o.Database, database.Count-1)
	}
	o.Timeout = cmp.Or(o.Timeout, defaultTimeout) // a negative value means no limit
	o.DialTimeout = cmp.Or(max(o.DialTimeout, 0), defaultDialTimeout)
	o.MaxInFlight = min(cmp.Or(max(o.MaxInFlight, 0), defaultMaxInFlight), maxMaxInFlight)
	o.MaxInFlightBytes = cmp.Or(max(o.MaxInFlightBytes, 0), defaultInFlightBytes)
	if o.Dial == nil {
		o.Dial = (&net.Dialer{}).DialContext
	}
	return o, nil
}

// Open connects to a server or cluster and returns a new [Client]. The caller should call
// [Client.Close] when finished.
//
// Open tries the addresses in opts.Addresses in order and uses the first server that responds. It
// moves on to the next address as soon as a server fails, reports that it is still starting up, or
// has not responded for one second. Open returns an error if opts is invalid, if every address has
// failed once, or if ctx is done first.
//
// The context applies only to Open itself. Afterward, the client reconnects automatically until it
// is closed, or until a different cluster replaces this one (see [ErrClusterReplaced]).
func Open(ctx context.Context, opts Options) (*Client, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	c := &Client{opts: opts, byAddress: map[string]*node{}, changed: make(chan struct{}), stale: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.rawHandle = rawclient.NewHandle(rawClient{c})
	c.afterHello = rawclient.HandshakeOf(ctx)
	c.prefix = string(database.Prefix(opts.Database))
	c.idle = make(chan *redisConn, maxIdleRedisConns)
	c.calls.New = func() any {
		return &call{done: make(chan struct{}, 1), lane: c.lanes.Add(1), prefix: c.prefix}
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
				authErr = err
			}
			// A node that is starting up does not accept logins. Open waits for it until the
			// timeout, as a call would.
			if e, ok := errors.AsType[*Error](err); ok && wire.Status(e.Status) == wire.Loading {
				timedOut := c.opts.Timeout >= 0 && time.Since(start) > c.opts.Timeout
				finished = ctx.Err() != nil || timedOut
			}
			failures[i] = err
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

// Close closes all connections and waits for the client's goroutines to exit. It is safe to call
// more than once, and always returns nil.
//
// Calls in progress fail with an error that matches [ErrClosed]. For a write that had already been
// sent, the error also matches [ErrUnknownOutcome].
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

// isClosed reports whether the client has been shut down.
func (c *Client) isClosed() bool { return c.ctx.Err() != nil }

// isReplaced reports whether the client has been shut down because its cluster was replaced.
func (c *Client) isReplaced() bool { return errors.Is(context.Cause(c.ctx), ErrClusterReplaced) }

// closedError returns the error for a call on a client that has been shut down. The reason is also
// its cause, so that the error still matches the reason if it becomes an unknown outcome.
func (c *Client) closedError() *Error {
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

// notifyChange wakes all goroutines that are waiting on a channel returned by changes.
func (c *Client) notifyChange() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notifyChangeLocked()
}

// notifyChangeLocked is like notifyChange, but c.mu must be held.
func (c *Client) notifyChangeLocked() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// begin returns a call from the pool, initialized with the given operation and key. The caller must
// pass it to release when finished.
func (c *Client) begin(op wire.Op, key string) *call {
	cl := c.calls.Get().(*call)
	cl.req.Op = op
	cl.key = key
	cl.partition = unrouted
	return cl
}

// maxKeptBody is the capacity, in bytes, of the largest body buffer that a pooled call retains.
const maxKeptBody = 64 << 10

// release resets cl and returns it to the pool.
func (c *Client) release(cl *call) {
	cl.reset()
	if cap(cl.body) > maxKeptBody {
		cl.body = nil
	}
	c.calls.Put(cl)
}
