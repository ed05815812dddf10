package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// These tests cover two-phase commit of a batch, which is a group of writes to several partitions.
// The coordinator is the leader of partition 0, and its Raft term is called its epoch. It first
// sends FENCE, which locks out earlier coordinators and reports any batch that they left pending.
// For each batch, it then sends PREPARE to collect votes, and FINISH to commit or abort.
//
// A batch is committed once all of its partitions have logged a yes vote, even if the coordinator
// never receives the votes. A missing vote is therefore not enough to report a failure.

// fakeLeaders simulates the leaders of three partitions, whose replies are scripted by the test. It
// implements Node.
//
// Messages are identified by a short text: "fence 0", "prepare 2", or "finish 1 5.1 true". The last
// example is a FINISH for partition 1 that commits (true) batch 1 of epoch 5.
type fakeLeaders struct {
	*Coordinator
	term      atomic.Uint64
	seen      atomic.Bool
	elections atomic.Uint64 // the term of every partition

	mu sync.Mutex
	// replies overrides the reply to a message, keyed by the message's text. A nil value makes the
	// partition unavailable for that message. All other messages get a yes.
	replies map[string]*txn.Reply
	log     []string // messages received, without duplicates
}

func (l *fakeLeaders) Epoch() uint64      { return l.term.Load() }
func (l *fakeLeaders) SeenEpoch() bool    { return l.seen.Load() }
func (l *fakeLeaders) Partitions() int    { return 3 }
func (l *fakeLeaders) HasLeader(int) bool { return true }
func (l *fakeLeaders) Term(int) uint64    { return l.elections.Load() }

func (l *fakeLeaders) handle(r exchange.Request, respond exchange.ReplyFunc) {
	if r.Kind == exchange.Prepare {
		_, r.Body = CutPrepareHead(r.Body)
	}
	m, _ := txn.Decode(r.Body)
	text := fmt.Sprint("fence ", r.Partition)
	switch m := m.(type) {
	case *txn.Prepare:
		text = fmt.Sprint("prepare ", r.Partition)
	case *txn.Finish:
		text = fmt.Sprintf("finish %d %v %v", r.Partition, m.ID, m.Commit)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.log, text) {
		l.log = append(l.log, text)
	}
	switch reply, scripted := l.replies[text]; {
	case !scripted:
		respond((&txn.Reply{Verdict: txn.Yes}).Append(nil), nil)
	case reply != nil:
		respond(reply.Append(nil), nil)
	default:
		respond(nil, &wire.Error{Status: wire.Unavailable})
	}
}

// start runs a coordinator in epoch 5. It must be called inside a synctest bubble.
func start(t *testing.T, replies map[string]*txn.Reply) *fakeLeaders {
	l := &fakeLeaders{replies: replies}
	l.term.Store(5)
	self := ring.NodeID{1}
	x := exchange.New(exchange.Options{Self: self, Leader: func(int) ring.NodeID { return self }, Handle: l.handle})
	l.Coordinator = New(l, x)
	var running sync.WaitGroup
	running.Go(func() { l.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return l
}

// commit commits an empty batch that involves the given partitions.
func (l *fakeLeaders) commit(partitions ...int) error {
	b := TxnBatch{Timeout: time.Second}
	for _, p := range partitions {
		b.Parts = append(b.Parts, Part{Partition: p})
	}
	return l.Commit(context.Background(), &b)
}

// hasSent waits until the coordinator is idle, and reports whether it has sent the given message.
func (l *fakeLeaders) hasSent(text string) bool {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.log, text)
}

// Commit may report success or a definite failure only when no later coordinator can decide
// otherwise. In all other cases it must return ErrUnknownOutcome.
func TestCommit_ReportsOnlyWhatIsCertain(t *testing.T) {
	type answers = map[string]*txn.Reply
	for _, c := range []struct {
		name    string
		answers answers
		want    string
		// sent is a message that the coordinator must have sent.
		sent string
	}{
		// Each case commits batch 5.1 on partitions 1 and 2. answers overrides their replies, with
		// nil for no reply, and want is the text of Commit's error. In this first case, two yes
		// votes commit the batch even though FINISH is never confirmed.
		{"all vote yes, and none applies FINISH", answers{"finish 1 5.1 true": nil, "finish 2 5.1 true": nil},
			"<nil>", "finish 2 5.1 true"},
		{"a no vote is final without an applied abort",
			answers{"prepare 2": {Verdict: txn.Conflict}, "finish 1 5.1 false": nil},
			ErrConflict.Error(), "finish 1 5.1 false"},
		// Partition 1 applies the abort, which makes the failure certain.
		{"a vote is missing", answers{"prepare 2": nil, "finish 2 5.1 false": nil},
			(&UnavailableError{2}).Error(), "finish 2 5.1 false"},
		{"nobody applies the abort", answers{"prepare 2": nil, "finish 1 5.1 false": nil, "finish 2 5.1 false": nil},
			ErrUnknownOutcome.Error(), "finish 1 5.1 false"},
		// The epoch ends before any abort is confirmed, so the successor decides the outcome.
		{"a successor has fenced a participant", answers{"prepare 2": {Verdict: txn.Stale}},
			ErrUnknownOutcome.Error(), "prepare 1"},
		{"partition 0 does not reply to FENCE", answers{"fence 0": nil},
			(&UnavailableError{0}).Error(), "fence 0"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := start(t, c.answers)
			if err := l.commit(1, 2); fmt.Sprint(err) != c.want || !l.hasSent(c.sent) {
				t.Errorf("%s: Commit() = %v after sending %q, want %s after sending %q",
					c.name, err, l.log, c.want, c.sent)
			}
		})
	}
}

func TestRun_WritesNothingInAClusterWithoutTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, nil)
		if l.hasSent("fence 0") {
			t.Fatal("the coordinator sent FENCE before partition 0 had seen an epoch")
		}
		l.seen.Store(true)
		l.Changed()
		if !l.hasSent("fence 2") {
			t.Fatal("the coordinator did not send FENCE after partition 0 had seen an epoch")
		}
	})
}

// An earlier coordinator left a batch pending in partitions 1 and 3, and partition 3 does not reply
// to FENCE. Batches on other partitions must proceed, while a batch on partition 1 must wait until
// the old batch is resolved.
func TestRecovery_BlocksOnlyThePartitionsOfAnUndecidedBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pending := &txn.Reply{Verdict: txn.Yes, Pending: txn.ID{Epoch: 4, Counter: 9}, Participants: []int{1, 3}}
		// Partition 3 was created by a split that this node has not learned about yet.
		l := start(t, map[string]*txn.Reply{"fence 1": pending, "fence 3": nil})
		if err := l.commit(0, 2); err != nil {
			t.Fatal(err)
		}
		if _, blocked := errors.AsType[*UnavailableError](l.commit(1, 2)); !blocked || l.hasSent("prepare 1") {
			t.Fatalf("a batch on partition 1 did not wait for recovery; sent %q", l.log)
		}
		l.mu.Lock()
		// Partition 3 now replies that it has also prepared batch 4.9, so recovery must commit that
		// batch and unblock partition 1.
		l.replies["fence 3"] = pending
		l.mu.Unlock()
		if err := l.commit(1, 2); err != nil || !l.hasSent("finish 1 4.9 true") || !l.hasSent("finish 3 4.9 true") {
			t.Fatalf("Commit() = %v after sending %q, want nil and batch 4.9 committed in "+
				"partitions 1 and 3", err, l.log)
		}
		// Once the node no longer leads partition 0, Commit must fail.
		l.term.Store(0)
		if err := l.commit(1, 2); !errors.Is(err, ErrNotCoordinator) {
			t.Fatal(err)
		}
	})
}
