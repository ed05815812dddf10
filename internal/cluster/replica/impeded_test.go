package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// deafen lets time pass in which replica 2 answers heartbeats and nothing else, as when a network drops large packets.
func (b *byHand) deafen(ms int64) {
	for end := b.now + ms; b.now < end; {
		b.pass(50)
		b.beat()
	}
}

func TestLeader_ThatCannotCommitGivesUpItsGroupAndPausesLongerEachTime(t *testing.T) {
	b := newByHand(t, voters(3), nil)
	b.pass(1000)
	for _, pause := range []int64{firstPauseMs, 2 * firstPauseMs} {
		b.lead()
		b.ack()
		b.deafen(2 * impededMs)
		if !b.status().Leads || b.h.Impeded() {
			t.Fatal("it gives up although there is nothing to commit")
		}
		if !b.h.Propose(testGroup, make([]byte, 16), nil, false) {
			t.Fatal("it does not lead")
		}
		b.deafen(impededMs / 2)
		if !b.status().Leads {
			t.Fatal("it gives up too early")
		}
		b.deafen(impededMs)
		if b.status().Leads || !b.h.Impeded() {
			t.Fatal("it leads on, and nothing can be committed")
		}
		b.out = nil
		b.deafen(pause - 2*impededMs)
		for _, m := range b.out {
			if m.GetType() == raftpb.MsgPreVote {
				t.Fatalf("it stands for election within its pause of %d ms", pause)
			}
		}
		b.deafen(4 * impededMs)
		if b.h.Impeded() {
			t.Fatalf("a pause of %d ms does not end", pause)
		}
	}
}
