package raftgroup

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// harness drives a single Host one message at a time. The host runs replica 1 of a group, and the
// test plays the other replicas. A test delivers messages with receive or one of its shorthands,
// calls work, and then inspects the messages and records that the replica produced. Time passes
// only when the test advances it. harness also serves as the replica's Machine.
type harness struct {
	t       *testing.T
	h       *Host
	r       *replica
	now     int64
	fx      Effects
	records []wal.Record
	out     []*raftpb.Message // sent messages that the test has not consumed yet
	rounds  []sentRound
	install *Install

	applied  []string
	conf     *Configuration
	slowDisk bool // if set, records never become durable automatically
}

func (b *harness) Apply(index, term uint64, e []byte, _ Waiter) error {
	// Skip the header that putEntry adds.
	b.applied = append(b.applied, string(e[16:]))
	return nil
}
func (b *harness) Advance(_, _ uint64, conf *Configuration) {
	if conf != nil {
		b.conf = conf
	}
}
func (b *harness) ClientError(err error) error { return err }

// voters returns a configuration with voters 1 through n, where replica i is on node i.
func voters(n int) *Configuration {
	c := &Configuration{}
	for i := 1; i <= n; i++ {
		c.Voters = append(c.Voters, uint64(i))
		c.nodes = append(c.nodes, replicaNode{uint64(i), nodeID(i)})
	}
	return c
}

// newHarness returns a harness whose replica has applied one entry. If change is not nil, it can
// adjust the replica's RaftConfig.
func newHarness(t *testing.T, conf *Configuration, change func(*RaftConfig)) *harness {
	b := &harness{t: t, now: 10_000}
	b.h = NewHost(Options{TickMs: 50, ElectionTicks: 12, HeartbeatTicks: 2, KeepBytes: 4 << 10, CatchUpBytes: 64 << 10, Seed: 1}, b.now)
	c := RaftConfig{
		Group: testGroup, Hard: HardState{Replica: 1, Term: 1, Commit: 1}, Conf: conf, Machine: b,
		Applied: 1, AppliedTerm: 1,
	}
	if change != nil {
		change(&c)
	}
	if err := b.h.Add(c); err != nil {
		t.Fatal(err)
	}
	b.r = b.h.replicas[testGroup]
	b.work()
	return b
}

// work calls Host.Work and collects its effects. Unless b.slowDisk is set, records become durable
// immediately.
func (b *harness) work() {
	b.t.Helper()
	for again := true; again; {
		if err := b.h.Work(&b.fx); err != nil {
			b.t.Fatal(err)
		}
		for _, rec := range b.fx.Records {
			rec.Payload = slices.Clone(rec.Payload)
			b.records = append(b.records, rec)
		}
		for to, frame := range b.fx.Out {
			take := func(m *Message) {
				if m.Round != nil {
					b.rounds = append(b.rounds, sentRound{nodeIndex(to), m.Round})
					return
				}
				b.out = append(b.out, m.Raft)
			}
			if err := DecodeMessages(slices.Clone(frame), take); err != nil {
				b.t.Fatal(err)
			}
		}
		for _, l := range b.fx.Large {
			if err := DecodeMessages(slices.Concat(l.Parts...),
				func(m *Message) { b.out = append(b.out, m.Raft) }); err != nil {
				b.t.Fatal(err)
			}
		}
		for _, in := range b.fx.Installs {
			b.install = &in
		}
		// Making records durable can release more messages, so Work must run again.
		again = b.fx.Batch != 0 && !b.slowDisk
		if again {
			b.h.Persisted(b.fx.Batch)
		}
		b.fx.Reset()
	}
}

// runTicks advances the clock by ms milliseconds, one tick at a time.
func (b *harness) runTicks(ms int) {
	for range ms / 50 {
		b.now += 50
		b.h.Now(b.now)
		b.h.Tick()
		b.work()
	}
}

// receive encodes m and delivers it to the replica.
func (b *harness) receive(m *raftpb.Message) {
	b.t.Helper()
	m.To = proto.Uint64(1)
	frame := AppendMessage(nil, testGroup, m)
	if err := DecodeMessages(frame, func(m *Message) { b.h.Receive(nodeID(int(m.Raft.GetFrom())), m) }); err != nil {
		b.t.Fatal(err)
	}
}

func newMessage(t raftpb.MessageType, from, term uint64) *raftpb.Message {
	return &raftpb.Message{Type: t.Enum(), From: &from, Term: &term}
}

// takeSent removes and returns the sent messages of type t.
func (b *harness) takeSent(t raftpb.MessageType) (all []*raftpb.Message) {
	for _, m := range b.out {
		if m.GetType() == t {
			all = append(all, m)
		}
	}
	b.out = slices.DeleteFunc(b.out, func(m *raftpb.Message) bool { return m.GetType() == t })
	return all
}

// becomeLeader makes the replica the leader, using votes from replica 2, and returns its term.
func (b *harness) becomeLeader() (term uint64) {
	b.t.Helper()
	for range 100 {
		b.runTicks(50)
		for _, m := range slices.Concat(b.takeSent(raftpb.MsgPreVote), b.takeSent(raftpb.MsgVote)) {
			if m.GetTo() == 2 {
				respType := raftpb.MsgPreVoteResp
				if m.GetType() == raftpb.MsgVote {
					respType = raftpb.MsgVoteResp
				}
				b.receive(newMessage(respType, 2, m.GetTerm()))
				b.work()
			}
		}
		if s := b.status(); s.Leads {
			return s.Term
		}
	}
	b.t.Fatal("the replica did not become the leader within 100 ticks")
	return 0
}

// ack makes replica 2 acknowledge the entire log.
func (b *harness) ack() {
	m := newMessage(raftpb.MsgAppResp, 2, b.status().Term)
	m.Index = proto.Uint64(b.status().Last)
	b.receive(m)
	b.work()
}

// ackFrom makes the given replicas acknowledge the entire log.
func (b *harness) ackFrom(ids ...uint64) {
	for _, id := range ids {
		m := newMessage(raftpb.MsgAppResp, id, b.status().Term)
		m.Index = proto.Uint64(b.status().Last)
		b.receive(m)
	}
	b.work()
}

// ackHeartbeats makes replica 2 respond to the heartbeats that were sent to it.
func (b *harness) ackHeartbeats() {
	for _, m := range b.takeSent(raftpb.MsgHeartbeat) {
		if m.GetTo() == 2 {
			resp := newMessage(raftpb.MsgHeartbeatResp, 2, m.GetTerm())
			resp.Context = m.GetContext()
			b.receive(resp)
		}
	}
	b.work()
}

func (b *harness) status() Status {
	s, _ := b.h.Status(testGroup)
	return s
}

// receiveAppend delivers a MsgApp that the given replica sent as the leader in term. The message
// has one entry for each element of terms, following the entry with index prev and term prevTerm,
// and carries the commit index commit.
func (b *harness) receiveAppend(from, term, prev, prevTerm, commit uint64, terms ...uint64) {
	m := newMessage(raftpb.MsgApp, from, term)
	m.Index = &prev
	m.LogTerm = &prevTerm
	m.Commit = &commit
	for i := range terms {
		e := &raftpb.Entry{Type: raftpb.EntryNormal.Enum(), Term: &terms[i], Index: proto.Uint64(prev + 1 + uint64(i))}
		// The value is "index@term", so that tests can tell which entry was applied.
		e.Data = putEntry("k", string(entryRecs(terms[i], prev+1+uint64(i))[0].Payload))
		m.Entries = append(m.Entries, e)
	}
	b.receive(m)
}

const testGroup = 1

func nodeID(i int) ring.NodeID { return ring.NodeID{byte(i)} }

func nodeIndex(id ring.NodeID) int { return int(id[0]) }

// fakeWaiter is a Waiter that records its outcome.
type fakeWaiter struct {
	done bool
	err  error
}

func (w *fakeWaiter) Done()            { w.done = true }
func (w *fakeWaiter) Failed(err error) { w.err = err }

// putEntry returns an entry that sets k to v. It starts with a 16-byte header, which Raft ignores.
func putEntry(k, v string) []byte { return append(make([]byte, 16), k+"="+v...) }
