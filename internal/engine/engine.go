package engine

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/engine/optimistic"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Engine executes requests on the partitions of one node. It implements request.Engine, and is safe for
// concurrent use.
type Engine struct {
	*dataset.Dataset
	*optimistic.Runner
	durability wire.Durability

	specs    knownSpecs
	queues   keyqueue.Queues // has the blocking commands
	awaiting atomic.Int64    // see AwaitingClients
	feeds    feedCounters
	absences absences
	// namedAwaits has the *await for each awaitName. It belongs to the engine, because any connection may
	// withdraw an await.
	namedAwaits sync.Map
	// longReadSemaphore has one element for each long read that is using its time slice: see read_long.go.
	longReadSemaphore chan struct{}
	// longStepSemaphore replaces longReadSemaphore for a single step that exceeds a time slice, such as one match
	// of a regular expression. Nothing can interrupt such a step, so other long reads must not wait for it.
	longStepSemaphore chan struct{}

	cancel   context.CancelFunc
	draining context.Context // ends with Drain
	drain    context.CancelFunc
}

// knownSpecs are the commands that need special treatment in the engine.
type knownSpecs struct {
	get, migrate, swap, version *command.Spec
}

// New returns the Engine of a node. Close ends it.
func New(n dataset.Node, env request.Environment) *Engine {
	ctx, cancel := context.WithCancel(context.Background())
	find := env.Commands.Find
	e := &Engine{
		Dataset:    dataset.New(ctx, n, env),
		durability: durabilityOf(n.PartitionSet().Log.DurabilityName()),
		specs: knownSpecs{
			get:     find("get"),
			migrate: find("migrate"),
			swap:    find("swapdb"),
			version: find("vega|version"),
		},
		longReadSemaphore: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2)),
		longStepSemaphore: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/4)),
		cancel:            cancel,
	}
	e.absences.init(e.Set.Observation())
	e.Runner = optimistic.New(e.Dataset, e.absences.resolve)
	e.draining, e.drain = context.WithCancel(ctx)
	return e
}

// ScriptOverdue reports whether a script has run for longer than the setting busy-reply-threshold.
// If anywhere is set, the scripts of other nodes count too.
func (e *Engine) ScriptOverdue(anywhere bool) bool {
	return e.Running.Overdue() || anywhere && e.Node.Gossip().PeerHasOverdueScript()
}

// KillScript executes SCRIPT KILL or FUNCTION KILL: see optimistic.Scripts.Kill.
func (e *Engine) KillScript(function bool) error { return e.Running.Kill(function) }

// LargestScript returns the script that holds the most memory: see optimistic.Scripts.Largest.
func (e *Engine) LargestScript() (evict func(), most, ending int64) { return e.Running.Largest() }

// Drain ends the requests that wait for the change feed, including those that arrive later.
func (e *Engine) Drain() { e.drain() }

// Cancel ends all scripts and other long work. Their requests are still answered.
func (e *Engine) Cancel() { e.cancel() }

// Close cancels all work, waits for its end and frees the copies of the jobs.
func (e *Engine) Close() {
	e.cancel()
	e.Background.Wait()
	e.Runner.Close()
	e.absences.stop()
}

// RestoreFunctions adds libraries of functions by their sources, and replaces those with the same name.
func (e *Engine) RestoreFunctions(ctx context.Context, sources [][]byte) error {
	return e.Functions.Restore(ctx, sources)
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
