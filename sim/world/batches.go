//go:build simulated

package world

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
)

// txnChecker tracks the two-phase commit of cross-partition transaction batches on behalf of the
// replicaChecker. A batch is a group of transactions that a coordinator commits together. The
// checker verifies that each batch commits atomically and does not stay pending. It also reports
// each protocol step to the reached method, which may trigger a fault at that step.
type txnChecker struct {
	w    *World
	all  []*txnBatch // ordered by first PREPARE
	byID map[txn.ID]*txnBatch
	// early lists, for each batch, the partitions that prepared it while they had only one replica.
	// A crash can undo such a PREPARE, so these partitions count as having voted, but the checker
	// does not wait for them to finish the batch.
	early    map[txn.ID][]int
	triggers []triggeredFault
	// coordinator is the machine that most recently applied an entry as the leader of partition 0,
	// or nil if there is none.
	coordinator *machine
}

// txnBatch is the state of a transaction batch that at least one partition has prepared. The slices
// contain partition numbers.
type txnBatch struct {
	id                           txn.ID
	since                        time.Time
	participants                 int
	prepared, committed, aborted []int
}

func (b *txnBatch) pending() bool {
	return slices.ContainsFunc(b.prepared, func(partition int) bool { return !b.finishedIn(partition) })
}

func (b *txnBatch) finishedIn(partition int) bool {
	return slices.Contains(b.committed, partition) || slices.Contains(b.aborted, partition)
}

// messageOf returns the PREPARE, FINISH or FENCE message in a log entry, or nil if the entry does
// not contain one.
func messageOf(entry []byte) txn.Message {
	encoded, ok := command.TransactionOf(entry)
	if !ok {
		return nil
	}
	m, _ := txn.Decode(encoded) // the replica itself reports invalid entries
	return m
}

// applied is called after a replica has applied m. The before argument holds the replica's locks
// from before it applied the message.
func (v *txnChecker) applied(g *statemachine.Group, m txn.Message, before *statemachine.Locks) {
	// Group 0 is the meta group, so partition n is group n+1.
	partition := int(g.ID()) - 1
	after := g.Locks()
	switch m := m.(type) {
	case *txn.Prepare:
		if after != nil && after.ID == m.ID {
			v.prepared(m, partition)
		}
	case *txn.Finish:
		if before != nil && after == nil && v.byID[m.ID] != nil {
			v.finished(m, partition)
		}
	case *txn.Fence:
		if after != nil {
			v.reached(stepFence)
		}
	}
}

// appliedEarly is called instead of applied if the group has only one replica, which applies
// entries before they are durable.
func (v *txnChecker) appliedEarly(g *statemachine.Group, m txn.Message) {
	prepare, ok := m.(*txn.Prepare)
	if locks := g.Locks(); ok && locks != nil && locks.ID == prepare.ID {
		v.early[prepare.ID] = append(v.early[prepare.ID], int(g.ID())-1)
	}
}

// votes returns the partitions that have prepared b.
func (v *txnChecker) votes(b *txnBatch) []int {
	partitions := slices.Concat(b.prepared, v.early[b.id])
	slices.Sort(partitions)
	return slices.Compact(partitions)
}

// prepared records that a partition has prepared a batch.
func (v *txnChecker) prepared(m *txn.Prepare, partition int) {
	b := v.byID[m.ID]
	if b == nil {
		b = &txnBatch{id: m.ID, since: time.Now(), participants: len(m.Participants)}
		v.byID[m.ID] = b
		v.all = append(v.all, b)
	}
	if slices.Contains(b.prepared, partition) {
		return
	}
	b.prepared = append(b.prepared, partition)
	if len(b.prepared) < b.participants {
		v.reached(stepSomeVotes)
	} else {
		v.reached(stepAllVotes)
	}
}

// finished records that a partition has committed or aborted a batch. It fails the run if the batch
// was committed anywhere although a participant aborted it or never prepared it.
func (v *txnChecker) finished(m *txn.Finish, partition int) {
	b := v.byID[m.ID]
	if b.finishedIn(partition) {
		return
	}
	outcome := "aborted"
	if m.Commit {
		outcome = "committed"
		b.committed = append(b.committed, partition)
	} else {
		b.aborted = append(b.aborted, partition)
	}
	votes := v.votes(b)
	if len(b.committed) > 0 && (len(b.aborted) > 0 || len(votes) < b.participants) {
		v.w.fail("transaction batch %v with %d partitions is not atomic: prepared in %v, committed in "+
			"%v, aborted in %v",
			b.id, b.participants, votes, b.committed, b.aborted)
	}
	if m.Epoch > m.ID.Epoch {
		outcome += " by a successor"
	}
	switch {
	case !b.pending():
		v.w.countEvent("batch " + outcome)
	case m.Epoch > m.ID.Epoch:
		v.reached(stepRecovery)
	default:
		v.reached(stepSomeFinished)
	}
}

// pendingLimit is the maximum time for which a batch may stay pending in the absence of faults.
const pendingLimit = 5 * time.Second

// awaitFinished waits until all currently pending batches have been committed or aborted. It fails
// the run if that takes longer than pendingLimit.
func (v *txnChecker) awaitFinished() {
	began := time.Now()
	for _, b := range v.all {
		for b.pending() {
			if time.Since(began) > pendingLimit {
				v.w.fail("transaction batch %v, started %v ago, is still pending after %v without faults: "+
					"prepared in partitions %v, committed in %v, aborted in %v",
					b.id, time.Since(b.since), pendingLimit, b.prepared, b.committed, b.aborted)
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
}
