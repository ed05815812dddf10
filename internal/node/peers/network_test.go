package peers

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// testNode is a minimal node that consists of a Network, which carries messages between nodes, a
// Gossip, which broadcasts the node's status flags and the Raft groups it leads, and an initially
// empty Raft loop. The node handles calls only while ready is set.
//
// Tests that start nodes run in bubble.Test, which provides a fake clock and a simulated network.
type testNode struct {
	*Gossip
	ready atomic.Bool
}

// noopSupervisor is a raftgroup.Supervisor that does nothing.
type noopSupervisor struct{ raftgroup.Supervisor }

func (noopSupervisor) Maintain()      {}
func (noopSupervisor) Changed(uint32) {}

// startNodes starts count nodes and waits until they are ready and know each other's leaders. Node
// i is the only voter and the leader of partition i. register is called for each node before it
// listens, and may add handlers.
func startNodes(t *testing.T, count int, register func(*Network)) []*testNode {
	state := &meta.State{}
	var nodes []*testNode
	for i := range count {
		n := new(testNode)
		self := meta.NodeInfo{ID: ring.NodeID{byte(i + 1)}, Boot: 1}
		network := NewNetwork(self, metagroup.New(nil, nil, func() int64 { return 1 }), NewStates(), n.ready.Load, n.ready.Load)
		n.Gossip = NewGossip(GossipConfig{
			// count+1 groups: one partition per node, plus the meta group.
			Network: network, Loop: runLoop(t), Leaders: NewLeaders(self.ID, count+1), Own: new(Own),
			LeadersChanged: func() {}, PeerOverMemory: func() {},
		})
		register(network)
		err := network.Listen(transport.Options{
			Cluster: ring.NodeID{9}, Listen: "127.0.0.1:0", Network: bubble.Network(t), Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { network.Close() })
		state.Members = append(state.Members,
			meta.Member{NodeInfo: meta.NodeInfo{ID: self.ID, Boot: 1, PeerAddr: network.PeerAddr()}})
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		// Give every node the same member list, so that they can dial each other.
		n.Network.meta.Bootstrap(state, raftgroup.Alone(n.Leaders.Self()))
		n.ready.Store(true)
	}
	for i, n := range nodes {
		n.lead(t, uint32(i+1))
	}
	for _, n := range nodes {
		for i, other := range nodes {
			suite.Eventually(t, "each node knows the leaders of the others", func() bool {
				leader, _ := n.Leaders.Get(uint32(i + 1))
				return n == other || leader == other.Leaders.Self()
			})
		}
	}
	return nodes
}

// emptyMachine is a stub state machine for a group that receives no writes.
type emptyMachine struct{ raftgroup.Machine }

func (emptyMachine) Advance(uint64, uint64, *raftgroup.Configuration) {}

// lead creates a group with n as its only voter, waits until n leads it, and notifies the peers.
func (n *testNode) lead(t *testing.T, group uint32) {
	var status raftgroup.Status
	n.Loop.DoAndWait(func() {
		err := n.Loop.Host().Add(raftgroup.RaftConfig{
			Group: group, Conf: raftgroup.Alone(n.Leaders.Self()), Machine: emptyMachine{}, Campaign: true,
			Hard: raftgroup.HardState{Replica: raftgroup.FirstReplica},
		})
		if err != nil {
			t.Error(err)
		}
	})
	suite.Eventually(t, "the node leads its group", func() bool {
		n.Loop.DoAndWait(func() { status, _ = n.Loop.Host().Status(group) })
		return status.Leads
	})
	n.Loop.Do(n.Broadcast)
}

// runLoop starts a Raft loop on an in-memory log. The loop stops when the test ends.
func runLoop(t *testing.T) *raftgroup.Loop {
	log, err := wal.Open(wal.Options{FS: vfs.NewMem(), Dir: "log", SegmentBytes: 256 << 10}, func(wal.Record) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	loop := raftgroup.NewLoop(raftgroup.Options{})
	go loop.Run(t.Context().Done(), raftgroup.Environment{Log: log, Supervisor: noopSupervisor{}})
	t.Cleanup(func() {
		<-loop.Done()
		log.Close()
	})
	return loop
}

// Each node replies to the call with the first byte of its ID. The first node is the caller and the
// third is not ready, so only the second should reply.
func TestNetwork_CallReachesItsHandlerOnlyOnANodeThatIsReady(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := startNodes(t, 3, func(n *Network) { n.HandleCall(CallUsage, ReplyJSON(func() byte { return n.Self()[0] })) })
		caller := nodes[0].Network
		second := nodes[1].Network.Self()
		nodes[2].ready.Store(false)
		if got := caller.CallAll(t.Context(), CallUsage, nil); len(got) != 1 || string(got[second]) != "2" {
			t.Errorf(`CallAll = %q, want only the reply "2" from the second node`, got)
		}
		// No node has registered a handler for CallWrites.
		if _, err := caller.CallNode(t.Context(), second, CallWrites, nil); err == nil || !strings.Contains(err.Error(), "unknown call") {
			t.Errorf("call without a handler returned %v, want an unknown call error", err)
		}
	})
}

// The steps set and clear flags on one node, in order, and check the flags that its peer sees.
// DiskStalled is a local flag, which peers see only as Declining (the node declines leadership).
// DiskFull is also sent as itself.
func TestGossip_PeersLearnOnlyThatANodeDeclinesAndNotWhy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := startNodes(t, 2, func(*Network) {})
		from := nodes[0]
		to := nodes[1]
		for _, c := range []struct {
			flag uint16
			on   bool
			want uint16
		}{
			// Each row sets (true) or clears (false) a flag, and lists all flags that the peer must
			// then see.
			{DiskStalled, true, Declining},
			{DiskFull, true, Declining | DiskFull},
			{DiskStalled, false, Declining | DiskFull},
			{DiskFull, false, 0},
		} {
			from.Loop.DoAndWait(func() { from.SetFlag(c.flag, c.on) })
			suite.Eventually(t, "the peer sees the expected flags",
				func() bool { return to.states.Flags(from.Leaders.Self()) == c.want })
		}
	})
}

func TestOwn_ReportsOnlyImpededWithoutAnotherReasonToDecline(t *testing.T) {
	for _, c := range []struct {
		flags, want uint16
	}{
		{0, 0},
		{Impeded, Declining | OnlyImpeded},
		{Impeded | Pressure, Declining | OnlyImpeded | Pressure},
		{Impeded | DiskStalled, Declining},
		{Impeded | DiskFull, Declining | DiskFull},
		{Impeded | RolledBack, Declining},
	} {
		var own Own
		own.flags.Store(uint32(c.flags))
		if got := own.reported(); got != c.want {
			t.Errorf("reported() with flags %#x = %#x, want %#x", c.flags, got, c.want)
		}
	}
}

func TestLeaders_HighestTermWins(t *testing.T) {
	self := ring.NodeID{1}
	other := ring.NodeID{2}
	l := NewLeaders(self, 1)
	// Set takes a group, a term and a leader, and reports whether the table changed. Once self
	// leads group 0 in term 5, nothing from term 4 may change that.
	if !l.Set(0, 5, self) || l.Set(0, 4, other) || l.Clear(0, 4) || !l.IsSelf(0) {
		t.Error("an update from an earlier term replaced the leader, want it ignored")
	}
	// Term 6 may replace the leader and then clear it. Group 1 is outside this one-group table.
	if !l.Set(0, 6, other) || l.NoOther(0) || !l.Clear(0, 6) || !l.NoOther(0) || l.Set(1, 1, other) {
		t.Error("an update from a later term was ignored, or an update for an unknown group was accepted")
	}
}

// A corruption report must take effect only after CorruptionReportDelay. A leader does not notice
// immediately that its other voters are gone. If it proposed removing the replica right away, the
// proposal would stay in its log and remove the replica after its files had been restored.
func TestStates_CorruptionReportTakesEffectAfterDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewStates()
		r := raftgroup.Replica{ID: 7, Node: ring.NodeID{9}}
		s.Connected(r.Node, 1)
		s.SetCorrupt(r.Node, map[uint32]uint64{1: 7})
		// The peer has reported replica 7 of group 1. Just before the delay ends, it repeats the
		// report, which must not restart the delay. Calling Connected keeps the peer from becoming
		// silent.
		time.Sleep(CorruptionReportDelay - time.Millisecond)
		s.Connected(r.Node, 1)
		s.SetCorrupt(r.Node, map[uint32]uint64{1: 7}) // reports are repeated every second
		if s.IsCorrupt(1, r) {
			t.Error("IsCorrupt = true before the delay has passed, want false")
		}
		time.Sleep(time.Millisecond)
		if !s.IsCorrupt(1, r) || s.IsCorrupt(2, r) || s.IsCorrupt(1, raftgroup.Replica{ID: 8, Node: r.Node}) {
			t.Error("after the delay, want IsCorrupt = true for the reported replica and false for others")
		}
		// The report stops counting when the peer falls silent.
		time.Sleep(SilentMs * time.Millisecond)
		if s.IsCorrupt(1, r) {
			t.Error("IsCorrupt = true for a silent node, want false")
		}
		s.Connected(r.Node, 1)
		// The peer is back, but now reports no corrupt replicas.
		s.SetCorrupt(r.Node, nil)
		if s.IsCorrupt(1, r) {
			t.Error("IsCorrupt = true after the node withdrew its report, want false")
		}
	})
}
