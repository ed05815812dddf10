package statemachine

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// gatedReplica is a Raft replica that runs a real Group behind a LockGate, which delays writes to
// keys that a cross-partition transaction has locked. The tests propose entries and check the order
// in which they are applied. Each entry is written as a line in the syntax of testdata/participant:
//
//	set:a:1                 SET a 1
//	set:a:1 session=3>2     the same, as write 3 of a session, with write 2 as its predecessor
//	prepare 1.2 set:a:1     prepare transaction 2 of coordinator epoch 1, which locks a
//	prepare 1.2 a@99 ...    the same, but vote no unless a has version 99
//	finish 1.2 commit       commit that transaction and release its locks
//	fence 2                 start epoch 2, and ignore messages from older epochs
type gatedReplica struct {
	*harness
	group    *Group
	table    *store.Table
	packer   *EntryPacker
	locks    PublishedLocks
	lines    map[string]string // maps an entry, without its header, to its line
	log      []string
	rejected int
}

func newGated(t *testing.T) *gatedReplica {
	g := &gatedReplica{group: NewGroup(types.Table(), 1, State{Term: 1, Index: 1}), table: newTable(t),
		lines: map[string]string{}}
	g.packer = NewPacker(PackerConfig{
		LogTime: func() int64 { return g.group.Timestamp() }, Timestamps: CommandTimestamps{}, Commands: types.Table(),
		ClientError: gatedMachine{g}.ClientError,
	})
	g.harness = newHarness(t, voters(3), func(c *raftgroup.RaftConfig) {
		c.Machine = gatedMachine{g}
		c.Gate = NewGate(types.Table(), &g.locks)
		c.Packer = g.packer
	})
	return g
}

// gatedMachine implements raftgroup.Machine. It applies entries to the group and records their
// lines in log.
type gatedMachine struct{ *gatedReplica }

func (m gatedMachine) ClientError(reason error) error { return reason }

func (m gatedMachine) Advance(index, term uint64, conf *raftgroup.Configuration) {
	m.group.Advance(index, term, conf)
}

func (m gatedMachine) Apply(index, term uint64, entry []byte, w raftgroup.Waiter) error {
	sink, _ := w.(command.Sink)
	err := m.group.Apply(m.table, index, term, entry, sink)
	m.locks.Update(m.group)
	m.log = append(m.log, m.lines[string(entry[command.HeaderBytes:])])
	if err != nil {
		m.rejected++
	}
	return err
}

// entry builds the log entry that line describes.
func (g *gatedReplica) entry(line string) (entry []byte) {
	switch words := strings.Fields(line); words[0] {
	case "prepare", "finish", "fence":
		entry = messageEntry(parseMessage(words, traceStart))
	default:
		entry = parseWrite(words, traceStart)
	}
	command.SetTimestamp(entry, traceStart)
	g.lines[string(entry[command.HeaderBytes:])] = line
	return entry
}

// streamWaiter is a fake StreamWaiter. Setting alone keeps its write out of shared entries, and
// setting watched keeps it from sharing a key's version with another write.
type streamWaiter struct {
	fakeWaiter
	stream         any
	alone, watched bool
	entry          []byte
}

func (s *streamWaiter) Stream() any                     { return s.stream }
func (s *streamWaiter) MayShare() (entry, version bool) { return !s.alone, !s.watched }

// propose proposes one entry per line and returns the last waiter. Lines that end in "!" all belong
// to the same stream, as if they had been sent on one connection.
func (g *gatedReplica) propose(lines ...string) (last *streamWaiter) {
	for _, line := range lines {
		last = &streamWaiter{}
		if plain, ordered := strings.CutSuffix(line, "!"); ordered {
			line = plain
			last.stream = g
		}
		g.host.Propose(raftgroup.Proposal{Group: testGroup, Entry: g.entry(line), Waiter: last})
	}
	g.work()
	return last
}

// expect commits all proposals, and checks that exactly the wanted entries have been applied since
// the last call and that none was rejected.
func (g *gatedReplica) expect(want ...string) {
	g.t.Helper()
	g.ack()
	g.ack() // commits the proposals that the first commit released
	if !slices.Equal(g.log, want) || g.rejected != 0 {
		g.t.Errorf("%d entries were rejected (want 0), and the applied entries are\n%q, want\n%q",
			g.rejected, g.log, want)
	}
	g.log = nil
}

func TestGate_ConflictingWriteIsAppendedRightAfterTheFinish(t *testing.T) {
	g := newGated(t)
	g.lead()
	// The write to b passes the lock on a. "set:a:2" waits for the Finish and goes ahead of the
	// second Prepare, which in turn delays "set:a:4".
	g.propose("prepare 1.1 set:a:1", "set:a:2", "set:b:2", "finish 1.1 commit", "prepare 1.2 set:a:3", "set:a:4")
	g.expect("prepare 1.1 set:a:1", "set:b:2", "finish 1.1 commit", "set:a:2", "prepare 1.2 set:a:3")
	if g.status().Queued {
		t.Error("Status().Queued = true for a delayed write, so AwaitProposed would wait for the transaction")
	}
	g.propose("finish 1.2 abort")
	g.expect("finish 1.2 abort", "set:a:4")
	if bytes := g.host.PendingBytes(); bytes != 0 {
		t.Errorf("PendingBytes() = %d, want 0", bytes)
	}
}

func TestGate_LaterWritesOfAStreamDoNotOvertake(t *testing.T) {
	g := newGated(t)
	g.lead()
	// "!" puts writes in one stream. The write to a is blocked by the lock, and b follows it in the
	// stream. The writes to d descend from write 1, which is part of the transaction. Only c and e
	// are free.
	g.propose("prepare 1.1 session=1 set:a:1", "set:a:2!", "set:b:1!", "set:c:1",
		"set:d:1 session=2>1", "set:d:2 session=3>2", "set:e:1 session=4")
	g.expect("prepare 1.1 session=1 set:a:1", "set:c:1", "set:e:1 session=4")
	g.propose("finish 1.1 commit", "set:b:2!")
	g.expect("finish 1.1 commit", "set:a:2", "set:b:1", "set:d:1 session=2>1", "set:d:2 session=3>2", "set:b:2")
}

func TestGate_NegativeVoteReleasesDelayedWrites(t *testing.T) {
	g := newGated(t)
	g.lead()
	// Key a does not have version 99, so the vote is no and the write proceeds without a Finish.
	g.propose("prepare 1.1 a@99 set:a:1", "set:a:2")
	g.expect("prepare 1.1 a@99 set:a:1", "set:a:2")
}

func TestGate_FinishOfAnOldEpochReleasesNothing(t *testing.T) {
	g := newGated(t)
	g.lead()
	// After the fence, each Finish from epoch 1 is logged but ignored. Only the one sent in epoch 2
	// releases the write.
	g.propose("prepare 1.1 set:a:1", "set:a:2", "fence 2", "finish 1.1 abort")
	g.expect("prepare 1.1 set:a:1", "fence 2", "finish 1.1 abort")
	g.propose("finish 1.1 commit")
	g.expect("finish 1.1 commit")
	g.propose("finish 1.1 commit epoch=2")
	g.expect("finish 1.1 commit epoch=2", "set:a:2")
}

func TestGate_NewLeaderHonorsUnappliedPrepares(t *testing.T) {
	g := newGated(t)
	// Replica 2, the leader in term 1, replicates a Prepare at index 2 without committing it.
	m := newMessage(raftpb.MsgApp, 2, 1)
	m.Index = proto.Uint64(1)
	m.LogTerm = proto.Uint64(1)
	m.Commit = proto.Uint64(1)
	m.Entries = []*raftpb.Entry{{Term: proto.Uint64(1), Index: proto.Uint64(2), Data: g.entry("prepare 1.1 set:a:1")}}
	g.receive(m)
	g.work()
	g.lead()
	// The new leader must delay the write to a, although it has not applied the Prepare yet.
	g.propose("set:a:2", "set:b:2")
	g.expect("prepare 1.1 set:a:1", "set:b:2")
}

func TestGate_DelayedWriteFailsOnTimeoutOrLeaderChange(t *testing.T) {
	g := newGated(t)
	term := g.lead()
	first := g.propose("prepare 1.1 set:a:1", "set:a:2")
	g.expect("prepare 1.1 set:a:1")
	// Wait until the first write times out. The second arrives a second later, so it must still be
	// waiting. Heartbeat responses keep the leader in office.
	var second *streamWaiter
	for ms := 0; ms <= MaxLockWaitMs; ms += 100 {
		if ms == 1000 {
			second = g.propose("set:a:3")
		}
		g.runTicks(100)
		g.ackHeartbeats()
	}
	if !errors.Is(first.err, ErrLocked) || second.err != nil {
		t.Errorf("after MaxLockWaitMs, the writes returned %v and %v; want ErrLocked for the first and "+
			"nil for the second", first.err, second.err)
	}
	// Depose the leader. The second write never reached the log, so it fails with a definite error.
	g.receive(newMessage(raftpb.MsgHeartbeat, 2, term+1))
	g.runTicks(100)
	if !errors.Is(second.err, raftgroup.ErrNotLeader) || g.host.PendingBytes() != 0 {
		t.Errorf("after losing leadership, the delayed write returned %v with %d bytes pending; want "+
			"ErrNotLeader and 0", second.err, g.host.PendingBytes())
	}
}

func TestGate_NoEarlyAckWhileATransactionIsOpen(t *testing.T) {
	g := newGated(t)
	g.lead()
	g.propose("prepare 1.1 set:a:1")
	var early fakeWaiter
	g.host.Propose(raftgroup.Proposal{Group: testGroup, Entry: g.entry("set:b:1"), Waiter: &early, Early: AckEarly})
	g.work()
	if early.done {
		t.Error("a write was acknowledged early while a transaction may be prepared")
	}
}

func TestGate_StreamStaysOrderedWhenItsFirstWriteExpires(t *testing.T) {
	g := newGated(t)
	g.lead()
	first := g.propose("prepare 1.1 set:a:1", "set:a:2!")
	g.expect("prepare 1.1 set:a:1")
	// Run until just before the first write expires, and queue a write to b behind it in the same
	// stream ("!").
	for ms := 0; ms < MaxLockWaitMs-100; ms += 100 {
		if ms == 1000 {
			g.propose("set:b:1!")
		}
		g.runTicks(100)
		g.ackHeartbeats()
	}
	g.runTicks(50)
	// This write is still queued during the tick in which the first write expires.
	g.host.Propose(raftgroup.Proposal{Group: testGroup, Entry: g.entry("set:b:2"), Waiter: &streamWaiter{stream: g}})
	g.runTicks(50)
	if !errors.Is(first.err, ErrLocked) {
		t.Fatalf("after MaxLockWaitMs, the first write returned %v, want ErrLocked", first.err)
	}
	g.expect("set:b:1", "set:b:2")
}
