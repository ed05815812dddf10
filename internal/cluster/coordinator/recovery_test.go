package coordinator

import (
	"testing"
	"testing/synctest"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
)

// These tests cover recovery in two-phase commit. A batch is a group of writes to several
// partitions, and it is committed once every one of them has logged a yes vote. It stays pending in
// a partition, with its keys locked, until a FINISH message commits or aborts it there. A new
// coordinator sends FENCE to each partition, which locks out earlier coordinators and reports the
// pending batch.
//
// start (in commit_test.go) runs a coordinator against three fake partition leaders. They reply yes
// to every message, unless the replies map has an entry for the message's text, such as "fence 1"
// or "finish PARTITION BATCH COMMIT". l.commit(1, 2) commits a batch on partitions 1 and 2, and
// l.hasSent reports whether a message was sent.

// A previous coordinator left batch id pending. Each case lists the participants' replies to the
// new coordinator's FENCE, with nil for a reply that has not arrived. A reply shows the batch that
// is pending in the partition (Pending) and the batches that it has committed (Shared).
func TestDecide_CommitsEveryBatchThatMayHaveBeenAcknowledged(t *testing.T) {
	id := txn.ID{Epoch: 2, Counter: 7}
	later := txn.ID{Epoch: 2, Counter: 8}
	prepared := &txn.Reply{Pending: id}
	finished := &txn.Reply{Pending: later, Shared: []txn.ID{id}}
	// This partition has committed other batches, but has neither prepared nor committed id.
	unprepared := &txn.Reply{Shared: []txn.ID{{Epoch: 2, Counter: 6}, later}}
	for _, c := range []struct {
		name    string
		answers []*txn.Reply
		want    outcome
	}{
		{"all have voted yes", []*txn.Reply{prepared, prepared}, committed},
		{"one has committed it and moved on", []*txn.Reply{prepared, finished, nil}, committed},
		{"one has not voted yes", []*txn.Reply{prepared, nil, unprepared}, aborted},
		{"one has not replied", []*txn.Reply{prepared, nil}, undecided},
	} {
		if got := decide(id, c.answers); got != c.want {
			t.Errorf("%s: decide() = %d, want %d", c.name, got, c.want)
		}
	}
}

// After an election, both partitions report the committed batch as still pending. Partition 1 had
// confirmed its FINISH and must have lost it, so the batch is aborted there. Partition 2 never
// confirmed its FINISH, so the coordinator must keep trying to commit there.
func TestRun_UnlocksOnlyABatchWhoseConfirmedFinishWasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Commit batch 5.1 (epoch 5, batch 1). The nil reply means that partition 2 never confirms
		// its FINISH, in which "true" stands for commit and "false" for abort.
		l := start(t, map[string]*txn.Reply{"finish 2 5.1 true": nil})
		if err := l.commit(1, 2); err != nil {
			t.Fatal(err)
		}
		pending := &txn.Reply{Verdict: txn.Yes, Pending: txn.ID{Epoch: 5, Counter: 1}}
		l.mu.Lock()
		l.replies["fence 1"] = pending
		l.replies["fence 2"] = pending
		l.mu.Unlock()
		// The coordinator runs recovery only if partition 0 has seen a coordinator before.
		l.seen.Store(true)
		// Simulate an election in every partition, which makes the coordinator send FENCE again.
		l.elections.Add(1)
		l.Changed()
		if !l.hasSent("finish 1 5.1 false") || l.hasSent("finish 2 5.1 false") {
			t.Errorf("the coordinator sent %q, want an abort only for partition 1", l.log)
		}
	})
}
