package raftgroup

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover read rounds (see rounds.go), in which a leader asks the other voters to confirm
// its leadership before it serves a linearizable read. One round serves all groups that the node
// leads: a request holds one roundEntry per group, and the response returns the entries that the
// voter confirms.
//
// The harness b runs replica 1 on a real Host (b.h), and the test plays the other replicas. Replica
// i is on node i. A test collects the leader's requests with takeRounds and responds to them with
// confirm. The other helpers are:
//
//	voters(n)                     a configuration with voters 1 to n
//	b.r                           the internal state of replica 1
//	b.work()                      lets the host process its pending input
//	b.ack(), b.ackFrom(ids...)    replica 2, or the given replicas, acknowledge the whole log
//	b.runTicks(ms)                advances time in 50 ms ticks; an election timeout is 12 ticks
//	b.advanceClock(ms)            advances time without ticking
//	newMessage(type, from, term)  a Raft message to pass to b.receive

// sentRound is a round request or response that was sent to a node.
type sentRound struct {
	to int
	m  *Round
}

func (q sentRound) entries() (all []roundEntry) {
	for d := newDecoder(q.m.body); len(d.Unread) > 0; {
		all = append(all, d.roundEntry())
	}
	return all
}

// takeRounds removes and returns the rounds sent since the previous call, sorted by destination
// node.
func (b *harness) takeRounds() []sentRound {
	all := b.rounds
	b.rounds = nil
	slices.SortStableFunc(all, func(x, y sentRound) int { return x.to - y.to })
	return all
}

// nodesOf returns the destination nodes of the given rounds.
func nodesOf(rounds []sentRound) (nodes []int) {
	for _, q := range rounds {
		nodes = append(nodes, q.to)
	}
	return nodes
}

// receiveRound delivers a round request or response from a node.
func (b *harness) receiveRound(from int, seq uint64, isResponse bool, entries ...roundEntry) {
	b.t.Helper()
	var body []byte
	for i := range entries {
		body = entries[i].append(body)
	}
	if err := DecodeMessages(appendRound(nil, seq, isResponse, body),
		func(m *Message) { b.h.Receive(nodeID(from), m) }); err != nil {
		b.t.Fatal(err)
	}
	b.work()
}

// confirm makes the recipient of q confirm every entry in it.
func (b *harness) confirm(q sentRound) {
	b.t.Helper()
	entries := q.entries()
	for i := range entries {
		entries[i].to, entries[i].from = entries[i].from, entries[i].to
	}
	b.receiveRound(q.to, q.m.Seq, true, entries...)
}

// read starts a linearizable read.
func (b *harness) read() *fakeWaiter {
	b.t.Helper()
	w := new(fakeWaiter)
	b.h.Read(testGroup, w)
	b.work()
	return w
}

// newLeader returns a leader that has committed an entry in its term.
func newLeader(t *testing.T, conf *Configuration) *harness {
	b := newHarness(t, conf, nil)
	b.becomeLeader()
	b.ack()
	return b
}

func TestReadRound_ReadCompletesOnceAQuorumConfirms(t *testing.T) {
	b := newLeader(t, voters(3))
	// The harness elects a leader with only one other vote, so switch to five voters afterward.
	b.r.conf = voters(5)
	w := b.read()
	requests := b.takeRounds()
	if !slices.Equal(nodesOf(requests), []int{2, 3, 4, 5}) {
		t.Fatalf("requests were sent to nodes %v, want [2 3 4 5]", nodesOf(requests))
	}
	if len(b.takeSent(raftpb.MsgHeartbeat)) > 0 {
		t.Error("the read sent a Raft heartbeat, want only round requests")
	}
	b.confirm(requests[0])
	if w.done {
		t.Error("the read completed with two of five confirmations")
	}
	b.confirm(requests[0]) // a duplicate response
	if w.done {
		t.Error("the read completed after a duplicate response")
	}
	b.confirm(requests[3])
	if !w.done || w.err != nil {
		t.Errorf("after three of five confirmations, the read is %+v, want it done", w)
	}
}

// None of the responses in this test proves that the leader is still the leader, so none may
// complete the read.
func TestReadRound_InvalidResponsesAreIgnored(t *testing.T) {
	conf := voters(3)
	conf.Learners = []uint64{4}
	conf.nodes = append(conf.nodes, replicaNode{4, nodeID(4)})
	for name, respond := range map[string]func(b *harness, q sentRound, e roundEntry){
		"without entries": func(b *harness, q sentRound, _ roundEntry) { b.receiveRound(2, q.m.Seq, true) },
		"from a learner": func(b *harness, q sentRound, e roundEntry) {
			e.from = 4
			b.receiveRound(4, q.m.Seq, true, e)
		},
		"from a stranger": func(b *harness, q sentRound, e roundEntry) {
			e.from = 9
			b.receiveRound(9, q.m.Seq, true, e)
		},
		"from an older term": func(b *harness, q sentRound, e roundEntry) {
			e.term--
			b.receiveRound(2, q.m.Seq, true, e)
		},
		"from a later term": func(b *harness, q sentRound, e roundEntry) {
			e.term++
			b.receiveRound(2, q.m.Seq, true, e)
		},
		"for another group": func(b *harness, q sentRound, e roundEntry) {
			e.group++
			b.receiveRound(2, q.m.Seq, true, e)
		},
		"for another replica": func(b *harness, q sentRound, e roundEntry) {
			e.to = 7
			b.receiveRound(2, q.m.Seq, true, e)
		},
		"to an earlier round": func(b *harness, q sentRound, e roundEntry) { b.receiveRound(2, q.m.Seq-1, true, e) },
		"to a future round":   func(b *harness, q sentRound, e roundEntry) { b.receiveRound(2, q.m.Seq+1, true, e) },
		"that is a request":   func(b *harness, q sentRound, e roundEntry) { b.receiveRound(2, q.m.Seq, false, e) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newLeader(t, conf)
			before := b.read()
			requests := b.takeRounds()
			if !slices.Equal(nodesOf(requests), []int{2, 3}) {
				t.Fatalf("requests were sent to nodes %v, want [2 3]", nodesOf(requests))
			}
			b.confirm(requests[1])
			w := b.read() // starts a new round
			q := b.takeRounds()
			// Node 3 responded first, so further rounds in this tick are sent only to it.
			if !before.done || len(q) != 1 || q[0].to != 3 {
				t.Fatalf("previous read = %+v, requests sent to nodes %v; want it done and [3]", before, nodesOf(q))
			}
			e := q[0].entries()[0]
			// Turn the request into a valid confirmation from replica 2, which each case then
			// breaks in one way.
			e.to = e.from
			e.from = 2
			respond(b, q[0], e)
			if w.done {
				t.Error("the read completed after an invalid response")
			}
			if b.confirm(q[0]); !w.done {
				t.Error("the read did not complete after a valid response")
			}
		})
	}
}

// Nodes 2 and 3 are the outgoing voters, and nodes 4 and 5 are the incoming voters. Whichever pair
// responds first, the read must wait for a node from the other pair.
func TestReadRound_JointConfigurationNeedsBothMajorities(t *testing.T) {
	for first := range 2 {
		b := newLeader(t, voters(3))
		b.r.conf = &Configuration{Voters: []uint64{1, 4, 5}, Outgoing: []uint64{1, 2, 3}, nodes: voters(5).nodes}
		w := b.read()
		requests := b.takeRounds()
		if !slices.Equal(nodesOf(requests), []int{2, 3, 4, 5}) {
			t.Fatalf("requests were sent to nodes %v, want [2 3 4 5]", nodesOf(requests))
		}
		b.confirm(requests[2*first])
		b.confirm(requests[2*first+1])
		if w.done {
			t.Errorf("the read completed with confirmations from only nodes %v", nodesOf(requests[2*first:2*first+2]))
		}
		// The requests are sorted by node, so this is the first node of the other pair.
		if b.confirm(requests[2-2*first]); !w.done {
			t.Error("the read did not complete after both majorities confirmed it")
		}
	}
}

func TestReadRound_ReplicaConfirmsOnlyItsOwnLeader(t *testing.T) {
	good := roundEntry{group: testGroup, to: 1, from: 2, term: 2}
	for name, c := range map[string]struct {
		change   func(e *roundEntry)
		confirms bool
	}{
		"its leader":       {func(*roundEntry) {}, true},
		"an earlier term":  {func(e *roundEntry) { e.term = 1 }, false},
		"a later term":     {func(e *roundEntry) { e.term = 3 }, false},
		"another leader":   {func(e *roundEntry) { e.from = 3 }, false},
		"another replica":  {func(e *roundEntry) { e.to = 2 }, false},
		"an unknown group": {func(e *roundEntry) { e.group = testGroup + 1 }, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newHarness(t, voters(3), nil)
			b.receive(newMessage(raftpb.MsgHeartbeat, 2, 2))
			b.work()
			e := good
			c.change(&e)
			b.receiveRound(2, 77, false, e)
			sent := b.takeRounds()
			if len(sent) != 1 || sent[0].to != 2 || !sent[0].m.IsResponse || sent[0].m.Seq != 77 {
				t.Fatalf("sent rounds = %+v, want one response to node 2 with sequence number 77", sent)
			}
			want := []roundEntry{{group: testGroup, to: 2, from: 1, term: 2}}
			if got := sent[0].entries(); c.confirms != slices.Equal(got, want) || (!c.confirms && len(got) > 0) {
				t.Errorf("response entries = %+v, want a confirmation: %v", got, c.confirms)
			}
		})
	}
}

// A replica that has voted in a later term must not confirm the leader of an earlier term.
func TestReadRound_ReplicaThatHasVotedDoesNotConfirm(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, 2))
	b.runTicks(2000) // lose contact with the leader
	voteRequest := newMessage(raftpb.MsgVote, 3, b.status().Term+1)
	voteRequest.Index = proto.Uint64(9)
	voteRequest.LogTerm = proto.Uint64(9)
	b.receive(voteRequest)
	b.work()
	if votes := b.takeSent(raftpb.MsgVoteResp); len(votes) != 1 || votes[0].GetReject() {
		t.Fatalf("vote responses = %v, want one granted vote", votes)
	}
	b.takeRounds()
	b.receiveRound(2, 1, false, roundEntry{group: testGroup, to: 1, from: 2, term: 2})
	if sent := b.takeRounds(); len(sent) != 1 || len(sent[0].entries()) > 0 {
		t.Errorf("the replica sent %+v, want one response without entries", sent)
	}
}

// A read must observe all writes that previous leaders acknowledged. A new leader therefore starts
// a round only after it has committed an entry in its term, and completes the read only after the
// round's commit index has been applied.
func TestReadRound_WaitsForTheCommitIndexToBeKnownAndApplied(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	w := b.read()
	if requests := b.takeRounds(); len(requests) > 0 {
		t.Fatal("the leader started a round before committing an entry in its term")
	}
	b.ack()
	requests := b.takeRounds()
	if len(requests) != 2 {
		t.Fatalf("after the commit, requests were sent to nodes %v, want two nodes", nodesOf(requests))
	}
	// With a slow local disk, the followers commit the next entry before the leader can apply it.
	b.slowDisk = true
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v2")})
	b.work()
	b.ackFrom(2, 3)
	later := b.read()
	if b.confirm(requests[0]); !w.done {
		t.Error("the read did not complete although its round's commit index is applied")
	}
	b.confirm(b.takeRounds()[0])
	if s := b.status(); later.done || s.Commit <= s.Applied {
		t.Errorf("status = %+v, want the later read to wait for an unapplied committed entry", s)
	}
	b.h.Persisted(b.h.batch)
	if b.work(); !later.done {
		t.Error("the later read did not complete after its commit index was applied")
	}
}

// A replica may lose and regain leadership while its group is waiting for the next round, so the
// check must be made when the round starts.
func TestReadRound_SkipsAGroupWhoseCommitIndexIsUnknown(t *testing.T) {
	b := newLeader(t, voters(3))
	b.read()
	requests := b.takeRounds()
	w := b.read()
	b.r.appliedTerm-- // as if it had just been elected
	b.confirm(requests[0])
	if requests := b.takeRounds(); len(requests) > 0 || w.done {
		t.Errorf("requests were sent to nodes %v, read done = %v; want no requests and false",
			nodesOf(requests), w.done)
	}
}

func TestReadRound_SoleVoterNeedsNoConfirmation(t *testing.T) {
	b := newHarness(t, voters(1), func(c *RaftConfig) { c.Campaign = true })
	b.runTicks(100)
	for range 3 {
		if w := b.read(); !w.done || w.err != nil {
			t.Errorf("the read is %+v, want it done without an error", w)
		}
	}
}

// Reads from all groups share one round, and reads that arrive during that round share the next
// one.
func TestReadRound_IsSharedByAllGroupsAndReads(t *testing.T) {
	b := newLeader(t, voters(3))
	other := newHarness(t, voters(3), nil) // used only as a Machine
	c := RaftConfig{Group: testGroup + 1, Hard: HardState{Replica: 1, Term: 1, Commit: 1}, Conf: voters(3), Machine: other, Applied: 1, AppliedTerm: 1}
	if err := b.h.Add(c); err != nil {
		t.Fatal(err)
	}
	r := b.h.replicas[testGroup+1]
	r.role = b.r.role
	r.term = 1
	r.lead = 1
	r.appliedTerm = 1
	var first, second, third fakeWaiter
	b.h.Read(testGroup, &first)
	b.h.Read(testGroup+1, &second)
	b.work()
	requests := b.takeRounds()
	if len(requests) != 2 || len(requests[0].entries()) != 2 || len(requests[1].entries()) != 2 {
		t.Fatalf("sent rounds = %+v, want two requests with two entries each", requests)
	}
	b.h.Read(testGroup, &third)
	b.work()
	if more := b.takeRounds(); len(more) > 0 {
		t.Error("a new round started before the previous round received a response")
	}
	b.confirm(requests[0])
	if !first.done || !second.done || third.done {
		t.Errorf("the three reads are done: %v, %v, %v, want true, true, false", first.done, second.done, third.done)
	}
	next := b.takeRounds()
	if len(next) != 1 || len(next[0].entries()) != 1 || next[0].m.Seq == requests[0].m.Seq {
		t.Fatalf("next round = %+v, want one request with one entry and a new sequence number", next)
	}
	if b.confirm(next[0]); !third.done {
		t.Error("the third read did not complete after its round was confirmed")
	}
	// Rounds are counted per group: two groups in the first round, and one in the second.
	if s := b.h.Stats(); s.ReadRounds != 3 || s.ReadRoundsOK != 3 || s.ReadsPending != 0 {
		t.Errorf("ReadRounds = %d, ReadRoundsOK = %d, ReadsPending = %d; want 3, 3, 0",
			s.ReadRounds, s.ReadRoundsOK, s.ReadsPending)
	}
}

// A leader of three needs only one confirmation, so it saves messages by asking only the voter that
// responded first. After a tick, or if that voter falls silent, it asks all voters again.
func TestReadRound_PrefersTheFastestVotersWhileTheyRespond(t *testing.T) {
	b := newLeader(t, voters(3))
	b.read()
	requests := b.takeRounds()
	b.confirm(requests[1]) // node 3 is the fastest
	b.confirm(requests[0])
	for range 3 {
		w := b.read()
		requests = b.takeRounds()
		if !slices.Equal(nodesOf(requests), []int{3}) {
			t.Fatalf("requests were sent to nodes %v, want [3]", nodesOf(requests))
		}
		if b.confirm(requests[0]); !w.done {
			t.Fatal("the read did not complete after node 3 confirmed it")
		}
	}
	w := b.read()
	if requests = b.takeRounds(); !slices.Equal(nodesOf(requests), []int{3}) {
		t.Fatalf("requests were sent to nodes %v, want [3]", nodesOf(requests))
	}
	// Node 3 does not respond. The host must ask to be woken, and then turn to all voters.
	if at := b.h.WakeAt(); at == 0 || at > b.now+hedgeMs {
		t.Fatalf("WakeAt() = %d at time %d, want at most %d ms later", at, b.now, hedgeMs)
	}
	b.advanceClock(hedgeMs)
	b.work()
	if requests = b.takeRounds(); !slices.Equal(nodesOf(requests), []int{2, 3}) {
		t.Fatalf("after node 3 fell silent, requests were sent to nodes %v, want [2 3]", nodesOf(requests))
	}
	if b.confirm(requests[0]); !w.done {
		t.Error("the read did not complete after node 2 confirmed it")
	}
	w = b.read()
	if requests = b.takeRounds(); !slices.Equal(nodesOf(requests), []int{2}) {
		t.Errorf("after node 2 responded first, requests were sent to nodes %v, want [2]", nodesOf(requests))
	}
	if b.confirm(requests[0]); !w.done {
		t.Error("the read did not complete after node 2 confirmed it")
	}
	b.now += 50
	b.h.Now(b.now)
	b.read()
	if requests = b.takeRounds(); !slices.Equal(nodesOf(requests), []int{2, 3}) {
		t.Errorf("one tick later, requests were sent to nodes %v, want [2 3]", nodesOf(requests))
	}
}

// Whichever voters stop responding, and whenever they do, a read completes within hedgeMs as long as
// a majority responds immediately.
func TestReadRound_SilentVotersDelayNoReadBeyondTheHedge(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	for _, size := range []int{3, 5} {
		b := newLeader(t, voters(3))
		b.r.conf = voters(size)
		var silent []int
		for range 500 {
			if rng.IntN(4) == 0 {
				silent = rng.Perm(size - 1)[:rng.IntN(size/2+1)] // node numbers, minus 2
			}
			b.advanceClock(rng.Int64N(3))
			began := b.now
			for w := b.read(); !w.done; b.work() {
				requests := b.takeRounds()
				for _, i := range rng.Perm(len(requests)) {
					if !slices.Contains(silent, requests[i].to-2) {
						b.confirm(requests[i])
					}
				}
				if len(requests) > 0 {
					continue
				}
				at := b.h.WakeAt()
				if at <= b.now || at > began+hedgeMs {
					t.Fatalf("with %d voters, a read from time %d waits at time %d until %d", size, began, b.now, at)
				}
				b.advanceClock(at - b.now)
			}
		}
	}
}

// Responses can be lost, so a pending read is retried in later rounds. It fails after an election
// timeout.
func TestReadRound_ReadIsRetriedUntilItTimesOut(t *testing.T) {
	b := newLeader(t, voters(3))
	tick := func() { // keeps the leader from stepping down
		b.ackHeartbeats()
		b.runTicks(50)
	}
	var reads []*fakeWaiter
	for range 10 {
		reads = append(reads, b.read())
		tick()
	}
	requests := b.takeRounds()
	last := requests[len(requests)-1]
	if b.confirm(last); !reads[0].done || !reads[8].done {
		t.Errorf("after confirming the last of %d requests, reads done = %v, %v; want true, true",
			len(requests), reads[0].done, reads[8].done)
	}
	w := b.read()
	for range 14 { // other reads keep starting rounds
		b.read()
		tick()
	}
	if !b.status().Leads {
		t.Fatal("the leader stepped down during the test")
	}
	if !errors.Is(w.err, ErrNotLeader) {
		t.Errorf("after an election timeout, the read is %+v, want ErrNotLeader", w)
	}
}

// On a fast network, reads wait for the round in progress and then share the next one. On a slow
// network that wait would be costly, so rounds overlap, limited by maxRoundsPerMs and maxRounds. A
// response must still never confirm a read that arrived after its round was sent.
func TestReadRound_OverlapsOnlyOnASlowNetwork(t *testing.T) {
	// start returns a leader whose last round took rttMs.
	start := func(rttMs int64) *harness {
		b := newLeader(t, voters(3))
		b.read()
		b.advanceClock(rttMs)
		b.confirm(b.takeRounds()[0])
		b.advanceClock(1)
		return b
	}
	// roundsFor returns the number of rounds that ten consecutive reads start.
	roundsFor := func(b *harness) int {
		before := b.h.rounds.newest
		for range 10 {
			b.read()
		}
		return int(b.h.rounds.newest - before)
	}
	if got := roundsFor(start(0)); got != 1 {
		t.Errorf("on a fast network, ten reads started %d rounds, want 1", got)
	}

	b := start(5)
	if got := roundsFor(b); got != maxRoundsPerMs || b.h.WakeAt() != b.now+1 {
		t.Errorf("on a slow network, ten reads started %d rounds, and the rest wait %d ms; want %d rounds and 1 ms",
			got, b.h.WakeAt()-b.now, maxRoundsPerMs)
	}
	first := b.takeRounds()[0]
	for range maxRounds {
		b.advanceClock(1)
		roundsFor(b)
	}
	b.advanceClock(1)
	last := b.read()
	if got := len(b.r.reads.hostRounds); got > maxRounds {
		t.Errorf("the group tracks %d unconfirmed rounds, want at most %d", got, maxRounds)
	}
	if b.confirm(first); last.done {
		t.Error("the response to an earlier round confirmed a later read")
	}
	requests := b.takeRounds()
	if b.confirm(requests[len(requests)-1]); !last.done {
		t.Error("the response to the last round did not confirm the last read")
	}
}

func TestReadRound_DeposedLeaderFailsItsReads(t *testing.T) {
	b := newLeader(t, voters(3))
	w := b.read()
	requests := b.takeRounds()
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, b.status().Term+1))
	b.work()
	if !errors.Is(w.err, ErrNotLeader) {
		t.Errorf("the read is %+v, want ErrNotLeader", w)
	}
	b.confirm(requests[0])
	if w.done {
		t.Error("a late response completed a read that had already failed")
	}
	if s := b.h.Stats(); s.ReadsPending != 0 {
		t.Errorf("ReadsPending = %d, want 0", s.ReadsPending)
	}
}

func TestReadRound_MalformedRoundIsRejected(t *testing.T) {
	e := roundEntry{group: 300, to: 1 << 40, from: 2, term: 3}
	whole := appendRound(nil, 1<<60, false, e.append(nil))
	var got *Round
	if err := DecodeMessages(whole, func(m *Message) { got = m.Round }); err != nil || got == nil ||
		got.Seq != 1<<60 || got.IsResponse {
		t.Fatalf("DecodeMessages() returned %+v, %v; want a request with sequence number 1<<60", got, err)
	}
	if all := (sentRound{m: got}).entries(); len(all) != 1 || all[0] != e {
		t.Errorf("the round has the entries %+v, want only %+v", all, e)
	}
	head := len(appendRound(nil, 1<<60, false, nil))
	for cut := 5; cut < len(whole); cut++ {
		b := slices.Clone(whole[:cut])
		// Fix the four-byte length prefix to match. A cut directly after the header (head) leaves a
		// valid round without entries.
		b[0] = byte(cut - 4)
		err := DecodeMessages(b, func(*Message) {})
		if cut != head && !errors.Is(err, ErrMessage) {
			t.Errorf("round truncated to %d of %d bytes: DecodeMessages() = %v, want ErrMessage",
				cut, len(whole), err)
		}
	}
	// The first five bytes are a varint group ID of 33 bits.
	big := appendRound(nil, 1, false, []byte{0xff, 0xff, 0xff, 0xff, 0x1f, 1, 1, 1})
	if err := DecodeMessages(big, func(*Message) {}); !errors.Is(err, ErrMessage) {
		t.Errorf("group ID wider than 32 bits: DecodeMessages() = %v, want ErrMessage", err)
	}
}

// BenchmarkRound measures the leader's cost of sending a round and processing the response, for
// different numbers of groups.
func BenchmarkRound(b *testing.B) {
	for _, groups := range []int{1, 21, 64} {
		b.Run(fmt.Sprint(groups), func(b *testing.B) {
			h := NewHost(Options{TickMs: 50, ElectionTicks: 12, HeartbeatTicks: 2, KeepBytes: 4 << 10, CatchUpBytes: 64 << 10}, 0)
			for g := range groups {
				c := RaftConfig{Group: uint32(g + 1), Hard: HardState{Replica: 1, Term: 1, Commit: 1},
					Conf: voters(3), Machine: &harness{}, Applied: 1, AppliedTerm: 1}
				if err := h.Add(c); err != nil {
					b.Fatal(err)
				}
			}
			var fx Effects
			if err := h.Work(&fx); err != nil {
				b.Fatal(err)
			}
			for _, r := range h.order {
				// Make the replica act as the leader (raft.StateLeader).
				r.role = 2
				r.lead = 1
			}
			fx.Reset()
			var w countReads
			b.ReportAllocs()
			for b.Loop() {
				for g := range groups {
					h.Read(uint32(g+1), &w)
				}
				if err := h.Work(&fx); err != nil {
					b.Fatal(err)
				}
				var confirmed []byte
				q := fx.Out[nodeID(2)]
				_ = DecodeMessages(q, func(m *Message) {
					for d := newDecoder(m.Round.body); len(d.Unread) > 0; {
						e := d.roundEntry()
						e.to, e.from = e.from, e.to
						confirmed = e.append(confirmed)
					}
					h.receiveResponse(nodeID(2), &Round{Seq: m.Round.Seq, IsResponse: true, body: confirmed})
				})
				fx.Reset()
			}
			if w != countReads(b.N*groups) {
				b.Fatalf("%d reads completed, want %d", w, b.N*groups)
			}
		})
	}
}

type countReads int

func (c *countReads) Done()        { *c++ }
func (c *countReads) Failed(error) {}
