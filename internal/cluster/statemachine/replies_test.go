package statemachine

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A group stores the reply to each write until the client acknowledges it, so that a retry can
// receive the same reply. These tests check the memory budgets for those replies (see replies.go).
// A write whose reply does not fit must fail with Busy and have no effect.
//
// The fixture sets max-value-bytes to 4 MiB, so large replies have a budget of 4 MiB per group and
// 1 MiB per session. A 5000-byte reply counts as large, and a 4000-byte reply as small.

// replyGroup applies each entry to two replicas and checks that their states stay identical. The
// second replica is restored from its own snapshot before each entry, and applies entries without a
// sink, as a follower does.
type replyGroup struct {
	t          *testing.T
	groups     [2]*Group
	tables     [2]*store.Table
	term       uint64
	now        int64
	nodeBudget command.ReplyBudget
}

const (
	replyEpoch = 1_800_000_000_000
	mebibyte   = 1 << 20
)

func newReplyGroup(t *testing.T) *replyGroup {
	r := &replyGroup{t: t, term: 1, now: replyEpoch}
	for i := range r.groups {
		r.groups[i] = NewGroup(types.Table(), 1, State{})
		r.tables[i] = store.New(store.Options{})
		t.Cleanup(r.tables[i].Close)
	}
	return r
}

// writeOf returns the idempotency key for a client's write number seq, which also acknowledges the
// client's replies up to acked.
func writeOf(client byte, seq, acked uint64) command.Session {
	id := command.Session{Seq: seq, Acked: acked}
	binary.BigEndian.PutUint64(id.ID[:], replyEpoch)
	id.ID[8] = client
	return id
}

// do applies the commands as a single entry. It returns the status of the last command and the
// concatenation of all returned values.
func (r *replyGroup) do(id *command.Session, commands ...string) (status wire.Status, values string) {
	r.t.Helper()
	entry := command.Begin(nil)
	if id != nil {
		entry = command.BeginSession(nil, *id)
	}
	for _, line := range commands {
		args := bytes.Fields([]byte(line))
		spec, err := types.Table().Resolve(args)
		if err == nil {
			entry, err = spec.Encode(entry, args, r.now)
		}
		if err != nil {
			r.t.Fatal(err)
		}
	}
	command.SetCount(entry, len(commands))
	r.apply(entry, func(_ int, result *command.Result) {
		status = result.Status
		values += string(result.Bytes)
	})
	return status, values
}

// apply applies an entry to both replicas, with the fixture's current time, term and node budget.
func (r *replyGroup) apply(entry []byte, sink command.SinkFunc) {
	r.t.Helper()
	command.SetValueLimit(entry, 4*mebibyte)
	command.SetTimestamp(entry, r.now)
	if r.nodeBudget != (command.ReplyBudget{}) {
		command.SetReplyBudget(entry, r.nodeBudget)
	}
	restored, err := RestoreGroup(types.Table(), 1, r.groups[1].State(), r.groups[1].AppendState(nil))
	if err != nil {
		r.t.Fatal(err)
	}
	r.groups[1] = restored
	for i, sink := range []command.Sink{sink, nil} {
		if err := r.groups[i].Apply(r.tables[i], r.groups[i].Last()+1, r.term, entry, sink); err != nil {
			r.t.Fatal(err)
		}
	}
	a := r.groups[0]
	b := r.groups[1]
	if a.sessions.stored != b.sessions.stored || !bytes.Equal(a.AppendState(nil), b.AppendState(nil)) {
		r.t.Fatalf("the replicas have diverged after entry %d", a.Last())
	}
}

// pop pushes an element of the given size onto the client's list, and then pops it using the write
// seq. It checks that the element was removed if and only if the pop succeeded. For example, pop(9,
// 3, 2, 5000) is write 3 of client 9, which acknowledges its writes up to 2 and returns 5000 bytes.
func (r *replyGroup) pop(client byte, seq, acked uint64, size int) wire.Status {
	r.t.Helper()
	key := "q" + string('a'+client)
	// An empty range clears the list.
	r.do(nil, "LTRIM "+key+" 1 0")
	r.do(nil, "RPUSH "+key+" "+strings.Repeat("j", size))
	id := writeOf(client, seq, acked)
	status, _ := r.do(&id, "LPOP "+key)
	// RPUSHX returns 0 only if the list does not exist, which means that the pop emptied it.
	if _, left := r.do(nil, "RPUSHX "+key+" next"); (left == ":0\r\n") != (status == wire.OK) {
		r.t.Fatalf("LPOP returned %v, but RPUSHX then returned %q; want an empty list if and only "+
			"if LPOP succeeded", status, left)
	}
	return status
}

// stored reports whether a retry of the write would receive its original reply.
func (r *replyGroup) stored(client byte, seq uint64) bool {
	result, isNew := r.groups[0].OutcomeAt(writeOf(client, seq, 0), 0)
	return !isNew && result.Status == wire.OK
}

func (r *replyGroup) checkStatus(what string, got, want wire.Status) {
	r.t.Helper()
	if got != want {
		r.t.Fatalf("%s: status = %v, want %v", what, got, want)
	}
}

// dataWrites lists every write command that returns stored values. Each one is paired with the
// setup commands that store JOB, which is a placeholder for a large value.
var dataWrites = [][2]string{
	{"SET k JOB", "GETDEL k"}, {"SET k JOB", "GETSET k v"}, {"SET k JOB", "SET k v GET"},
	{"SET k JOB", "GETEX k EX 100"}, {"SET k JOB EX 100", "GETEX k PERSIST"},
	{"RPUSH k JOB JOB JOB", "LPOP k 100"}, {"RPUSH k JOB", "RPOP k"}, {"RPUSH k JOB", "LMPOP 1 k LEFT"},
	{"RPUSH k JOB", "BLPOP k 0"}, {"RPUSH k JOB", "BRPOP k 0"}, {"RPUSH k JOB", "BLMPOP 0 1 k LEFT"},
	{"RPUSH k JOB", "LMOVE k to LEFT LEFT"}, {"RPUSH k JOB", "BLMOVE k to LEFT LEFT 0"},
	{"RPUSH k JOB", "RPOPLPUSH k to"}, {"RPUSH k JOB", "BRPOPLPUSH k to 0"}, {"SADD k JOB", "SPOP k"},
	{"ZADD k 1 JOB", "ZPOPMIN k"}, {"ZADD k 1 JOB", "ZPOPMAX k"}, {"ZADD k 1 JOB", "ZMPOP 1 k MIN"},
	{"ZADD k 1 JOB", "BZPOPMIN k 0"}, {"ZADD k 1 JOB", "BZPOPMAX k 0"}, {"ZADD k 1 JOB", "BZMPOP 0 1 k MIN"},
	{"HSET k f JOB", "HGETDEL k FIELDS 1 f"}, {"HSET k f JOB", "HGETEX k EX 100 FIELDS 1 f"},
	{"XADD k 1-1 f JOB;XGROUP CREATE k g 0", "XREADGROUP GROUP g c STREAMS k >"},
	{"XADD k 1-1 f JOB;XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >", "XCLAIM k g d 0 1-1"},
	{"XADD k 1-1 f JOB;XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >", "XAUTOCLAIM k g d 0 0"},
}

func TestSessions_SmallRepliesHaveASeparateBudget(t *testing.T) {
	s := NewSessions()
	value := command.Result{Bytes: make([]byte, command.SmallReplyBytes)}
	for client := range byte(3) {
		for seq := uint64(1); ; seq++ {
			id := writeOf(client, seq, 0)
			g := &Group{groupState: groupState{sessions: s}, appliedTime: replyEpoch}
			if !g.CanStoreReply(id, len(value.Bytes), command.ReplyBudget{}) {
				break
			}
			s.begin(id, replyEpoch, 1, nil)
			s.recording.at = replyEpoch
			s.Result(0, &value)
			s.end()
		}
		// Each session may fill half of the budget, which leaves nothing for the third.
		if want := min(int64(client+1)*smallBudget/2, smallBudget); s.stored[smallReply] != want {
			t.Errorf("%d sessions store %d bytes of small replies, want %d", client+1, s.stored[smallReply], want)
		}
	}
	if !s.canStore(&session{}, writeOf(9, 1, 0), 10) || !s.canStore(&session{}, writeOf(9, 1, 0), mebibyte) {
		t.Error("small replies have exhausted the budget for tiny or large replies")
	}
}

func TestSessions_RejectAnEntryWhoseRepliesExceedTheLimit(t *testing.T) {
	r := newReplyGroup(t)
	r.do(nil, "SET k "+strings.Repeat("j", mebibyte))
	id := writeOf(1, 1, 0)
	status, _ := r.do(&id, append(slices.Repeat([]string{"GETEX k PERSIST"}, 6), "GETDEL k")...)
	// The limit for one entry is 5 MiB. The rejection is stored, so it also applies to a smaller
	// attempt with the same sequence number.
	r.checkStatus("7 MiB", status, wire.TooLarge)
	status, _ = r.do(&id, "GETEX k PERSIST", "GETDEL k")
	r.checkStatus("delayed attempt that would fit", status, wire.TooLarge)
	id.Seq++
	status, values := r.do(&id, "GETEX k PERSIST", "GETDEL k")
	if status != wire.OK || len(values) != 2*mebibyte {
		t.Errorf("write that returns 2 MiB returned %v and %d bytes, want OK and 2 MiB", status, len(values))
	}
}

func TestSessions_BothHalvesOfASplitKeepLargeReplies(t *testing.T) {
	r := newReplyGroup(t)
	r.pop(1, 1, 0, 50_000)
	r.apply(command.AppendSplit(command.Begin(nil), command.Split{At: ring.Slots / 2, Into: 1}), func(int, *command.Result) {})
	for _, g := range []*Group{r.groups[0], r.groups[0].Fork()} {
		if result, _ := g.OutcomeAt(writeOf(1, 1, 0), 0); len(result.Bytes) < 50_000 {
			t.Errorf("after the split, group %d stores a reply of %d bytes, want at least 50000",
				g.ID(), len(result.Bytes))
		}
	}
}

func TestGroup_IdleGroupFreesLargeRepliesOfExpiredSessions(t *testing.T) {
	r := newReplyGroup(t)
	r.pop(1, 1, 0, 50_000)
	// Let twelve minutes pass, which is longer than a session lives, and apply a no-op entry
	// whenever the group asks for one.
	for range 12 {
		r.now += purgeEveryMs
		if r.groups[0].NeedsPurge(r.now) {
			r.apply(command.AppendClock(command.Begin(nil)), func(int, *command.Result) {})
		}
	}
	if g := r.groups[0]; g.sessions.stored[largeReply] != 0 || g.NeedsPurge(r.now+purgeEveryMs) {
		t.Errorf("after the session expired, %d bytes of large replies remain; want 0 and no further purge",
			g.sessions.stored[largeReply])
	}
}

func TestSessions_RespectTheNodeBudget(t *testing.T) {
	r := newReplyGroup(t)
	r.nodeBudget = command.ReplyBudget{Large: 8000}
	r.checkStatus("reply that overshoots the node's budget", r.pop(1, 1, 0, mebibyte), wire.OK)
	r.checkStatus("next large reply", r.pop(2, 1, 0, 5000), wire.Busy)
	r.now += ProtectedMs
	r.checkStatus("small reply", r.pop(2, 2, 0, 4000), wire.OK)
	if !r.stored(1, 1) {
		t.Error("a reply was evicted although the node still grants a budget")
	}
	// Without any budget, large replies are evicted, but only ProtectedMs after the election.
	r.nodeBudget.Large = command.BudgetExhausted
	r.term = 2
	r.checkStatus("large reply without a budget", r.pop(2, 1, 0, 5000), wire.Busy)
	if !r.stored(1, 1) || !r.groups[0].CanStoreReply(writeOf(1, 2, 1), mebibyte, r.nodeBudget) {
		t.Error("right after an election, a reply must still be stored, and its session must be able to replace it")
	}
	r.now += ProtectedMs
	r.do(nil, "SET a 1")
	if kept := r.groups[1].Kept(); kept[KeptLarge] != 0 || !r.stored(2, 2) {
		t.Errorf("Kept() = %v, want the large reply evicted and the small one retained", kept)
	}
	r.nodeBudget.Small = command.BudgetExhausted
	r.checkStatus("small reply without a budget", r.pop(3, 1, 0, 4000), wire.Busy)
	r.checkStatus("tiny reply without a budget", r.pop(3, 1, 0, 10), wire.OK)
}

func TestSessions_IdleSessionsAreEvictedUnderMemoryPressure(t *testing.T) {
	r := newReplyGroup(t)
	for client := range byte(100) {
		r.do(new(writeOf(client, 1, 0)), "INCR n")
	}
	r.now += ProtectedMs
	// Only client 0 stays active, so only its session is protected from eviction.
	r.do(new(writeOf(0, 2, 0)), "INCR n")
	before := r.groups[0].Kept()[KeptSessions]
	r.nodeBudget.FewerSessions = true
	for range 10 {
		r.do(nil, "SET a 1")
	}
	if after := r.groups[0].Kept()[KeptSessions]; after >= before || !r.stored(0, 2) {
		t.Errorf("session memory went from %d to %d bytes, active session retained = %v; want a decrease and true",
			before, after, r.stored(0, 2))
	}
	status, _ := r.do(new(writeOf(1, 1, 0)), "INCR n")
	r.checkStatus("retry in an evicted session", status, wire.SessionExpired)
}

func TestWatches_DoNotGrowUnderMemoryPressure(t *testing.T) {
	r := newReplyGroup(t)
	r.apply(watchEntry("k", false, r.now+60_000), func(int, *command.Result) {})
	write := func() (bytes int64, next wire.WatchPosition) {
		for range 10 {
			next = wire.WatchPosition{Index: r.groups[0].Last() + 1}
			r.do(nil, "SET k "+strings.Repeat("v", 1000))
		}
		return r.groups[0].Kept()[KeptChanges], next
	}
	before, _ := write()
	// From now on, each new change must displace an old one.
	r.nodeBudget.NoMoreChanges = true
	after, last := write()
	if c, _ := r.groups[1].Changes("k", false, last, mebibyte); before < 10_000 || after > before || len(c.Bodies) != 1 {
		t.Errorf("watch memory went from %d to %d bytes with %d changes for the last write; want no growth "+
			"from at least 10000 bytes, and 1 change", before, after, len(c.Bodies))
	}
}
