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

// Client talks to a server or a cluster. It is safe for concurrent use; share one Client in the whole
// program.
//
// Lock order: Client.mu, then a link's mu, then a connection's mu.
type Client struct {
	rawHandle
	opts   Options
	prefix string          // of the stored keys of Options.Database
	idle   chan *redisConn // connections that Do may use again

	afterHello rawclient.Handshake // nil: none

	seeds                 []*node                // one per Options.Addresses
	preferred             atomic.Int32           // index of the seed that gets all calls while there are no routes
	routes                atomic.Pointer[routes] // nil: a single server, or not known yet
	tokens                atomic.Pointer[tokens] // nil without routes
	crossPartitionScripts retry.CrossPartitionScripts
	all                   atomic.Pointer[[]*node] // all nodes that are not removed; replaced under mu

	mu          sync.Mutex
	byAddress   map[string]*node // the nodes in all; guarded by mu
	topology    *wire.Topology   // newest topology; never modified; guarded by mu
	slots       *ring.Table      // of topology; guarded by mu
	encoded     []byte           // topology as it was received; guarded by mu
	changeCount uint64           // number of changes of the result of Topology; guarded by mu
	clusterID   string           // of the first server; guarded by mu
	clusterFrom *node            // that server; guarded by mu
	changed     chan struct{}    // closed and replaced when a link's state or a route changes; guarded by mu
	closed      bool             // guarded by mu

	calls            sync.Pool // pool of *call
	lanes            atomic.Uint32
	sweeper          sweeper
	stale            chan struct{} // capacity 1: request the topology
	topologyRequests atomic.Uint32 // counter that spreads topology requests over the nodes

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup // all goroutines of the client
}

// Limits and defaults of Options.
const (
	maxConnections       = 16
	defaultTimeout       = 5 * time.Second
	defaultDialTimeout   = 5 * time.Second
	defaultMaxInFlight   = 4096
	maxMaxInFlight       = 1 << 16
	defaultInFlightBytes = 16 << 20
)

func (o Options) withDefaults() (Options, error) {
	if len(o.Addresses) == 0 {
		return o, errors.New("vegadb: Options.Addresses is empty: name at least one host:port")
	}
	for _, a := range o.Addresses {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return o, fmt.Errorf("vegadb: address %q is not host:port: %w", a, err)
		}
	}
	o.Addresses = slices.Clone(o.Addresses)
	o.Connections = cmp.Or(o.Connections, 1)
	if o.Connections < 0 || o.Connections > maxConnections {
		return o, fmt.Errorf("vegadb: Options.Connections is %d: it must lie between 1 and %d",
			o.Connections, maxConnections)
	}
	if o.Database < 0 || o.Database >= database.Count {
		return o, fmt.Errorf("vegadb: Options.Database is %d: it must lie between 0 and %d",
			o.Database, database.Count-1)
	}
	o.Timeout = cmp.Or(o.Timeout, defaultTimeout) // a negative one means no limit
	o.DialTimeout = cmp.Or(max(o.DialTimeout, 0), defaultDialTimeout)
	o.MaxInFlight = min(cmp.Or(max(o.MaxInFlight, 0), defaultMaxInFlight), maxMaxInFlight)
	o.MaxInFlightBytes = cmp.Or(max(o.MaxInFlightBytes, 0), defaultInFlightBytes)
	if o.Dial == nil {
		o.Dial = (&net.Dialer{}).DialContext
	}
	return o, nil
}

// Open connects to the first server in opts.Addresses that answers. It tries the next address when one has
// failed, is still starting, or has been silent for a second. It fails if every address has failed once,
// or if ctx ends before. Later, the client reconnects automatically until it is closed.
func Open(ctx context.Context, opts Options) (*Client, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	c := &Client{opts: opts, byAddress: map[string]*node{}, changed: make(chan struct{}), stale: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.rawHandle = rawclient.NewHandle(rawClient{c})
	c.afterHello = rawclient.HandshakeOf(ctx)
	c.prefix = string(database.Prefix(opts.Database))
	c.idle = make(chan *redisConn, maxIdleRedisConns)
	c.calls.New = func() any {
		return &call{done: make(chan struct{}, 1), lane: c.lanes.Add(1)}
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

// nextSeedAfter is how long an address may be silent before Open also tries the next one. A machine
// that is switched off does not refuse connections, and would use up the caller's time. The method
// is that of RFC 8305, section 5.
const nextSeedAfter = time.Second

// connectSeeds starts the seeds one after another, and returns the index of the first that has a connection.
func (c *Client) connectSeeds(ctx context.Context) (int, error) {
	next := time.NewTimer(nextSeedAfter)
	defer next.Stop()
	c.seeds[0].start()
	began := time.Now()
	started := 1
	lastIsSilent := false // the seed that was started last has not answered for nextSeedAfter
	for {
		changed := c.changes()
		failures := make([]error, started)
		waiting := false
		var refusal error // wrong credentials: more useful to the caller than the timeouts of other addresses
		for i, n := range c.seeds[:started] {
			ended, err := n.firstAttempt(ctx)
			if ended && err == nil {
				return i, nil
			}
			if errors.Is(err, ErrUnauthenticated) {
				n.retire() // more attempts would reach the server's limit of failed logins
				refusal = err
			}
			// A starting node accepts no login. Like a call, Open waits for it until the timeout.
			if e, ok := errors.AsType[*Error](err); ok && wire.Status(e.Status) == wire.Loading {
				ended = ctx.Err() != nil || time.Since(began) > c.opts.Timeout
			}
			failures[i] = err
			waiting = waiting || !ended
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
			return 0, cmp.Or(refusal, errors.Join(failures...))
		}
		select {
		case <-changed:
		case <-next.C:
			lastIsSilent = true
		case <-ctx.Done():
		}
	}
}

// preferOtherSeed looks for a seed that sends the topology, after the seed at index first has not. That node is
// starting or was removed, and would refuse all calls. If no other seed serves either, the calls wait for it.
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

// Close closes all connections and returns when the client's goroutines have ended. Calls in progress fail:
// with ErrUnknownOutcome if a write was sent, otherwise with ErrClosed. errors.Is with ErrClosed is true
// for both.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true // no more nodes are started
	nodes := *c.all.Load()
	c.mu.Unlock()
	c.cancel()
	for _, n := range nodes {
		n.close()
	}
	c.wg.Wait()
	return nil
}

// isClosed reports whether Close was called.
func (c *Client) isClosed() bool { return c.ctx.Err() != nil }

// checkCluster refuses a server of another cluster than the first one, because it has other data. There is
// one exception: a single server at the first address may come back with a new cluster id, after its data
// was deleted.
func (c *Client) checkCluster(n *node, id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusterFrom == nil || (c.clusterFrom == n && c.routes.Load() == nil) {
		if id != c.clusterID {
			c.topology = nil
		}
		c.clusterID = id
		c.clusterFrom = n
	}
	if id != c.clusterID {
		return fmt.Errorf("it belongs to cluster %q, not to cluster %q like %s", id, c.clusterID, c.clusterFrom.address)
	}
	return nil
}

// changes returns a channel that is closed when the state of any link changes. To miss no change, call it
// before you check the state.
func (c *Client) changes() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// notifyChange wakes all goroutines that wait on changes.
func (c *Client) notifyChange() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notifyChangeLocked()
}

// notifyChangeLocked is like notifyChange, but needs mu.
func (c *Client) notifyChangeLocked() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// begin returns a call from the pool.
func (c *Client) begin(op wire.Op, key string) *call {
	cl := c.calls.Get().(*call)
	cl.req.Op = op
	cl.key = key
	cl.partition = unplaced
	return cl
}

// maxKeptBody is the maximum size of a buffer that a pooled call keeps.
const maxKeptBody = 64 << 10

// release returns a call to the pool.
func (c *Client) release(cl *call) {
	cl.reset()
	if cap(cl.body) > maxKeptBody {
		cl.body = nil
	}
	c.calls.Put(cl)
}
