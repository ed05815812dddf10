//go:build integration || long

package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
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
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// peer stands in for one node of a cluster. The data is that of a lone node, but who
// leads what, when writes are committed and when reads have leave is up to the test.
type peer struct {
	*node.Node
	transferring atomic.Bool  // it has given up its leaderships, and still takes writes
	samples      atomic.Int64 // requests that were reported for automatic splits

	name      string // its identity; "": the inner node's
	mu        sync.Mutex
	leaders   map[int]error // by partition: what Leader says; missing: this node leads
	missing   map[int]bool  // partitions of which it has no replica
	recheck   error         // what EndRead says
	quiet     bool          // asked is not kept
	atOnce    bool          // read barriers complete before BeginRead returns
	asked     []askedRead
	reads     []partition.ReadWaiter // that wait for leave
	writes    []pendingWrite         // that wait to be committed
	entries   [][]byte               // of all writes
	topology  wire.Topology
	version   uint64
	onChange  func()
	admin     func(request []byte) ([]byte, error)
	something chan struct{} // capacity 1: reads or writes have come
}

type askedRead struct {
	partition int
	level     wire.Consistency
	arg       uint64
}

type pendingWrite struct {
	parts []partition.Part
	now   int64
}

func newPeer() *peer {
	return &peer{leaders: map[int]error{}, missing: map[int]bool{}, something: make(chan struct{}, 1)}
}

// at has another node lead partitions.
func (p *peer) elsewhere(addr string, partitions ...int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range partitions {
		p.leaders[n] = &partition.NotLeaderError{Partition: n, Addr: addr}
	}
}

// leaderless has nobody lead a partition.
func (p *peer) leaderless(number int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leaders[number] = partition.NoLeaderError(number)
}

func (p *peer) Identity() (nodeID, clusterID string) {
	nodeID, clusterID = p.Node.Identity()
	if p.name != "" {
		nodeID = p.name
	}
	return nodeID, clusterID
}

func (p *peer) Clustered() bool { return true }

func (p *peer) Leader(q *partition.Partition) error {
	if p.transferring.Load() {
		return partition.ErrTransferring
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leaders[q.Number]
}

func (p *peer) Leads(q *partition.Partition) bool { return p.Leader(q) == nil }

func (p *peer) HasReplica(q *partition.Partition) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.missing[q.Number]
}

func (p *peer) BeginRead(q *partition.Partition, level wire.Consistency, arg uint64, w partition.ReadWaiter) (partition.ReadGrant, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.quiet && w != nil {
		p.asked = append(p.asked, askedRead{q.Number, level, arg})
	}
	err := p.leaders[q.Number]
	switch {
	case level >= wire.SessionReads && !p.missing[q.Number]:
		return partition.ReadGrant{Level: level, Recheck: true}, nil
	case level >= wire.SessionReads && err == nil:
		return partition.ReadGrant{}, partition.ErrNotHere
	case err != nil:
		return partition.ReadGrant{}, err
	case level == wire.Lease:
		return partition.ReadGrant{Level: wire.Lease, Recheck: true}, nil
	}
	if p.atOnce {
		w.Done()
	} else {
		p.reads = append(p.reads, w)
		p.signal()
	}
	return partition.ReadGrant{Level: wire.Linearizable, Wait: true}, nil
}

func (p *peer) EndRead(*partition.Partition, partition.ReadGrant) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.recheck
}

func (p *peer) signal() {
	select {
	case p.something <- struct{}{}:
	default:
	}
}

func (p *peer) Submit(q *partition.Partition, now int64, entry []byte, sink partition.Waiter) (uint64, error) {
	return p.SubmitAll(now, []partition.Part{{Partition: q, Entry: entry, Sink: sink}})
}

func (p *peer) SubmitAll(now int64, parts []partition.Part) (uint64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := make([]partition.Part, len(parts))
	for i, part := range parts {
		if err := p.leaders[part.Partition.Number]; err != nil {
			return 0, err
		}
		own[i] = partition.Part{Partition: part.Partition, Entry: bytes.Clone(part.Entry), Sink: part.Sink}
		p.entries = append(p.entries, own[i].Entry)
	}
	p.writes = append(p.writes, pendingWrite{own, now})
	p.signal()
	return 0, nil
}

func (p *peer) SubmitAtomic(_ context.Context, parts []partition.Part, _ []*partition.Sideload) (uint64, error) {
	if len(parts) > 1 {
		return 0, errors.New("a write to several Raft groups needs a transaction")
	}
	return p.SubmitAll(p.Now(), parts)
}

// commit commits the first n writes that wait.
func (p *peer) commit(n int) {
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

// fail has parts of the first write that waits fail, and commits the others.
func (p *peer) fail(err error, partitions ...int) {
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

// grant gives a read that waits leave, or refuses it.
func (p *peer) grant(i int, err error) {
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

// waiting is how many reads and writes wait.
func (p *peer) waiting() (reads, writes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.reads), len(p.writes)
}

// work commits writes in order and grants reads in any order as they come, until the
// test ends.
func (p *peer) work(t testing.TB, rng *rand.Rand) {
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
			for reads, writes := p.waiting(); reads+writes > 0; reads, writes = p.waiting() {
				if writes > 0 && (reads == 0 || rng.IntN(2) == 0) {
					p.commit(1)
				} else {
					p.grant(rng.IntN(reads), nil)
				}
			}
		}
	}()
}

func (p *peer) Topology() (*wire.Topology, uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.topology.Nodes) == 0 {
		return p.TopologyCache().Topology()
	}
	t := p.topology
	return &t, p.version
}

func (p *peer) KeyspaceEvents() string { return p.TopologyCache().KeyspaceEvents() }

func (p *peer) OnTopology(f func()) { p.onChange = f }

// change replaces the topology with a copy of t. The server reads it on goroutines of its
// own, while the test may go on changing t.
func (p *peer) change(t wire.Topology) {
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

func (p *peer) Admin(_ context.Context, request []byte) ([]byte, error) {
	if p.admin == nil {
		return nil, nodeapi.ErrNotClustered
	}
	return p.admin(request)
}

// levels returns the levels that reads have asked for since it was last called.
func (p *peer) levels() (asked []askedRead) {
	p.mu.Lock()
	defer p.mu.Unlock()
	asked = p.asked
	p.asked = nil
	return asked
}

// clustered is a harness whose node has peers.
func clustered(t testing.TB, o harnessOptions) (*harness, *peer) {
	o.peer = newPeer()
	return newHarness(t, o), o.peer
}

// withProxy gives a server the proxy of a node with a peer address. It never reaches the cluster.
func withProxy(t testing.TB, o *Options) {
	o.Cluster = proxy.New(proxy.Options{
		Open: func(ctx context.Context) (proxy.Client, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
		RequestTimeout: timeout, MaxRequests: 100,
	})
	t.Cleanup(func() { o.Cluster.Close() })
}

// SplitMeter returns nil, so the engine reports every request.
func (p *peer) SplitMeter() *traffic.SplitMeter {
	p.samples.Add(1)
	return nil
}

// input gives the session input and returns what is ready, without waiting.
func (c *testConn) input(data string) string {
	c.ses.Input([]byte(data))
	c.bring()
	return c.take()
}

// bring takes delivered waits to the session and lets it go on.
func (c *testConn) bring() {
	for {
		select {
		case w := <-c.delivered:
			c.ses.Complete(w)
			continue
		default:
		}
		if !c.ses.CanResume() {
			return
		}
		c.ses.Resume()
	}
}

// ready returns what has become ready by what the test has done to the node.
func (c *testConn) ready() string {
	c.bring()
	return c.take()
}

// keyIn returns a key of a partition of the harness.
func (h *harness) keyIn(partition int) string {
	for i := range 1 << 16 {
		if key := fmt.Sprint("k", i); h.engine().partition([]byte(key)).Number == partition {
			return key
		}
	}
	h.t.Fatalf("no key of partition %d", partition)
	return ""
}
