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

// Peer is a fake Raft layer. It stores its data in a standalone node, but lets the test decide
// which node leads each partition, when a write commits, and when a read passes its read barrier
// (the check that the replica is up to date).
//
// The engine's writes and linearizable reads are queued. The test completes them one at a time with
// Commit, Fail and Grant, or all of them in the background with AutoComplete. The exported methods
// without a comment implement the interfaces through which the engine and the server use a node.
type Peer struct {
	*node.Node

	Transferring atomic.Bool  // simulates a leadership transfer; writes are still accepted
	Samples      atomic.Int64 // number of requests reported for automatic splits

	// The test may access the following fields whenever no request is running. However, the search
	// service can read LeaderErrors, NoReplica and EndReadError at any time, so set those inside
	// Change.
	NodeID       string        // if non-empty, overrides the node's ID
	LeaderErrors map[int]error // result of Leader by partition; nil if this node leads
	NoReplica    map[int]bool  // partitions without a replica on this node
	HasLease     bool          // whether wire.Lease reads skip the barrier
	EndReadError error         // the result of EndRead
	Quiet        bool          // whether to stop recording read barriers
	AutoGrant    bool          // whether barriers complete before BeginRead returns
	Entries      [][]byte      // the entries of all proposed writes
	OnAdmin      func(request []byte) ([]byte, error)

	mu       sync.Mutex
	barriers []ReadBarrier
	reads    []partition.ReadWaiter // reads waiting for their barrier
	writes   []pendingWrite         // writes waiting to be committed
	topology wire.Topology
	version  uint64
	onChange func()
	arrived  chan struct{} // signals new reads or writes; capacity 1
}

// A ReadBarrier records the arguments of a call to BeginRead. Arg depends on the level: it is the
// lowest acceptable log index for a session read, and the maximum staleness in milliseconds for a
// bounded read.
type ReadBarrier struct {
	Partition int
	Level     wire.Consistency
	Arg       uint64
}

// NewPeer returns a Peer that leads all partitions.
func NewPeer() *Peer {
	return &Peer{LeaderErrors: map[int]error{}, NoReplica: map[int]bool{}, arrived: make(chan struct{}, 1)}
}

// NewWithPeer is like New, but replaces Raft with a new Peer that the test controls.
func NewWithPeer(t testing.TB, o Options) (*Harness, *Peer) {
	o.Peer = NewPeer()
	return New(t, o), o.Peer
}

// Append assigns a log index to the most recent pending write, as Raft does when it appends an
// entry that is not committed yet.
func (p *Peer) Append() {
	p.mu.Lock()
	defer p.mu.Unlock()
	part := p.writes[len(p.writes)-1].parts[0]
	if w, ok := part.Sink.(partition.OrderedWaiter); ok {
		// Number the pending writes consecutively after the partition's current index. The Raft
		// term is always 1.
		w.Appended(part.Partition.State().Index+uint64(len(p.writes)), 1)
	}
}

// Proposed returns len(p.Entries). It is safe to call while requests are running.
func (p *Peer) Proposed() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.Entries)
}

// A pendingWrite is a submitted write that has not been committed or failed yet. It has one part
// for each partition that it modifies. A part holds the encoded log entry and a Sink, the callback
// that receives the result.
type pendingWrite struct {
	parts []partition.Part
	now   int64
}

// Change calls set with the Peer's lock held, so that set can safely modify the Peer's fields.
func (p *Peer) Change(set func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	set()
}

// SetLeader makes the node at addr the leader of the given partitions. addr may be empty.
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

// BeginRead starts a read at the given consistency level. From strongest to weakest, the levels are
// Linearizable, Lease, SessionReads, Bounded and Local, and weaker levels have higher values.
//
// A read that needs a barrier returns a grant with Wait set, and w is notified when the test calls
// Grant (or immediately, if AutoGrant is set). Any other successful read returns a grant with
// Recheck set, which tells the engine to read the value now and call EndRead before it replies.
func (p *Peer) BeginRead(
	q *partition.Partition, level wire.Consistency, arg uint64, w partition.ReadWaiter,
) (partition.ReadGrant, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The search service can call BeginRead with a nil waiter at any time, even while a test is
	// setting Quiet. Check w first to avoid a data race.
	if w != nil && !p.Quiet {
		p.barriers = append(p.barriers, ReadBarrier{Partition: q.Number, Level: level, Arg: arg})
	}
	err := p.LeaderErrors[q.Number]
	switch {
	// Any local replica can serve the weaker levels, without a barrier.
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

// signal wakes the goroutine started by AutoComplete, if there is one.
func (p *Peer) signal() {
	select {
	case p.arrived <- struct{}{}:
	default:
	}
}

func (p *Peer) SubmitPart(now int64, part *partition.Part) (uint64, error) {
	return p.SubmitAll(now, []partition.Part{*part})
}

// SubmitRun implements dataset.Submitter. A node with peers has no runs.
func (*Peer) SubmitRun(int64, *partition.Run) (executed int, pos uint64) { return 0, 0 }

// SubmitAll queues a write, which stays pending until the test calls Commit or Fail.
func (p *Peer) SubmitAll(now int64, parts []partition.Part) (uint64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	copies := make([]partition.Part, len(parts))
	for i, part := range parts {
		if err := p.LeaderErrors[part.Partition.Number]; err != nil {
			return 0, err
		}
		copies[i] = partition.Part{Partition: part.Partition, Entry: bytes.Clone(part.Entry), Sink: part.Sink}
		p.Entries = append(p.Entries, copies[i].Entry)
	}
	p.writes = append(p.writes, pendingWrite{copies, now})
	p.signal()
	return 0, nil
}

func (p *Peer) SubmitAtomic(_ context.Context, parts []partition.Part, _ []*partition.Sideload) (uint64, error) {
	if len(parts) > 1 {
		return 0, errors.New("a write to several Raft groups needs a transaction")
	}
	return p.SubmitAll(p.Now(), parts)
}

// Commit commits the n oldest pending writes, by applying them to the underlying standalone node
// and notifying their result callbacks.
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

// Fail completes the oldest pending write. Its parts in the given partitions fail with err, and its
// other parts are committed. If no partitions are given, all parts fail.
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

// Grant completes the i-th pending read barrier, or fails it if err is non-nil.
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

// Waiting returns the number of pending reads and writes.
func (p *Peer) Waiting() (reads, writes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.reads), len(p.writes)
}

// AutoComplete starts a goroutine that completes requests as they arrive, until the test finishes.
// It commits writes in order and grants reads in random order.
func (p *Peer) AutoComplete(t testing.TB, rng *rand.Rand) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	t.Cleanup(func() { cancel(); <-done })
	go func() {
		defer close(done)
		for {
			select {
			case <-ctx.Done():
				return
			case <-p.arrived:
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

// SetTopology replaces the topology with a copy of t. The copy is needed because the server reads
// the topology from its own goroutines, while the test may keep modifying t.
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

// TakeBarriers returns the read barriers requested since the previous call.
func (p *Peer) TakeBarriers() (barriers []ReadBarrier) {
	p.mu.Lock()
	defer p.mu.Unlock()
	barriers = p.barriers
	p.barriers = nil
	return barriers
}

// SplitMeter counts the call in Samples. It returns nil, which makes the engine report every
// request.
func (p *Peer) SplitMeter() *traffic.SplitMeter {
	p.Samples.Add(1)
	return nil
}
