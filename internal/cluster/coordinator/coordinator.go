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

// Node gives a Coordinator its node's view of the partitions and their leaders. The methods do not block.
type Node interface {
	// Epoch returns the term in which this node leads partition 0; 0: it does not.
	Epoch() uint64
	// SeenEpoch reports whether this node's replica of partition 0 has applied a message of any coordinator.
	SeenEpoch() bool
	// Partitions returns the number of partitions, as far as this node knows.
	Partitions() int
	// HasLeader reports whether this node knows a leader of a partition.
	HasLeader(partition int) bool
	// Term returns the term of a partition's last known leader.
	Term(partition int) uint64
}

// After all these errors but ErrUnknownOutcome, the batch has not taken effect and never will.
var (
	// ErrNotCoordinator means that this node does not lead partition 0.
	ErrNotCoordinator = errors.New("this node is not the coordinator")
	// ErrConflict means that a partition has voted no, mostly because a key has changed.
	ErrConflict = errors.New("a partition has refused the batch")
	// ErrMoved means that a split has given slots of the batch to another partition.
	ErrMoved = errors.New("a partition of the batch has been split")
	// ErrUnknownOutcome means that the next coordinator decides whether the batch takes effect.
	ErrUnknownOutcome = errors.New("the outcome of the batch is unknown")
)

// UnavailableError means that a partition has not answered in time. The batch has not taken effect and
// never will.
type UnavailableError struct{ Partition int }

func (e *UnavailableError) Error() string {
	return fmt.Sprintf("partition %d does not answer, so nothing was written: it may have no majority", e.Partition)
}

// Stats counts batches since the start of the node.
type Stats struct {
	Committed, Aborted, Unknown uint64
	// Recovered counts the pending batches of earlier coordinators that this node has ended, once for each
	// partition.
	Recovered uint64
}

// Coordinator is safe for concurrent use.
type Coordinator struct {
	node     Node
	exchange *exchange.Exchange
	changed  chan struct{}

	committed, aborted, unknown, recovered atomic.Uint64

	mu         sync.Mutex // is taken before epoch.mu
	epoch      *epoch     // guarded by mu; nil: this node has not coordinated yet
	stopped    bool       // guarded by mu
	goroutines sync.WaitGroup
}

// New returns the Coordinator of a node.
func New(n Node, x *exchange.Exchange) *Coordinator {
	return &Coordinator{node: n, exchange: x, changed: make(chan struct{}, 1)}
}

// Changed must be called when a method of Node may return something new. It does not block.
func (c *Coordinator) Changed() {
	timeutil.Signal(c.changed)
}

// Run recovers the batches of earlier coordinators whenever this node becomes the coordinator. It
// returns after the end of ctx.
func (c *Coordinator) Run(ctx context.Context) {
	for ctx.Err() == nil {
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
	c.goroutines.Wait()
}

// currentEpoch returns the state of this node's current term as coordinator, or nil if the node is not the
// coordinator. If the term has changed, it ends the old epoch, which cancels that epoch's calls of Commit.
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
	// An epoch that has ended never begins again, because its ids would repeat.
	if c.epoch == nil || c.epoch.number < number {
		c.epoch = newEpoch(c, number)
	}
	if c.epoch.ctx.Err() != nil {
		return nil
	}
	return c.epoch
}

// Stats returns the counters.
func (c *Coordinator) Stats() Stats {
	return Stats{
		Committed: c.committed.Load(),
		Aborted:   c.aborted.Load(),
		Unknown:   c.unknown.Load(),
		Recovered: c.recovered.Load(),
	}
}
