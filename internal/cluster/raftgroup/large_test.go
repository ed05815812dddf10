package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestLargeAppend_IsNotRepeatedWhileItIsOnItsWay(t *testing.T) {
	b := newByHand(t, voters(3), nil)
	b.pass(1000)
	b.lead()
	b.ack()
	b.h.Unreachable(nodeID(2)) // Raft probes it from now on
	b.out = nil
	entry := make([]byte, 2*largeEntry)
	if !b.h.Propose(Proposal{Group: 1, Entry: entry}) {
		t.Fatal("not the leader")
	}
	b.work()
	appends := func() (n int) {
		for _, m := range b.out {
			if m.GetType() == raftpb.MsgApp && m.GetTo() == 2 && len(m.GetEntries()) == 1 && len(m.GetEntries()[0].GetData()) == len(entry) {
				n++
			}
		}
		return n
	}
	answer := func() { b.hear(newMessage(raftpb.MsgHeartbeatResp, 2, b.status().Term)); b.work() }
	for range 10 {
		answer()
	}
	if n := appends(); n != 1 {
		t.Errorf("sent %d times while it was under way", n)
	}
	b.h.Unreachable(nodeID(2)) // the connection is lost, and the append with it
	answer()
	if n := appends(); n != 2 {
		t.Errorf("sent %d times after it was lost once", n)
	}
}
