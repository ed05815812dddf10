package statemachine

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover shared entries, in which the leader packs several writes (the members) into one
// log entry to save Raft's per-entry cost. A key's version is the index of the entry that wrote it,
// so members from different clients must not use the same key.
//
// The fixture, gatedReplica, runs replica 1 of three with a real Group. lead elects it, work lets
// it process its input, and ack makes a follower acknowledge its log. Writes are given as text:
//
//	set:a:1              SET a 1
//	incr:a @x            INCR a, sent on the ordered stream (connection) x
//	incr:a session=3     write 3 of a client session; a repeated number is a retry
//	incr:a session=3>2   the same, but executed only if its predecessor, write 2, was
//
// Tests that need no leader call Group.Apply(table, index, term, entry, callback) directly.

// newSharingLeader returns a leader that packs its writes into shared entries.
func newSharingLeader(t *testing.T) *gatedReplica {
	g := newGated(t)
	g.packer.config.SharedBytes = 64 << 10
	g.lead()
	g.ack()
	return g
}

// queue proposes writes without running the host, so that they are packed together. A line may end
// with the name of a stream, as in "set:a:1 @x".
func (g *gatedReplica) queue(lines ...string) (waiters []*streamWaiter) {
	for _, line := range lines {
		w := &streamWaiter{}
		line, stream, ordered := strings.Cut(line, " @")
		if ordered {
			w.stream = stream
		}
		w.entry = g.entry(line)
		g.host.Propose(raftgroup.Proposal{Group: testGroup, Entry: w.entry, Waiter: w})
		waiters = append(waiters, w)
	}
	return waiters
}

// commit commits the queued writes and returns the number of members in each new entry.
func (g *gatedReplica) commit() (members []int) {
	g.records = nil
	g.work()
	g.ack()
	for _, rec := range g.records {
		if rec.Type == raftgroup.RecordEntry {
			members = append(members, len(slices.Collect(command.Members(rec.Payload))))
		}
	}
	if bytes := g.host.PendingBytes(); bytes != 0 {
		g.t.Errorf("PendingBytes() = %d, want 0", bytes)
	}
	return members
}

// Two members may use the same key only if they belong to one pipeline, which is a stream ("@x") or
// a chain of predecessors ("session=2>1"). want lists the number of members in each resulting
// entry.
func TestSharedEntry_RepeatsAKeyOnlyWithinAPipeline(t *testing.T) {
	for _, c := range []struct {
		writes []string
		want   []int
	}{
		{[]string{"set:a:1", "set:b:1 @x", "set:c:1 session=1"}, []int{3}},
		{[]string{"incr:a @x", "incr:b @y", "incr:a @x", "incr:b @y"}, []int{4}},
		{[]string{"incr:a session=1", "incr:b session=2>1", "incr:c", "incr:a session=3>2"}, []int{4}},
		{[]string{"incr:a", "incr:b", "incr:a", "incr:b"}, []int{2, 2}},
		{[]string{"incr:a @x", "incr:a @x", "incr:a @y"}, []int{2, 1}},
		// Sharing a session does not make a pipeline unless the write names its predecessor.
		{[]string{"incr:a session=1", "incr:a session=2"}, []int{1, 1}},
		{[]string{"incr:a session=1", "incr:b session=2", "incr:a session=3>2"}, []int{2, 1}},
		// The destination of RENAME counts as a used key too.
		{[]string{"set:a:1 @x", "rename:b:a @y"}, []int{1, 1}},
	} {
		g := newSharingLeader(t)
		g.queue(c.writes...)
		if got := g.commit(); !slices.Equal(got, c.want) {
			t.Errorf("%q: members per entry = %v, want %v", c.writes, got, c.want)
		}
	}
}

// Each case queues five writes that could share one entry, and then changes the third write or a
// limit. want lists the number of members in each resulting entry.
func TestSharedEntry_EndsAtItsLimits(t *testing.T) {
	for name, c := range map[string]struct {
		change func(g *gatedReplica, third *streamWaiter)
		want   []int
	}{
		"nothing": {func(*gatedReplica, *streamWaiter) {}, []int{5}},
		// A write that must not share an entry, or a version (the next case), separates the two
		// before it from the two after it.
		"alone":       {func(_ *gatedReplica, w *streamWaiter) { w.alone = true }, []int{2, 1, 2}},
		"watched key": {func(_ *gatedReplica, w *streamWaiter) { w.watched = true }, []int{2, 1, 2}},
		"later timestamp": {func(_ *gatedReplica, w *streamWaiter) { command.SetTimestamp(w.entry, traceStart+1) },
			[]int{2, 3}},
		"clock step back": {func(_ *gatedReplica, w *streamWaiter) { command.StepBack(w.entry, traceStart) },
			[]int{2, 1, 2}},
		"size limit": {func(g *gatedReplica, _ *streamWaiter) { g.packer.config.SharedBytes = 100 },
			[]int{2, 2, 1}},
		"member limit": {func(g *gatedReplica, _ *streamWaiter) {
			g.queue(slices.Repeat([]string{"incr:a @x"}, maxMembers)...)
		}, []int{maxMembers, 5}},
	} {
		g := newSharingLeader(t)
		c.change(g, g.queue(slices.Repeat([]string{"incr:a @x"}, 5)...)[2])
		if got := g.commit(); !slices.Equal(got, c.want) {
			t.Errorf("%s: members per entry = %v, want %v", name, got, c.want)
		}
	}
}

func TestSharedEntry_LimitsSlowMembers(t *testing.T) {
	g := newSharingLeader(t)
	for i := range maxSlowMembers + 2 {
		entry := command.AppendLimits(g.entry(fmt.Sprint("incr:k", i)), command.Limits{Work: 1000})
		g.host.Propose(raftgroup.Proposal{Group: testGroup, Entry: entry, Waiter: &streamWaiter{}})
	}
	if got := g.commit(); !slices.Equal(got, []int{maxSlowMembers, 2}) {
		t.Errorf("members per entry = %v, want [%d 2]", got, maxSlowMembers)
	}
}

// outcomeText describes the outcome that a waiter received.
func outcomeText(w *streamWaiter) string {
	switch {
	case w.err != nil && !w.done && len(w.results) == 0:
		return w.err.Error()
	case w.err != nil || !w.done || len(w.results) != 1:
		return fmt.Sprintf("%+v", w.fakeWaiter)
	case w.results[0].Status != wire.OK:
		return w.results[0].Status.String()
	}
	return fmt.Sprint(w.results[0].Int)
}

// The six members are, in order: a successful write, a write to a moved key, an increment of a
// non-integer, a retry, a write whose predecessor is missing, and another successful write.
func TestSharedEntry_EachMemberHasItsOwnOutcome(t *testing.T) {
	g := newSharingLeader(t)
	g.queue("set:text:x", "incr:old session=1")
	g.commit()
	const moved = "a" // has the highest slot of the keys in this test
	g.host.Propose(raftgroup.Proposal{
		Group: testGroup, Entry: command.AppendSplit(command.Begin(nil),
			command.Split{At: ring.Slot([]byte(moved)), Into: 1}),
	})
	waiters := g.queue("incr:b @x", "incr:"+moved+" @x", "incr:text @x", "incr:old session=1", "incr:c session=3>2", "incr:b @x")
	if got := g.commit(); !slices.Equal(got, []int{1, len(waiters)}) {
		t.Fatalf("members per entry = %v, want [1 %d]", got, len(waiters))
	}
	// The retry returns its stored 1, and the last write sees the first one's increment of b.
	for i, want := range []string{"1", ErrMoved.Error(), wire.NotInteger.String(), "1", wire.Busy.String(), "2"} {
		if got := outcomeText(waiters[i]); got != want {
			t.Errorf("outcome of write %d = %s, want %s", i, got, want)
		}
	}
}

func TestSharedEntry_AllMembersLearnThatTheOutcomeIsUnknown(t *testing.T) {
	g := newSharingLeader(t)
	waiters := g.queue("incr:a", "incr:b")
	g.work()
	// Depose the leader while the entry is in its log but not committed. The new leader may still
	// commit it.
	g.receive(newMessage(raftpb.MsgHeartbeat, 2, g.status().Term+1))
	g.work()
	g.runTicks(2000)
	for i, w := range waiters {
		if !errors.Is(w.err, raftgroup.ErrUnknown) {
			t.Errorf("outcome of write %d = %s, want ErrUnknown", i, outcomeText(w))
		}
	}
}

// sharedEntry returns a shared entry with the given members.
func sharedEntry(members ...[]byte) []byte {
	entry := command.BeginShared(nil, members[0])
	for _, member := range members {
		entry = command.AppendBytes(entry, member)
	}
	return entry
}

// Keys must stay locked for the whole entry. Otherwise, WATCH could read a key's version before the
// entry's last change to that key.
func TestSharedEntry_IsInvisibleUntilItsLastMemberIsApplied(t *testing.T) {
	data := newTable(t)
	g := NewGroup(types.Table(), 1, State{})
	results := 0
	entry := sharedEntry(putEntry("a", "1"), putEntry("b", "1"), putEntry("c", "1"), putEntry("a", "2"))
	err := g.Apply(data, 1, 1, entry, resultFunc(func(*command.Result) {
		results++
		if s := data.Stripe(data.Hash([]byte("a"))); s.TryLock() {
			s.Unlock()
			t.Errorf("key a was unlocked while write %d was applied", results)
		}
	}))
	if err != nil || results != 4 {
		t.Errorf("Apply produced %d results and error %v, want 4 and nil", results, err)
	}
}

// A replica inspects the ops of all members in one pass, and then skips the per-member inspection
// for plain members. A failed check must still abort the member that contains it, and no other.
func TestSharedEntry_FailedCheckStopsOnlyItsTransaction(t *testing.T) {
	data := newTable(t)
	g := NewGroup(types.Table(), 1, State{})
	checked := func(key string, version uint64) []byte {
		entry := command.AppendCheck(command.Begin(nil), []byte(key), version)
		command.SetCount(entry, 2)
		return command.AppendPut(entry, []byte(key), nil, command.PutOp{})
	}
	var got []wire.Status
	sink := resultFunc(func(r *command.Result) { got = append(got, r.Status) })
	for i, entry := range [][]byte{
		sharedEntry(putEntry("a", "1"), putEntry("b", "1")),
		checked("a", 7),
		sharedEntry(putEntry("c", "1"), checked("a", 7), checked("b", 1)),
	} {
		if err := g.Apply(data, uint64(1+i), 1, entry, sink); err != nil {
			t.Fatal(err)
		}
	}
	// There is one status per op, and a failed check also fails its put. Both a and b have version
	// 1, so the two checks for version 7 fail and the check of b passes.
	const ok, failed = wire.OK, wire.VersionMismatch
	if want := []wire.Status{ok, ok, failed, failed, ok, failed, failed, ok, ok}; !slices.Equal(got, want) {
		t.Errorf("statuses = %v, want %v", got, want)
	}
}

func TestSharedEntry_WithAnInvalidMemberChangesNothing(t *testing.T) {
	put := putEntry("a", "1")
	whole := sharedEntry(put, put)
	for name, entry := range map[string][]byte{
		"truncated":  whole[:len(whole)-1],
		"unknown op": sharedEntry(put, append(command.Begin(nil), 99, 0)),
		"nested":     sharedEntry(put, whole),
	} {
		data := newTable(t)
		g := NewGroup(types.Table(), 1, State{})
		if err := g.Apply(data, 1, 1, entry, nil); err == nil || IsRejected(err) || data.Len() != 0 ||
			g.State().Index != 0 {
			t.Errorf("%s: Apply returned %v and left %d keys, want a fatal error and no change",
				name, err, data.Len())
		}
	}
}

func TestSharedEntry_WatchGetsOneChangeForEachVersion(t *testing.T) {
	data := newTable(t)
	g := NewGroup(types.Table(), 1, State{})
	for i, entry := range [][]byte{
		command.AppendWatch(command.Begin(nil), command.Watch{Prefix: true, Until: traceStart}),
		sharedEntry(putEntry("a", "1"), putEntry("b", "2"), putEntry("a", "3")),
	} {
		if err := g.Apply(data, uint64(1+i), 1, entry, nil); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	changes, _ := g.Changes("", true, wire.WatchPosition{Index: 2}, 1<<20)
	for _, body := range changes.Bodies {
		var c wire.Change
		if _, err := c.Decode(body); err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s=%s at %d.%d", c.Key, c.Value, c.At.Index, c.At.Seen))
	}
	// A position is the entry's index and the change's number within it. The intermediate value a=1
	// is never reported.
	if want := []string{"a=3 at 2.0", "b=2 at 2.1"}; !slices.Equal(got, want) {
		t.Errorf("changes = %q, want %q", got, want)
	}
}
