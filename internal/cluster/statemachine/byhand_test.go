package statemachine

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// byHand is replica 1 of a Raft group, with a real host; the others are the test.
type byHand struct {
	t       *testing.T
	h       *raftgroup.Host
	now     int64
	fx      raftgroup.Effects
	records []wal.Record
	out     []*raftpb.Message // what it has sent since it was looked at last
}

// voters is a configuration of the first n replicas, each on the node of its number.
func voters(n int) *raftgroup.Configuration {
	var all []raftgroup.Replica
	for i := 1; i <= n; i++ {
		all = append(all, raftgroup.Replica{ID: uint64(i), Node: nodeID(i), Role: raftgroup.Voter})
	}
	return raftgroup.Among(all...)
}

const testGroup = 1

func nodeID(i int) ring.NodeID { return ring.NodeID{byte(i)} }

// newByHand makes a replica of a group that has applied one entry.
func newByHand(t *testing.T, conf *raftgroup.Configuration, change func(*raftgroup.RaftConfig)) *byHand {
	b := &byHand{t: t, now: 10_000}
	b.h = raftgroup.NewHost(raftgroup.Options{TickMs: 50, ElectionTicks: 12, HeartbeatTicks: 2, KeepBytes: 4 << 10, CatchUpBytes: 64 << 10, Seed: 1, Classify: Classify}, b.now)
	c := raftgroup.RaftConfig{
		Group: testGroup, Hard: raftgroup.HardState{Replica: 1, Term: 1, Commit: 1}, Conf: conf,
		Applied: 1, AppliedTerm: 1,
	}
	change(&c)
	if err := b.h.Add(c); err != nil {
		t.Fatal(err)
	}
	b.work()
	return b
}

// work lets the host work, with a disk that is as fast as can be.
func (b *byHand) work() {
	b.t.Helper()
	for again := true; again; {
		if err := b.h.Work(&b.fx); err != nil {
			b.t.Fatal(err)
		}
		for _, rec := range b.fx.Records {
			rec.Payload = slices.Clone(rec.Payload)
			b.records = append(b.records, rec)
		}
		for _, frame := range b.fx.Out {
			if err := raftgroup.DecodeMessages(slices.Clone(frame), func(m *raftgroup.Message) { b.out = append(b.out, m.Raft) }); err != nil {
				b.t.Fatal(err)
			}
		}
		again = b.fx.Batch != 0
		if again {
			b.h.Persisted(b.fx.Batch)
		}
		b.fx.Reset()
	}
}

// pass lets time pass, tick by tick.
func (b *byHand) pass(ms int) {
	for range ms / 50 {
		b.now += 50
		b.h.Now(b.now)
		b.h.Tick()
		b.work()
	}
}

// hear has a message arrive.
func (b *byHand) hear(m *raftpb.Message) {
	b.t.Helper()
	m.To = proto.Uint64(1)
	frame := raftgroup.AppendMessage(nil, testGroup, m)
	if err := raftgroup.DecodeMessages(frame, func(m *raftgroup.Message) { b.h.Receive(nodeID(int(m.Raft.GetFrom())), m) }); err != nil {
		b.t.Fatal(err)
	}
}

func newMessage(t raftpb.MessageType, from, term uint64) *raftpb.Message {
	return &raftpb.Message{Type: t.Enum(), From: &from, Term: &term}
}

// sent takes what has been sent of one kind.
func (b *byHand) sent(t raftpb.MessageType) (all []*raftpb.Message) {
	for _, m := range b.out {
		if m.GetType() == t {
			all = append(all, m)
		}
	}
	b.out = slices.DeleteFunc(b.out, func(m *raftpb.Message) bool { return m.GetType() == t })
	return all
}

// lead makes it the leader, by the votes of replica 2.
func (b *byHand) lead() (term uint64) {
	b.t.Helper()
	for range 100 {
		b.pass(50)
		for _, m := range slices.Concat(b.sent(raftpb.MsgPreVote), b.sent(raftpb.MsgVote)) {
			if m.GetTo() == 2 {
				answer := raftpb.MsgPreVoteResp
				if m.GetType() == raftpb.MsgVote {
					answer = raftpb.MsgVoteResp
				}
				b.hear(newMessage(answer, 2, m.GetTerm()))
				b.work()
			}
		}
		if s := b.status(); s.Leads {
			return s.Term
		}
	}
	b.t.Fatal("it does not become the leader")
	return 0
}

// ack has replica 2 say that it has everything.
func (b *byHand) ack() {
	m := newMessage(raftpb.MsgAppResp, 2, b.status().Term)
	m.Index = proto.Uint64(b.status().Last)
	b.hear(m)
	b.work()
}

// beat has replica 2 answer heartbeats.
func (b *byHand) beat() {
	for _, m := range b.sent(raftpb.MsgHeartbeat) {
		if m.GetTo() == 2 {
			answer := newMessage(raftpb.MsgHeartbeatResp, 2, m.GetTerm())
			answer.Context = m.GetContext()
			b.hear(answer)
		}
	}
	b.work()
}

func (b *byHand) status() raftgroup.Status {
	s, _ := b.h.Status(testGroup)
	return s
}

// told is a Waiter that remembers.
type told struct {
	results []command.Result
	done    bool
	err     error
	early   bool
}

func (w *told) Result(_ int, r *command.Result) { w.results = append(w.results, *r) }
func (w *told) Done()                           { w.done = true }
func (w *told) Failed(err error)                { w.err = err }
func (w *told) AckedByLeader()                  { w.early = true }

func putEntry(k, v string) []byte {
	return command.AppendPut(command.Begin(nil), []byte(k), []byte(v), command.PutOp{})
}
