package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// A host handles a message in two steps: Receive passes it to Raft, and Work later acts on the
// resulting state changes. A node may call Status in between, to tell its peers which groups it
// leads. If Status combined Raft's new term with the old role, a deposed leader would claim to lead
// its successor's term.
//
// The harness runs replica 1 of three, and the test plays the other two.
func TestStatus_NeverReportsLeadershipInAnotherLeadersTerm(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	// Let one second pass, elect replica 1, and have replica 2 acknowledge its log.
	b.runTicks(1000)
	term := b.becomeLeader()
	b.ack()
	// Deliver a heartbeat from replica 2 in the next term, which deposes replica 1. receive does
	// not call Work.
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, term+1))
	// Work has deliberately not run since the heartbeat. Status may report either the old
	// leadership in the old term or no leadership at all.
	if s := b.status(); s.Leads && s.Term != term {
		t.Errorf("the replica was the leader in term %d, but Status() reports it as the leader in term %d",
			term, s.Term)
	}
}
