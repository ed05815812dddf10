package engine

import (
	"context"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/functions"
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Engine executes requests on the partitions of one node. It is safe for concurrent use.
type Engine struct {
	node    Node
	host    request.Host
	table   *command.Table
	live    *config.Live
	users   *auth.Users
	buffers *budget.Budget
	limits  *wire.Limits
	logger  *slog.Logger
	clock   func() time.Time
	network network.Network

	// These are copied from the node, because calling it for each request would cost time.
	partitions []*node.Partition // with room for those that splits will make
	slots      *atomic.Pointer[ring.Table]
	memory     *store.Memory
	durability wire.Durability

	specs        knownSpecs
	reservations reservations
	lanes        *lanes
	scripts      *scripts
	functions    *functions.Libraries
	queues       keyqueue.Queues // of blocking commands
	awaiting     atomic.Int64    // see AwaitingClients
	feeds        feedCounters
	swaps        atomic.Uint64 // calls of Swapped
	// longReads has one element for each long read that runs: see reader.Unlock.
	longReads chan struct{}

	ctx        context.Context // ends with Cancel
	cancel     context.CancelFunc
	draining   context.Context // ends with Drain
	drain      context.CancelFunc
	background sync.WaitGroup
}

// knownSpecs are the commands that the engine treats in a way of their own.
type knownSpecs struct {
	get, del, move, migrate, swap, version *command.Spec
}

// New returns an Engine. Close ends it.
func New(n Node, o request.Environment) *Engine {
	e := &Engine{
		node: n, host: o.Host, table: o.Commands, live: o.Live, users: o.Users,
		buffers: o.Buffers, limits: o.Limits, logger: o.Logger, clock: o.Clock, network: o.Network,
		partitions: n.Partitions(),
		slots:      n.Slots(),
		memory:     n.Memory(),
		durability: durabilityOf(n.DurabilityName()),
		longReads:  make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2)),
	}
	find := o.Commands.Find
	e.specs = knownSpecs{
		get: find("get"), del: find("del"), move: find("move"), migrate: find("migrate"),
		swap: find("swapdb"), version: find("vega|version"),
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.draining, e.drain = context.WithCancel(e.ctx)
	e.reservations.init(e)
	e.lanes = newLanes(e)
	e.scripts = newScripts(e, o.Scripts)
	e.functions = functions.New(functions.Options{
		Store: n, Scripts: o.Scripts, Buffers: o.Buffers, Logger: o.Logger,
		Running: e.scripts.runningFunction,
	})
	return e
}

// Drain ends the requests that wait for the change feed, also later ones.
func (e *Engine) Drain() { e.drain() }

// Cancel ends all scripts and other long work. Their requests are still answered.
func (e *Engine) Cancel() { e.cancel() }

// Close cancels all work, waits for its end and frees the workspaces.
func (e *Engine) Close() {
	e.cancel()
	e.background.Wait()
	e.lanes.close()
}

// RestoreFunctions adds libraries of functions by their sources, and replaces those with the same name.
func (e *Engine) RestoreFunctions(ctx context.Context, sources [][]byte) error {
	return e.functions.Restore(ctx, sources)
}

// present returns the partitions that exist now.
func (e *Engine) present() []*node.Partition {
	return e.partitions[:min(e.slots.Load().Len(), len(e.partitions))]
}

// partition returns the partition of a key.
func (e *Engine) partition(key []byte) *node.Partition {
	return e.partitions[e.slots.Load().Of(key)]
}

// latestPosition returns the log position of the newest write to any partition. A reply that shows
// something about all keys depends on it.
func (e *Engine) latestPosition() (position uint64) {
	for _, p := range e.partitions {
		position = max(position, p.Latest())
	}
	return position
}

// readLimits returns the limits of a read. Its reply and its scratch memory are also charged to the
// account of its connection.
func (e *Engine) readLimits() command.Limits {
	c := e.live.Current()
	return command.Limits{Reply: c.OutputLimit, Scratch: c.BufferLimit, Work: int64(c.WorkLimit)}
}

// writeLimits returns the limits of a write. Every replica executes it, and none may refuse it for
// the state of its own buffers. So its scratch memory is a fixed part of buffer-limit.
func (e *Engine) writeLimits() command.Limits {
	l := e.readLimits()
	l.Scratch /= 4
	l.Growth = e.node.GrowthLimit()
	return l
}

// durabilityOf converts the name of an fsync policy.
func durabilityOf(name string) wire.Durability {
	switch name {
	case "always":
		return wire.DurabilityAlways
	case "everysec":
		return wire.DurabilityEverySec
	}
	return wire.DurabilityNever
}
