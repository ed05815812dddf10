package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// peers.Gossip calls Status between Receive and Work, when Raft may already have seen a later term.
// Status must not combine that term with the old leader role.
func TestStatus_NeverReportsLeadershipInAnotherLeadersTerm(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	// Let one second pass, and then make replica 1 the leader of three voters.
	b.runTicks(1000)
	term := b.becomeLeader()
	b.ack()
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, term+1)) // replica 2 is now the leader
	// Work has deliberately not run since the heartbeat. Status may report either the old
	// leadership in the old term or no leadership at all.
	if s := b.status(); s.Leads && s.Term != term {
		t.Errorf("the replica was the leader in term %d, but Status() reports it as the leader in term %d",
			term, s.Term)
	}
}
