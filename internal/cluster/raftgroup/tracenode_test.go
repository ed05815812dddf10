package raftgroup_test

import (
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/datadriven"
	"go.etcd.io/raft/v3/raftpb"

	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// traceNode is one node in a trace, a scripted Raft scenario from testdata/traces (see
// trace_test.go). It drives a Host and prints what the host does, so that the output can be
// compared with the trace file.
//
// A Host runs a node's Raft replicas but performs no I/O. Each call to Host.Work instead returns
// Effects: log records to sync, messages to send and snapshots to install. traceNode simulates the
// disk and the network that carry them out. The embedded trace holds what all nodes share, namely
// the clock, the messages in flight and the output.
type traceNode struct {
	*trace
	id       int
	isolated bool // whether it is isolated from all other nodes
	stalled  bool // whether its disk has stopped syncing
	h        *Host
	parts    map[uint32]*tracePartition
	fx       Effects
	leaseEnd int64    // as last printed
	lines    []string // buffered output lines
}

// tracePartition is the state machine (Machine) of a node's replica of one partition. It applies
// committed entries to a real key-value table. A snapshot of that state is held in memory as an
// image.
type tracePartition struct {
	machine // embedded for its snapshot support
	n       *traceNode
	// fork is a group that a split has created and that finishSplit has not started yet.
	fork    *statemachine.Group
	arrived *image // a received snapshot that awaits installation
	seen    printedState
}

// envelope is a message between two nodes. Exactly one of m, round and snapshot is set.
type envelope struct {
	from, to int
	group    uint32
	m        *raftpb.Message
	round    *Round
	snapshot *image
	request  SendSnapshot // set only for a snapshot
}

// isPlainHeartbeat reports whether the message is a heartbeat or heartbeat response that does not
// confirm a read.
func (l *envelope) isPlainHeartbeat() bool { return l.m != nil && IsPlainHeartbeat(l.m) }

func (l *envelope) isAppendResponse() bool { return l.m != nil && l.m.GetType() == raftpb.MsgAppResp }

func (l *envelope) isVoteRequest() bool {
	return l.m != nil && (l.m.GetType() == raftpb.MsgVote || l.m.GetType() == raftpb.MsgPreVote)
}

// host returns the node's Host and marks the node as the one that is currently running, so that
// trace.Read gives Raft this node's fixed election timeout.
func (n *traceNode) host() *Host {
	n.current = n
	return n.h
}

// add starts a replica with the replicated state g and the keys in t. If campaign is set, the
// replica starts an election without waiting for a timeout.
func (n *traceNode) add(g *statemachine.Group, t *store.Table, hard HardState, campaign bool) {
	p := &tracePartition{machine: machine{group: g, table: t}, n: n}
	n.parts[g.ID()] = p
	s := g.State()
	err := n.host().Add(RaftConfig{
		Group: g.ID(), Hard: hard, Conf: g.Configuration(), Machine: p, Applied: s.Index, AppliedTerm: s.Term, Packer: p.packer(), Campaign: campaign,
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

// work runs iterations, as package node would, until there is nothing left to do.
func (n *traceNode) work() {
	for again := true; again; {
		if err := n.host().Work(&n.fx); err != nil {
			n.t.Fatalf("node %d: %v", n.id, err)
		}
		// Print the results of committed entries after the commit itself.
		results := n.lines
		n.lines = nil
		n.printRecords()
		n.printChanges()
		n.printLease()
		n.lines = append(n.lines, results...)
		n.flush()
		n.post()
		// Simulate the disk, which syncs all record batches instantly unless it is stalled. A sync
		// can unblock more work, so it calls for another iteration.
		newest, durable := n.h.Batches()
		again = durable < newest && !n.stalled
		installs := slices.Clone(n.fx.Installs)
		for _, group := range n.fx.Changed {
			// Reject the proposals that were waiting for an election that another replica has won.
			n.host().Redirect(group)
		}
		n.fx.Reset()
		if !n.stalled {
			n.host().Persisted(newest)
		}
		for _, in := range installs {
			n.install(in)
		}
		n.finishSplit()
	}
	n.flush()
}

// post sends the messages that the last Work produced.
func (n *traceNode) post() {
	var sent []envelope
	for _, node := range slices.SortedFunc(maps.Keys(n.fx.Out), func(a, b ring.NodeID) int { return nodeIndex(a) - nodeIndex(b) }) {
		err := DecodeMessages(slices.Clone(n.fx.Out[node]), func(m *Message) {
			sent = append(sent, envelope{from: n.id, to: nodeIndex(node), group: m.Group, m: m.Raft, round: m.Round})
		})
		if err != nil {
			n.t.Fatal(err)
		}
	}
	for _, s := range n.fx.Snapshots {
		img := n.parts[s.Group].image()
		sent = append(sent, envelope{from: n.id, to: nodeIndex(s.Node), group: s.Group, snapshot: &img, request: s})
	}
	for i := range sent {
		if n.unreachable(&sent[i]) {
			n.printLost(&sent[i])
			continue
		}
		n.inFlight = append(n.inFlight, sent[i])
	}
}

// receive passes a message or snapshot to the host. A node without a replica first creates an empty
// one, unless the message is a vote request.
func (n *traceNode) receive(l *envelope) {
	if l.snapshot != nil {
		img := l.snapshot
		s := l.request
		if n.host().SnapshotArrived(nodeID(l.from), l.group, s.To, s.From, s.Term, img.state.Index, img.state.Term, img.conf) {
			n.parts[l.group].arrived = img
		}
		// Report a successful transfer to the sender, whether or not the snapshot was accepted.
		sender := n.nodes[l.from-1]
		sender.host().SnapshotSent(l.group, s.To, true)
		sender.work()
		return
	}
	if l.m != nil && n.parts[l.group] == nil && !l.isVoteRequest() && l.group == testGroup {
		n.add(statemachine.NewGroup(types.Table(), l.group, statemachine.State{}), table(n.t), HardState{Replica: uint64(n.id)}, false)
		n.printf("begins a replica without data")
		n.flush()
	}
	n.host().Receive(nodeID(l.from), &Message{Group: l.group, Raft: l.m, Round: l.round})
}

// install replaces a replica's state and keys with the snapshot that it has received, and reports
// the completion to the host.
func (n *traceNode) install(in Install) {
	p := n.parts[in.Group]
	img := p.arrived
	g, err := statemachine.RestoreGroup(types.Table(), in.Group, img.state, img.replicated)
	if err != nil {
		n.t.Fatal(err)
	}
	p.group = g
	p.arrived = nil
	p.table.Clear()
	for i := range img.entries {
		if err := p.table.Load(&img.entries[i]); err != nil {
			n.t.Fatal(err)
		}
	}
	n.host().Installed(in.Group, in.Index, in.Term)
	n.printf("has the state at index %d: %s", in.Index, p.contents())
}

// finishSplit starts the replica of a partition that a split has just created, and moves that
// partition's keys to it.
func (n *traceNode) finishSplit() {
	for _, p := range n.parts {
		if p.fork == nil {
			continue
		}
		f := p.fork
		t := table(n.t)
		moved := p.group.Moved()
		p.fork = nil
		img := p.image()
		for i := range img.entries {
			if !moved(img.entries[i].Key) {
				continue
			}
			if err := t.Load(&img.entries[i]); err != nil {
				n.t.Fatal(err)
			}
			h := p.table.Hash(img.entries[i].Key)
			s := p.table.Stripe(h)
			s.Lock()
			s.Delete(h, img.entries[i].Key)
			s.Unlock()
		}
		// The parent's leader immediately campaigns in the new group.
		leads := n.h.ReplicaState(p.group.ID()).Leads
		s := f.State()
		n.add(f, t, HardState{Replica: uint64(n.id), Term: s.Term, Commit: s.Index}, leads)
		n.printf("splits: partition %d keeps %s, partition %d has %s",
			p.group.ID(), p.contents(), f.ID(), n.parts[f.ID()].contents())
		return
	}
}

func (n *traceNode) campaign() {
	if err := n.h.Campaign(testGroup); err != nil {
		n.t.Fatal(err)
	}
	n.work()
}

func (n *traceNode) read(lease bool) {
	c := client{n, "the read"}
	// A valid lease lets the leader serve the read without contacting its followers.
	if lease && n.h.LeaseEnd(testGroup) > n.now {
		c.Done()
	} else if !n.host().Read(testGroup, c) {
		c.Failed(ErrNotLeader)
	}
	n.work()
}

func (n *traceNode) compact() { n.h.Compact(testGroup) }

// reconfigure proposes a membership change, given arguments such as add=4 promote=4 remove=1.
func (n *traceNode) reconfigure(args []datadriven.CmdArg) {
	var c Change
	for _, a := range args {
		for _, v := range a.Vals {
			id := uint64(n.number(v))
			switch a.Key {
			case "add":
				c.Add = append(c.Add, Replica{id, nodeID(int(id)), Learner})
			case "promote":
				c.Promote = append(c.Promote, id)
			case "remove":
				c.Remove = append(c.Remove, id)
			default:
				n.t.Fatalf("reconfigure: unknown argument %s", a.Key)
			}
		}
	}
	if err := n.host().Reconfigure(testGroup, c); err != nil {
		n.printf("refuses the change: %v", err)
	}
	n.work()
}

func (p *tracePartition) Apply(index, term uint64, e []byte, w Waiter) error {
	sink, _ := w.(command.Sink)
	err := p.group.Apply(p.table, index, term, e, sink)
	if f := p.group.Fork(); f != nil {
		p.fork = f
	}
	return err
}

func (p *tracePartition) Advance(index, term uint64, conf *Configuration) {
	p.group.Advance(index, term, conf)
	if conf != nil {
		p.n.printf("applies the configuration: %s", members(conf))
	}
}

// printLease prints any change to the node's lease.
func (n *traceNode) printLease() {
	end := n.h.LeaseEnd(testGroup)
	switch {
	case end > n.leaseEnd:
		n.printf("has a lease for %d ms", end-n.now)
	case end == 0 && n.leaseEnd > n.now:
		n.printf("gives up its lease")
	}
	n.leaseEnd = end
}

func (p *tracePartition) contents() string {
	all := []string{}
	for k, v := range contents(p.table) {
		all = append(all, k+"="+v)
	}
	if len(all) == 0 {
		return "nothing"
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// client is a Waiter that prints the outcome of a request.
type client struct {
	n       *traceNode
	request string
}

func (c client) Result(int, *command.Result) {}
func (c client) Done()                       { c.n.printf("answers the client: OK, %s", c.request) }
func (c client) Failed(err error) {
	what := map[error]string{
		ErrNotLeader: "was not and will not be executed", ErrUnknown: "may or may not be executed", ErrTimeout: "was not executed: there is no leader",
		statemachine.ErrMoved: "was not executed: the key belongs to the new partition",
	}[err]
	c.n.printf("answers the client: ERROR, %s %s", c.request, what)
}
