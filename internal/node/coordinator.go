package node

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// LeaderService answers the requests of package exchange that are not messages of package txn. Its
// methods must not block.
type LeaderService interface {
	Serve(p *partition.Partition, r exchange.Request, answer exchange.Answer)
	// Prepare calls propose with the Hold of a batch, which may be nil, or returns why the batch must not
	// be proposed. owner is coordinator.Batch.Owner.
	Prepare(p *partition.Partition, owner uint64, propose func(*partition.Hold) error) error
	// SetCoordinator tells which node leads partition 0. It is called at least after each change.
	SetCoordinator(ring.NodeID)
}

// Transactions connects a node in a cluster to the packages coordinator and exchange.
type Transactions struct {
	Coordinator *coordinator.Coordinator
	Exchange    *exchange.Exchange
	Meter       *traffic.TransactionMeter
	// WholeTurn has an element while a job of this node reserves whole partitions for long, or a batch
	// locks all of them. Side by side, each would get some partitions and wait for the others.
	WholeTurn chan struct{}

	n       *Node
	service atomic.Pointer[LeaderService]
}

// Transactions returns nil if the node can have no peers.
func (n *Node) Transactions() *Transactions { return n.transactions }

func newTransactions(n *Node, boot uint64) *Transactions {
	t := &Transactions{n: n, WholeTurn: make(chan struct{}, 1)}
	t.Exchange = exchange.New(exchange.Options{
		Self:        n.dir.Node,
		FirstNumber: boot >> 8,
		Leader:      t.leader,
		Send:        t.send,
		Handle:      t.handle,
	})
	t.Coordinator = coordinator.New((*coordinatorNode)(t), t.Exchange)
	n.OnTopology(t.topologyChanged)
	n.partitions[0].OnFirstEpoch(t.Coordinator.Changed)
	return t
}

func (t *Transactions) topologyChanged() {
	t.Coordinator.Changed()
	if service, leader := t.service.Load(), t.leader(0); service != nil && !leader.IsZero() {
		(*service).SetCoordinator(leader)
	}
}

// SetService sets the receiver of the requests that jobs send to this node.
func (t *Transactions) SetService(s LeaderService) { t.service.Store(&s) }

// Commit is Coordinator.Commit with the errors of this package. It sets Batch.Now.
func (t *Transactions) Commit(ctx context.Context, b *coordinator.Batch) error {
	b.Now = t.n.Now()
	err := t.Coordinator.Commit(ctx, b)
	switch {
	case errors.Is(err, coordinator.ErrUnknownOutcome):
		return partition.ErrUnknownOutcome
	case errors.Is(err, coordinator.ErrNotCoordinator):
		return t.n.Refusal(partition.GroupID(0))
	}
	return err
}

func (t *Transactions) leader(number int) ring.NodeID {
	if number >= len(t.n.partitions) {
		return ring.NodeID{}
	}
	leader, _ := t.n.leaders.Get(partition.GroupID(number))
	return leader
}

func (t *Transactions) send(to ring.NodeID, head, body []byte) {
	if len(body) >= partition.LargeEntryBytes {
		t.n.network.SendLarge(to, append([]byte{peers.FrameExchange}, head...), body)
		return
	}
	t.n.network.SendParts(to, []byte{peers.FrameExchange}, head, body)
}

// handle implements exchange.Handler.
func (t *Transactions) handle(r exchange.Request, answer exchange.Answer) {
	n, service := t.n, t.service.Load()
	if !n.Ready() || r.Partition >= len(n.partitions) {
		answer(nil, WireError(partition.ErrNotHere))
		return
	}
	p := n.partitions[r.Partition]
	var err error
	switch {
	case r.Kind <= exchange.Fence:
		err = t.participate(p, r, answer)
	case service == nil:
		err = partition.ErrNotHere
	default:
		(*service).Serve(p, r, answer)
	}
	if err != nil {
		answer(nil, WireError(err))
	}
}

// participate proposes a message of the coordinator. Without an error, answer is called later.
func (t *Transactions) participate(p *partition.Partition, r exchange.Request, answer exchange.Answer) error {
	var head coordinator.PrepareHead
	encoded := r.Body
	if r.Kind == exchange.Prepare {
		head, encoded = coordinator.CutPrepareHead(encoded)
	}
	m, err := txn.Decode(encoded)
	if err != nil {
		return err
	}
	propose := func(hold *partition.Hold) error {
		return t.n.Participate(p, m, hold, func(a txn.Answer, err error) { answer(a.Append(nil), WireError(err)) })
	}
	if r.Kind != exchange.Prepare {
		return propose(nil)
	}
	if err := t.checkClock(p, head); err != nil {
		return err
	}
	if service := t.service.Load(); service != nil {
		return (*service).Prepare(p, head.Owner, propose)
	}
	return propose(nil)
}

// unreservedSkewMs is how far the time of a batch without a reservation may be behind a leader's clock.
// The answer to a reservation has that clock.
const unreservedSkewMs = 250

// checkClock refuses a batch whose time would give its keys wrong expiry times.
func (t *Transactions) checkClock(p *partition.Partition, head coordinator.PrepareHead) error {
	ahead := t.n.Now() - head.Now
	switch {
	case head.Owner == coordinator.Urgent:
		return nil
	case max(ahead, -ahead) > monoclock.Tolerance:
		return wire.Errorf(wire.InvalidArgument,
			"nothing was written: the clocks of %s (the coordinator) and %s (the leader of partition %d) differ by %d s",
			t.addressOfLeader(0), t.n.network.Describe().Addr, p.Number, max(ahead, -ahead)/1000)
	case head.Owner == coordinator.Unreserved && ahead > unreservedSkewMs:
		return partition.ErrCheckFailed
	}
	return nil
}

func (t *Transactions) addressOfLeader(partition int) string {
	if view := t.n.meta.View(); view != nil {
		if m := view.Member(t.leader(partition)); m != nil {
			return m.Addr
		}
	}
	return "an unknown node"
}

// MaxRecordBytes returns the size that the share of one partition in a batch may have; 0: no limit.
func (t *Transactions) MaxRecordBytes() int64 { return t.n.opts.MaxRecordBytes }

// WireError converts an error for exchange.Answer. It returns nil for nil.
func WireError(err error) *wire.Error {
	if err == nil {
		return nil
	}
	if coded, ok := errors.AsType[*wire.Error](err); ok {
		return coded
	}
	status, text, ok := partition.StatusOf(err)
	switch {
	case ok:
		return wire.NewError(status, text)
	case errors.Is(err, partition.ErrCheckFailed):
		status = wire.VersionMismatch
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, partition.ErrLeaseEnded):
		status = wire.Unavailable
	default:
		status = wire.Internal
	}
	return wire.NewError(status, err.Error())
}

// coordinatorNode implements coordinator.Node.
type coordinatorNode Transactions

// Epoch returns the term in which this node leads partition 0.
func (c *coordinatorNode) Epoch() uint64 {
	leader, term := c.n.leaders.Get(partition.GroupID(0)) // both at once, so no other node has led in this term
	if leader != c.n.dir.Node {
		return 0
	}
	return term
}

// SeenEpoch reports whether partition 0 has applied a message of a coordinator.
func (c *coordinatorNode) SeenEpoch() bool { return !c.n.partitions[0].High().IsZero() }

// Partitions returns the number of partitions.
func (c *coordinatorNode) Partitions() int { return c.n.Slots().Load().Len() }

// HasLeader reports whether a leader of the partition is known.
func (c *coordinatorNode) HasLeader(partition int) bool {
	return !(*Transactions)(c).leader(partition).IsZero()
}
