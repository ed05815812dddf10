package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
)

// Node provides the local node's view of the partitions and their leaders. Its methods must not
// block.
type Node interface {
	// Epoch returns the term in which this node leads partition 0, or 0 if it is not the leader.
	Epoch() uint64
	// SeenEpoch reports whether this node's replica of partition 0 has ever applied a message from
	// a coordinator.
	SeenEpoch() bool
	// Partitions returns the number of partitions known to this node.
	Partitions() int
	// HasLeader reports whether this node knows the partition's leader.
	HasLeader(partition int) bool
	// Term returns the term of a partition's last known leader.
	Term(partition int) uint64
}

// Errors returned by Commit. All of them except ErrUnknownOutcome guarantee that the batch has not
// taken effect and never will.
var (
	// ErrNotCoordinator means that this node does not lead partition 0.
	ErrNotCoordinator = errors.New("this node is not the coordinator")
	// ErrConflict means that a partition voted no, usually because a key has changed.
	ErrConflict = errors.New("a partition rejected the transaction batch")
	// ErrMoved means that a split has moved some of the batch's slots to another partition.
	ErrMoved = errors.New("a partition in the transaction batch has been split")
	// ErrUnknownOutcome means that the batch may still take effect. The next coordinator will
	// decide.
	ErrUnknownOutcome = errors.New("the outcome of the transaction batch is unknown")
)

// UnavailableError means that a partition did not respond in time. The batch has not taken effect
// and never will.
type UnavailableError struct{ Partition int }

func (e *UnavailableError) Error() string {
	return fmt.Sprintf("partition %d is not responding, so nothing was written: it may have no majority", e.Partition)
}

// Stats counts transaction batches by outcome since the node started.
type Stats struct {
	Committed, Aborted, Unknown uint64
	// Recovered counts the batches that earlier coordinators left pending and that this node has
	// resolved. A batch is counted once for each partition in which it was pending.
	Recovered uint64
}

// A Coordinator commits transaction batches (see TxnBatch) across partitions with two-phase commit.
// Every node has one, but it is active only while the node leads partition 0. Each such Raft term
// is called an epoch. A Coordinator is safe for concurrent use.
type Coordinator struct {
	node     Node
	exchange *exchange.Exchange
	changed  chan struct{}

	committed, aborted, unknown, recovered atomic.Uint64

	mu         sync.Mutex // acquired before epoch.mu
	epoch      *epoch     // guarded by mu; nil if this node has never been coordinator
	stopped    bool       // guarded by mu
	goroutines sync.WaitGroup
}

// New returns a Coordinator for node n that sends its messages through x.
func New(n Node, x *exchange.Exchange) *Coordinator {
	return &Coordinator{node: n, exchange: x, changed: make(chan struct{}, 1)}
}

// Changed notifies the Coordinator that the result of a Node method may have changed. It must be
// called after every such change, and does not block.
func (c *Coordinator) Changed() {
	timeutil.Signal(c.changed)
}

// Run recovers the batches left pending by earlier coordinators whenever this node becomes the
// coordinator. It returns after ctx is canceled and all background goroutines have exited.
func (c *Coordinator) Run(ctx context.Context) {
	for ctx.Err() == nil {
		// Every batch waits for partition 0 to be fenced. If that partition has never seen a
		// coordinator, no batch can be pending and there is nothing to recover.
		if e := c.currentEpoch(); e != nil && c.node.SeenEpoch() {
			e.fenceAll(c.node.Partitions())
			e.recheckNewLeaders()
		}
		select {
		case <-c.changed:
		case <-ctx.Done():
		}
	}
	c.mu.Lock()
	c.stopped = true
	c.mu.Unlock()
	c.currentEpoch()
	// The call above ended the current epoch, which makes its goroutines exit.
	c.goroutines.Wait()
}

// currentEpoch returns the state for this node's current term as coordinator, or nil if the node is
// not the coordinator. If the term has changed, it first ends the old epoch, which cancels any
// Commit calls still running in it.
func (c *Coordinator) currentEpoch() *epoch {
	c.mu.Lock()
	defer c.mu.Unlock()
	number := c.node.Epoch()
	if c.stopped {
		number = 0
	}
	if c.epoch != nil && c.epoch.number != number {
		c.epoch.end()
	}
	if number == 0 {
		return nil
	}
	// An epoch that has ended is never restarted, because it would reuse batch IDs.
	if c.epoch == nil || c.epoch.number < number {
		c.epoch = newEpoch(c, number)
	}
	if c.epoch.ctx.Err() != nil {
		return nil
	}
	return c.epoch
}

// Stats returns the current values of the counters.
func (c *Coordinator) Stats() Stats {
	return Stats{
		Committed: c.committed.Load(),
		Aborted:   c.aborted.Load(),
		Unknown:   c.unknown.Load(),
		Recovered: c.recovered.Load(),
	}
}
