package harness

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Peer stands in for Raft. The data is that of a standalone node, but the test decides which node leads a partition,
// when a write is committed, and when a read passes its barrier.
type Peer struct {
	*node.Node

	Transferring atomic.Bool  // the node has given up its leaderships, and still takes writes
	Samples      atomic.Int64 // requests that were reported for automatic splits

	// The test may use these fields while no request is running. The search service reads LeaderErrors, NoReplica
	// and EndReadError at any time, so set those inside Change.
	NodeID       string        // "": that of the inner node
	LeaderErrors map[int]error // the result of Leader by partition; missing: this node leads
	NoReplica    map[int]bool  // by partition
	HasLease     bool          // reads at the level wire.Lease need no wait
	EndReadError error         // the result of EndRead
	Quiet        bool          // read barriers are not recorded
	AutoGrant    bool          // read barriers complete before BeginRead returns
	Entries      [][]byte      // of all proposed writes
	OnAdmin      func(request []byte) ([]byte, error)

	mu        sync.Mutex
	asked     []ReadBarrier
	reads     []partition.ReadWaiter // that wait for their barrier
	writes    []pendingWrite         // that wait to be committed
	topology  wire.Topology
	version   uint64
	onChange  func()
	something chan struct{} // capacity 1: reads or writes have arrived
}

// ReadBarrier records a call of BeginRead.
type ReadBarrier struct {
	Partition int
	Level     wire.Consistency
	Arg       uint64
}

// NewPeer returns a Peer that leads all partitions.
func NewPeer() *Peer {
	return &Peer{LeaderErrors: map[int]error{}, NoReplica: map[int]bool{}, something: make(chan struct{}, 1)}
}

// NewWithPeer is New for a node whose cluster the test plays.
func NewWithPeer(t testing.TB, o Options) (*Harness, *Peer) {
	o.Peer = NewPeer()
	return New(t, o), o.Peer
}

// Append gives the last waiting write its log index, as Raft does before the commit.
func (p *Peer) Append() {
	p.mu.Lock()
	defer p.mu.Unlock()
	part := p.writes[len(p.writes)-1].parts[0]
	if w, ok := part.Sink.(partition.OrderedWaiter); ok {
		w.Appended(part.Partition.State().Index+uint64(len(p.writes)), 1)
	}
}

// Proposed returns the number of Entries. Requests may be running.
func (p *Peer) Proposed() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.Entries)
}

type pendingWrite struct {
	parts []partition.Part
	now   int64
}

// Change runs a function that sets fields of the Peer, with its lock held.
func (p *Peer) Change(set func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	set()
}

// SetLeader makes another node the leader of partitions. Its address may be empty.
func (p *Peer) SetLeader(addr string, partitions ...int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range partitions {
		p.LeaderErrors[n] = &partition.NotLeaderError{Partition: n, Addr: addr, RedisClusterAddr: addr}
	}
}

// RemoveLeader leaves a partition without a leader.
func (p *Peer) RemoveLeader(number int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.LeaderErrors[number] = partition.NoLeaderError(number)
}

func (p *Peer) Identity() (nodeID, clusterID string) {
	nodeID, clusterID = p.Node.Identity()
	if p.NodeID != "" {
		nodeID = p.NodeID
	}
	return nodeID, clusterID
}

func (p *Peer) Clustered() bool { return true }

func (p *Peer) Leader(q *partition.Partition) error {
	if p.Transferring.Load() {
		return partition.ErrTransferring
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.LeaderErrors[q.Number]
}

func (p *Peer) Leads(q *partition.Partition) bool { return p.Leader(q) == nil }

func (p *Peer) HasReplica(q *partition.Partition) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.NoReplica[q.Number]
}

func (p *Peer) BeginRead(
	q *partition.Partition, level wire.Consistency, arg uint64, w partition.ReadWaiter,
) (partition.ReadGrant, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The search service reads without a waiter at any time, also while a test sets Quiet.
	if w != nil && !p.Quiet {
		p.asked = append(p.asked, ReadBarrier{Partition: q.Number, Level: level, Arg: arg})
	}
	err := p.LeaderErrors[q.Number]
	switch {
	case level >= wire.SessionReads && !p.NoReplica[q.Number]:
		return partition.ReadGrant{Level: level, Recheck: true}, nil
	case level >= wire.SessionReads && err == nil:
		return partition.ReadGrant{}, partition.ErrNotHere
	case err != nil:
		return partition.ReadGrant{}, err
	case level == wire.Lease && p.HasLease:
		return partition.ReadGrant{Level: wire.Lease, Recheck: true}, nil
	}
	if p.AutoGrant {
		w.Done()
	} else {
		p.reads = append(p.reads, w)
		p.signal()
	}
	return partition.ReadGrant{Level: wire.Linearizable, Wait: true}, nil
}

func (p *Peer) EndRead(*partition.Partition, partition.ReadGrant) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.EndReadError
}

func (p *Peer) signal() {
	select {
	case p.something <- struct{}{}:
	default:
	}
}

func (p *Peer) Submit(q *partition.Partition, now int64, entry []byte, sink partition.Waiter) (uint64, error) {
	return p.SubmitAll(now, []partition.Part{{Partition: q, Entry: entry, Sink: sink}})
}

func (p *Peer) SubmitAll(now int64, parts []partition.Part) (uint64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := make([]partition.Part, len(parts))
	for i, part := range parts {
		if err := p.LeaderErrors[part.Partition.Number]; err != nil {
			return 0, err
		}
		own[i] = partition.Part{Partition: part.Partition, Entry: bytes.Clone(part.Entry), Sink: part.Sink}
		p.Entries = append(p.Entries, own[i].Entry)
	}
	p.writes = append(p.writes, pendingWrite{own, now})
	p.signal()
	return 0, nil
}

func (p *Peer) SubmitAtomic(_ context.Context, parts []partition.Part, _ []*partition.Sideload) (uint64, error) {
	if len(parts) > 1 {
		return 0, errors.New("a write to several Raft groups needs a transaction")
	}
	return p.SubmitAll(p.Now(), parts)
}

// Commit commits the first n writes that wait.
func (p *Peer) Commit(n int) {
	for range n {
		p.mu.Lock()
		w := p.writes[0]
		p.writes = p.writes[1:]
		p.mu.Unlock()
		for _, part := range w.parts {
			if _, err := p.Node.PartitionSet().Writer.Submit(part.Partition, w.now, part.Entry, part.Sink); err != nil {
				part.Sink.Failed(err)
			} else {
				part.Sink.Done()
			}
		}
	}
}

// Fail fails the first waiting write in these partitions, or in all if there are none. It commits the other parts.
func (p *Peer) Fail(err error, partitions ...int) {
	p.mu.Lock()
	w := p.writes[0]
	p.writes = p.writes[1:]
	p.mu.Unlock()
	for _, part := range w.parts {
		failed := len(partitions) == 0
		for _, n := range partitions {
			failed = failed || n == part.Partition.Number
		}
		if failed {
			part.Sink.Failed(err)
			continue
		}
		if _, err := p.Node.PartitionSet().Writer.Submit(part.Partition, w.now, part.Entry, part.Sink); err != nil {
			panic(err)
		}
		part.Sink.Done()
	}
}

// Grant completes the i-th waiting read barrier, or fails it if err is not nil.
func (p *Peer) Grant(i int, err error) {
	p.mu.Lock()
	w := p.reads[i]
	p.reads = append(p.reads[:i:i], p.reads[i+1:]...)
	p.mu.Unlock()
	if err != nil {
		w.Failed(err)
		return
	}
	w.Done()
}

// Waiting is how many reads and writes wait.
func (p *Peer) Waiting() (reads, writes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.reads), len(p.writes)
}

// AutoComplete commits writes in order and grants reads in any order as they come, until the
// test ends.
func (p *Peer) AutoComplete(t testing.TB, rng *rand.Rand) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	t.Cleanup(func() { cancel(); <-ended })
	go func() {
		defer close(ended)
		for {
			select {
			case <-ctx.Done():
				return
			case <-p.something:
			}
			for reads, writes := p.Waiting(); reads+writes > 0; reads, writes = p.Waiting() {
				if writes > 0 && (reads == 0 || rng.IntN(2) == 0) {
					p.Commit(1)
				} else {
					p.Grant(rng.IntN(reads), nil)
				}
			}
		}
	}()
}

func (p *Peer) Topology() (*wire.Topology, uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.topology.Nodes) == 0 {
		return p.TopologyCache().Topology()
	}
	t := p.topology
	return &t, p.version
}

func (p *Peer) KeyspaceEvents() string { return p.TopologyCache().KeyspaceEvents() }

func (p *Peer) OnTopology(f func()) { p.onChange = f }

// SetTopology replaces the topology with a copy of t. The server reads it on goroutines of its
// own, while the test may go on changing t.
func (p *Peer) SetTopology(t wire.Topology) {
	t.Nodes = slices.Clone(t.Nodes)
	t.Partitions = slices.Clone(t.Partitions)
	t.Firsts = slices.Clone(t.Firsts)
	for i := range t.Partitions {
		t.Partitions[i].Replicas = slices.Clone(t.Partitions[i].Replicas)
	}
	p.mu.Lock()
	p.topology = t
	p.version++
	p.mu.Unlock()
	if p.onChange != nil {
		p.onChange()
	}
}

func (p *Peer) Admin(_ context.Context, request []byte) ([]byte, error) {
	if p.OnAdmin == nil {
		return nil, nodeapi.ErrNotClustered
	}
	return p.OnAdmin(request)
}

// TakeBarriers returns the read barriers that were requested since its last call.
func (p *Peer) TakeBarriers() (asked []ReadBarrier) {
	p.mu.Lock()
	defer p.mu.Unlock()
	asked = p.asked
	p.asked = nil
	return asked
}

// SplitMeter returns nil, so the engine reports every request.
func (p *Peer) SplitMeter() *traffic.SplitMeter {
	p.Samples.Add(1)
	return nil
}
