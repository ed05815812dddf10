package raftgrader

import (
	"fmt"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file tests the sessions of steps 13 and 16 without a cluster. That allows far longer
// histories, as well as writes with identical data, which a cluster's checks cannot tell apart.

// The requests for a stateMachine.
type (
	// committedWrite is applied as the next entry of the log.
	committedWrite struct {
		client uint64
		seq    int
	}
	// transfer replaces the node with one that has loaded its snapshot. It does nothing before step 16.
	transfer struct{}
)

const sessionData = "delete a"

func (w committedWrite) String() string {
	return fmt.Sprintf("applies %q from client %d, seq %d", sessionData, w.client, w.seq)
}

func (transfer) String() string { return "is replaced by a node that loads its snapshot" }

// sessionPlan returns a plan in which retries arrive after a long history of identical writes.
func sessionPlan(length int) simulator.Plan {
	first := []committedWrite{{1, 1}, {2, 1}, {2, 2}}
	load := simulator.Workload{
		Text: "a new client and client 2 write in every tick",
		Round: func(round int, request func(int, any)) {
			request(1, committedWrite{uint64(2 + round), 1})
			request(1, committedWrite{2, 2 + round})
		},
	}
	s := &script{now: 1}
	for _, w := range first {
		s.ask(1, w).wait(1)
	}
	s.work(load, length)
	// A simple encoding of even more sessions could take so long that it looks like an endless loop.
	if length <= simulator.Longer {
		s.ask(1, transfer{})
	}
	for _, w := range first {
		s.wait(1).ask(1, w)
	}
	// A solution that evicts arbitrary sessions may have kept the first ones.
	retries := simulator.Workload{
		Text:  "the other clients retry their writes",
		Round: func(round int, request func(int, any)) { request(1, committedWrite{uint64(2 + round), 1}) },
	}
	return s.wait(1).work(retries, length).plan(1)
}

// stateMachine is a simulator.System with a single node that only applies writes.
type stateMachine struct {
	*simulator.World
	parts     raft.Parts
	core      *raft.Core
	sessions  raft.Sessions
	snapshots raft.Snapshots // nil before step 16

	lastSeq map[uint64]int // by client
}

func newStateMachine(parts raft.Parts) simulator.Build {
	return func(w *simulator.World) simulator.System {
		return &stateMachine{World: w, parts: parts, lastSeq: map[uint64]int{}}
	}
}

func (m *stateMachine) Start(int) {
	m.core = &raft.Core{
		ID: 1, Nodes: 3, Rand: rand.New(rand.NewPCG(0, 0)),
		State: raft.State{Term: 1, Log: []raft.Entry{{}}},
	}
	if m.parts.Snapshots == nil {
		m.sessions = m.parts.Sessions()
		return
	}
	m.snapshots = m.parts.Snapshots(m.core)
	m.sessions = m.snapshots
}

func (m *stateMachine) Tick(int)                  {}
func (m *stateMachine) Receive(int, int, any)     {}
func (m *stateMachine) State(int) simulator.State { return simulator.State{} }

func (m *stateMachine) Request(_ int, request any) {
	if w, ok := request.(committedWrite); ok {
		m.apply(w)
	} else if m.snapshots != nil {
		m.transfer()
	}
}

// replyToSeq returns the result of executing a write. It differs between consecutive writes, and does
// not always have the status OK.
func replyToSeq(seq int) protocol.Reply {
	if seq%2 == 1 {
		return protocol.Reply{Status: protocol.NotFound}
	}
	return protocol.Reply{Status: protocol.OK, Value: fmt.Sprint(seq)}
}

func (m *stateMachine) apply(w committedWrite) {
	command := raft.Command{Origin: 1, Client: w.client, Seq: w.seq, Data: sessionData}
	if m.snapshots != nil {
		m.core.Log = append(m.core.Log, raft.Entry{Term: 1, Command: command})
		m.core.Commit++
	}
	want := replyToSeq(w.seq)
	executed := false
	got := m.sessions.Apply(command, func() protocol.Reply {
		executed = true
		return want
	})
	last := m.lastSeq[w.client]
	once, sameReply := RuleOnce, RuleSameReply
	if m.core.Snapshot.Index > 0 {
		once, sameReply = RuleKeepSessions, RuleKeepSessions
	}
	switch {
	case w.seq > last && !executed:
		m.Fail(RuleExecute, "The node skipped the write with seq %d from client %d. An earlier write had the same "+
			"data, but only Client and Seq identify a retry.", w.seq, w.client)
	case w.seq <= last && executed:
		m.Fail(once, "The node executed the write with seq %d from client %d a second time. It has applied writes "+
			"from %d clients, and must remember all of them, because a retry can be arbitrarily late.",
			w.seq, w.client, len(m.lastSeq))
	case w.seq >= last && got != want:
		m.Fail(sameReply, "The write with seq %d from client %d returned %v, but executing it returns %v. Keep the "+
			"whole reply, including its Status, until that client writes again.", w.seq, w.client, got, want)
	}
	m.lastSeq[w.client] = max(last, w.seq)
}

// transfer takes a snapshot, and restores it into a new instance of the student's part.
func (m *stateMachine) transfer() {
	applied := m.core.Commit
	snapshot, taken := m.snapshots.Compact(applied, func() string { return "" })
	if !taken {
		// The cluster's checks report a part that does not compact.
		return
	}
	log := m.core.Log
	m.Start(1)
	m.core.Log = log
	m.core.Snapshot = snapshot
	m.core.Commit = applied
	m.snapshots.Restore(snapshot.Sessions)
	for _, entry := range log[snapshot.Index+1:] {
		m.sessions.Apply(entry.Command, func() protocol.Reply { return replyToSeq(entry.Command.Seq) })
	}
}
