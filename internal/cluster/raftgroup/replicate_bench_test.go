package raftgroup

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// BenchmarkReplicate measures the CPU cost of consensus. A Host runs one node's replicas of many
// Raft groups. It performs no I/O itself, but returns the log records to sync and the messages to
// send as Effects, so the benchmark can simulate the disks and the network with a latency of one
// step (see benchCluster.step).
//
// Three hosts each lead a third of the groups, and each caller waits for one write before it issues
// the next. One operation is one write, including the work on all three hosts but excluding the
// state machine.
func BenchmarkReplicate(b *testing.B) {
	for _, callers := range []int{64, 1024} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			// The callers are spread evenly over 64 groups.
			c := newBenchCluster(b, 64)
			c.electLeaders(b)
			for i := range callers {
				c.callers = append(c.callers, &benchCaller{c: c, group: uint32(i%len(c.leaders)) + 1})
			}
			// Done queues the caller for its next write, which here is its first.
			for _, w := range c.callers {
				w.Done()
			}
			c.writes = 0
			c.messages = 0
			steps := 0
			b.ReportAllocs()
			b.ResetTimer()
			for c.writes < b.N {
				c.step(b)
				steps++
			}
			b.ReportMetric(float64(c.messages)/float64(c.writes), "messages/op")
			b.ReportMetric(float64(c.writes)/float64(steps), "writes/step")
		})
	}
}

// benchCluster is a cluster of three hosts that run on one goroutine.
type benchCluster struct {
	nodes    [3]*benchNode
	leaders  []int // node index of each group's leader, indexed by group-1
	callers  []*benchCaller
	ready    []*benchCaller
	writes   int
	messages int
}

// benchNode is one host with its simulated disk and network. Frames that are sent to it during a
// step collect in nextInbox, which becomes the inbox of the next step.
type benchNode struct {
	host             *Host
	fx               Effects
	batch            uint64 // the batch of records being synced
	inbox, nextInbox []benchFrame
}

type benchFrame struct {
	from  ring.NodeID
	frame []byte
}

// benchCaller is a client that issues writes sequentially.
type benchCaller struct {
	c     *benchCluster
	group uint32
}

func (w *benchCaller) Failed(err error) { panic(err) }
func (w *benchCaller) Done() {
	w.c.writes++
	w.c.ready = append(w.c.ready, w)
}

// benchMachine is a Machine that does nothing.
type benchMachine struct{}

func (benchMachine) Apply(uint64, uint64, []byte, Waiter) error { return nil }
func (benchMachine) Advance(uint64, uint64, *Configuration)     {}
func (benchMachine) ClientError(err error) error                { return err }

func newBenchCluster(b *testing.B, groups int) *benchCluster {
	c := &benchCluster{leaders: make([]int, groups)}
	conf := &Configuration{}
	for i := range c.nodes {
		conf.Voters = append(conf.Voters, uint64(i+1))
		conf.nodes = append(conf.nodes, replicaNode{uint64(i + 1), nodeID(i)})
	}
	for i := range c.nodes {
		n := &benchNode{
			host: NewHost(Options{TickMs: 50, ElectionTicks: 10, HeartbeatTicks: 2, KeepBytes: 256 << 10,
				CatchUpBytes: 256 << 20, Seed: 1}, 0),
		}
		// Skip the period after startup during which a host does not vote.
		n.host.Now(10_000)
		for g := range groups {
			c.leaders[g] = g % len(c.nodes)
			err := n.host.Add(RaftConfig{Group: uint32(g + 1), Hard: HardState{Replica: uint64(i + 1)}, Conf: conf, Machine: benchMachine{}})
			if err != nil {
				b.Fatal(err)
			}
		}
		c.nodes[i] = n
	}
	return c
}

// electLeaders makes each group elect its designated leader.
func (c *benchCluster) electLeaders(b *testing.B) {
	for g, leader := range c.leaders {
		if err := c.nodes[leader].host.replicas[uint32(g+1)].rn.Campaign(); err != nil {
			b.Fatal(err)
		}
		c.nodes[leader].host.replicas[uint32(g+1)].markDirty()
	}
	for range 100 {
		c.step(b)
	}
	for g, leader := range c.leaders {
		if s, _ := c.nodes[leader].host.Status(uint32(g + 1)); !s.Leads {
			b.Fatalf("group %d is not led by node %d", g+1, leader)
		}
	}
}

// step runs one iteration on every node. Messages and records from the previous step have been
// delivered and are durable by then.
func (c *benchCluster) step(b *testing.B) {
	for _, w := range c.ready {
		entry := make([]byte, 160)
		c.nodes[c.leaders[w.group-1]].host.Propose(Proposal{Group: w.group, Entry: entry, Waiter: w})
	}
	c.ready = c.ready[:0]
	for i, n := range c.nodes {
		if n.batch != 0 {
			n.host.Persisted(n.batch)
			n.batch = 0
		}
		for _, d := range n.inbox {
			err := DecodeMessages(d.frame, func(m *Message) {
				c.messages++
				n.host.Receive(d.from, m)
			})
			if err != nil {
				b.Fatal(err)
			}
		}
		n.inbox = n.inbox[:0]
		if err := n.host.Work(&n.fx); err != nil {
			b.Fatal(err)
		}
		n.batch = n.fx.Batch
		for to, frame := range n.fx.Out {
			if len(frame) > 0 {
				// The first byte of a test node's ID is its index.
				peer := c.nodes[to[0]]
				peer.nextInbox = append(peer.nextInbox, benchFrame{nodeID(i), append([]byte(nil), frame...)})
			}
		}
		n.fx.Reset()
	}
	for _, n := range c.nodes {
		n.inbox, n.nextInbox = n.nextInbox, n.inbox
		for _, r := range n.host.order {
			// The benchmark never ticks, so it must discard applied entries itself.
			r.compact(r.applied)
		}
	}
}
