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

// harness runs replica 1 of a Raft group on a real raftgroup.Host. The test plays the part of the
// other replicas.
type harness struct {
	t       *testing.T
	host    *raftgroup.Host
	now     int64
	effects raftgroup.Effects
	records []wal.Record
	out     []*raftpb.Message // messages that the replica has sent and the test has not consumed
}

// voters returns a configuration of n voters, in which replica i is on node i.
func voters(n int) *raftgroup.Configuration {
	var all []raftgroup.Replica
	for i := 1; i <= n; i++ {
		all = append(all, raftgroup.Replica{ID: uint64(i), Node: nodeID(i), Role: raftgroup.Voter})
	}
	return raftgroup.Among(all...)
}

const testGroup = 1

func nodeID(i int) ring.NodeID { return ring.NodeID{byte(i)} }

// newHarness creates a replica that has applied one entry. configure may adjust its configuration.
func newHarness(t *testing.T, conf *raftgroup.Configuration, configure func(*raftgroup.RaftConfig)) *harness {
	b := &harness{t: t, now: 10_000}
	b.host = raftgroup.NewHost(raftgroup.Options{TickMs: 50, ElectionTicks: 12, HeartbeatTicks: 2,
		KeepBytes: 4 << 10, CatchUpBytes: 64 << 10, Seed: 1, Classify: Classify}, b.now)
	c := raftgroup.RaftConfig{
		Group: testGroup, Hard: raftgroup.HardState{Replica: 1, Term: 1, Commit: 1}, Conf: conf,
		Applied: 1, AppliedTerm: 1,
	}
	configure(&c)
	if err := b.host.Add(c); err != nil {
		t.Fatal(err)
	}
	b.work()
	return b
}

// work runs the host until it is idle, treating every log write as durable immediately.
func (b *harness) work() {
	b.t.Helper()
	for again := true; again; {
		if err := b.host.Work(&b.effects); err != nil {
			b.t.Fatal(err)
		}
		for _, rec := range b.effects.Records {
			rec.Payload = slices.Clone(rec.Payload)
			b.records = append(b.records, rec)
		}
		for _, frame := range b.effects.Out {
			if err := raftgroup.DecodeMessages(slices.Clone(frame), func(m *raftgroup.Message) { b.out = append(b.out, m.Raft) }); err != nil {
				b.t.Fatal(err)
			}
		}
		// A nonzero Batch identifies log records to sync. Reporting them as durable can unblock
		// more work.
		again = b.effects.Batch != 0
		if again {
			b.host.Persisted(b.effects.Batch)
		}
		b.effects.Reset()
	}
}

// runTicks advances the clock by ms milliseconds, one tick at a time.
func (b *harness) runTicks(ms int) {
	for range ms / 50 {
		b.now += 50
		b.host.Now(b.now)
		b.host.Tick()
		b.work()
	}
}

// receive delivers a message to the replica.
func (b *harness) receive(m *raftpb.Message) {
	b.t.Helper()
	m.To = proto.Uint64(1)
	frame := raftgroup.AppendMessage(nil, testGroup, m)
	if err := raftgroup.DecodeMessages(frame,
		func(m *raftgroup.Message) { b.host.Receive(nodeID(int(m.Raft.GetFrom())), m) }); err != nil {
		b.t.Fatal(err)
	}
}

func newMessage(t raftpb.MessageType, from, term uint64) *raftpb.Message {
	return &raftpb.Message{Type: t.Enum(), From: &from, Term: &term}
}

// sent removes and returns the sent messages of the given type.
func (b *harness) sent(t raftpb.MessageType) (all []*raftpb.Message) {
	for _, m := range b.out {
		if m.GetType() == t {
			all = append(all, m)
		}
	}
	b.out = slices.DeleteFunc(b.out, func(m *raftpb.Message) bool { return m.GetType() == t })
	return all
}

// lead makes the replica the leader by granting it replica 2's vote, and returns its term.
func (b *harness) lead() (term uint64) {
	b.t.Helper()
	// Tick until the election timeout fires, and then grant both the pre-vote and the vote.
	for range 100 {
		b.runTicks(50)
		for _, m := range slices.Concat(b.sent(raftpb.MsgPreVote), b.sent(raftpb.MsgVote)) {
			if m.GetTo() == 2 {
				response := raftpb.MsgPreVoteResp
				if m.GetType() == raftpb.MsgVote {
					response = raftpb.MsgVoteResp
				}
				b.receive(newMessage(response, 2, m.GetTerm()))
				b.work()
			}
		}
		if s := b.status(); s.Leads {
			return s.Term
		}
	}
	b.t.Fatal("the replica did not become leader within 100 ticks")
	return 0
}

// ack makes replica 2 acknowledge the leader's whole log.
func (b *harness) ack() {
	m := newMessage(raftpb.MsgAppResp, 2, b.status().Term)
	m.Index = proto.Uint64(b.status().Last)
	b.receive(m)
	b.work()
}

// ackHeartbeats makes replica 2 respond to the heartbeats sent to it.
func (b *harness) ackHeartbeats() {
	for _, m := range b.sent(raftpb.MsgHeartbeat) {
		if m.GetTo() == 2 {
			response := newMessage(raftpb.MsgHeartbeatResp, 2, m.GetTerm())
			// Raft expects the response to echo the heartbeat's context.
			response.Context = m.GetContext()
			b.receive(response)
		}
	}
	b.work()
}

func (b *harness) status() raftgroup.Status {
	s, _ := b.host.Status(testGroup)
	return s
}

// fakeWaiter is a waiter that records the calls made to it.
type fakeWaiter struct {
	results []command.Result
	done    bool
	err     error
	early   bool
}

func (w *fakeWaiter) Result(_ int, r *command.Result) { w.results = append(w.results, *r) }
func (w *fakeWaiter) Done()                           { w.done = true }
func (w *fakeWaiter) Failed(err error)                { w.err = err }
func (w *fakeWaiter) AckedByLeader()                  { w.early = true }

func putEntry(k, v string) []byte {
	return command.AppendPut(command.Begin(nil), []byte(k), []byte(v), command.PutOp{})
}
