package client

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/syncmap"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
)

// A Client is a handle to a VegaDB server or cluster. It manages its own connections, routes each
// request to the appropriate node, and reconnects and retries as needed.
//
// Create a Client with [Open]. It is safe for concurrent use by multiple goroutines, and is meant
// to be long-lived and shared by the whole program.
type Client struct {
	rawHandle
	historyHandle
	nodes         *nodeclient.Client
	opts          Options
	prefix        string          // key prefix for Options.Database
	idle          chan *redisConn // idle Redis protocol connections for Do to reuse
	idleKeys      keySet          // keys whose last blocking call received no element
	requireChecks syncmap.Map     // maps each keyVersion to the function that was passed to OnRequire

	watchPolls atomic.Int64  // number of goroutines that are polling for a Watcher
	largePages chan struct{} // semaphore for Watcher.requestLargePage
}

// These aliases let Client embed the handles, through which this module's tools reach its
// internals, without exporting any fields.
type (
	rawHandle     = nodeclient.Handle
	historyHandle = changelog.Handle[*Feed]
)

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
	if opts.Database < 0 || opts.Database >= database.Max {
		return nil, fmt.Errorf("vegadb: Options.Database is %d: it must be between 0 and %d",
			opts.Database, database.Max-1)
	}
	c := &Client{
		opts: opts, prefix: string(database.Prefix(opts.Database)), idle: make(chan *redisConn, maxIdleRedisConns),
		largePages: make(chan struct{}, maxLargePages),
	}
	o := nodeclient.Options{
		Addresses: opts.Addresses, Username: opts.Username, Password: opts.Password, TLS: opts.TLS,
		Name: opts.Name, Zone: opts.Zone, Connections: opts.Connections,
		Timeout: opts.Timeout, DialTimeout: opts.DialTimeout,
		MaxInFlight: opts.MaxInFlight, MaxInFlightBytes: opts.MaxInFlightBytes,
		AddressMap: opts.AddressMap, NoSessions: opts.NoSessions, Dial: opts.Dial,
		KeyPrefix: c.prefix, FirstAddress: firstAddress(opts.Observer),
		ExportError: func(e nodeclient.Error) error { return publicError(e) },
	}
	if opts.Observer != nil {
		o.Observe = c.observe
	}
	nodes, err := nodeclient.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	c.nodes = nodes
	c.rawHandle = nodeclient.NewHandle(c.nodes)
	c.historyHandle = changelog.NewHandle(c.history, newFeed)
	return c, nil
}

// Close closes all connections and waits for the client's goroutines to exit. It is safe to call
// more than once, and always returns nil.
//
// Calls in progress fail with an error that matches [ErrClosed]. For a write that had already been
// sent, the error also matches [ErrUnknownOutcome].
func (c *Client) Close() error { return c.nodes.Close() }
