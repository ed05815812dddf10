package raftgroup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// fakeEnv implements all of a Loop's external dependencies, and records the calls that it receives
// in events. Tests control it through its fields: they advance the clock with now, queue requests
// in inbox, and complete an fsync by setting durable to pos.
type fakeEnv struct {
	LogReader // never called

	now     int64
	inbox   *requests
	events  []string
	appends []wal.Record

	pos, durable      uint64
	busy, noSpace     int // number of upcoming appends that fail with each error
	free, reserveLeft int64
	limited           bool
	onPause           func() error
	rejectWith        error
	quietLog          bool
}

func (w *fakeEnv) record(format string, args ...any) {
	if !w.quietLog {
		w.events = append(w.events, fmt.Sprintf(format, args...))
	}
}

func (w *fakeEnv) AppendReserved(recs ...*wal.Record) (uint64, error) {
	switch {
	case w.busy > 0:
		w.busy--
		return 0, wal.ErrBusy
	case w.noSpace > 0:
		w.noSpace--
		return 0, wal.ErrNoSpace
	}
	for _, r := range recs {
		w.appends = append(w.appends, *r)
	}
	w.pos++
	w.record("append")
	return w.pos, nil
}
func (w *fakeEnv) AppendedPos() uint64             { return w.pos }
func (w *fakeEnv) DurablePos() uint64              { return w.durable }
func (w *fakeEnv) Kick()                           { w.record("kick") }
func (w *fakeEnv) Flush(uint64) error              { w.record("flush"); return nil }
func (w *fakeEnv) Sync(context.Context) error      { w.record("sync"); return nil }
func (w *fakeEnv) FreeBytes() (int64, int64, bool) { return w.free, w.reserveLeft, w.limited }
func (w *fakeEnv) Prepare(size, _ int64) error {
	if w.limited && size > w.free+w.reserveLeft {
		return wal.ErrNoSpace
	}
	return nil
}

func (w *fakeEnv) UnknownGroup(*Message)     {}
func (w *fakeEnv) RoutingError(uint32) error { return errors.New("not here") }
func (w *fakeEnv) NoSpace(_ uint32, doesNotFit bool) error {
	w.record("no space, lacks %v", doesNotFit)
	return w.rejectWith
}
func (w *fakeEnv) Full(full, _ bool, _ int64) { w.record("full %v", full) }
func (w *fakeEnv) Stalled(stalled bool)       { w.record("stalled %v", stalled) }
func (w *fakeEnv) Maintain()                  { w.record("maintain") }
func (w *fakeEnv) SendBatch(to ring.NodeID, _ ...[]byte) bool {
	w.record("send %d", to[0])
	return true
}
func (w *fakeEnv) SendUrgent(to ring.NodeID, _ ...[]byte) bool { return w.SendBatch(to) }
func (w *fakeEnv) SendLarge(to ring.NodeID, _ []byte, _ ...[]byte) bool {
	w.record("send %d", to[0])
	return true
}
func (w *fakeEnv) Changed(uint32) {}
func (w *fakeEnv) Pause(time.Duration) error {
	w.record("pause")
	if w.onPause != nil {
		return w.onPause()
	}
	return nil
}

// indexMachine is a Machine that only records the indexes of the applied entries.
type indexMachine struct{ applied []uint64 }

func (m *indexMachine) Apply(index, _ uint64, _ []byte, _ Waiter) error {
	m.applied = append(m.applied, index)
	return nil
}
func (m *indexMachine) Advance(uint64, uint64, *Configuration) {}
func (m *indexMachine) ClientError(err error) error            { return err }

type waiter struct {
	done bool
	err  error
}

func (w *waiter) Done()            { w.done = true }
func (w *waiter) Failed(err error) { w.err = err }

// newTestLoop returns a loop that hosts replica 1 of a group with numVoters voters. The loop is not
// running, so the test must execute each iteration itself.
func newTestLoop(t testing.TB, w *fakeEnv, numVoters int, o Options) (*Loop, *indexMachine) {
	t.Helper()
	o.Partitions = 1
	o.Clock = func() time.Duration { return time.Duration(w.now) * time.Millisecond }
	d := NewLoop(o)
	m := &indexMachine{}
	err := d.host.Add(RaftConfig{
		Group: 1, Hard: HardState{Replica: 1, Term: 1, Commit: 1}, Conf: voters(numVoters), Machine: m,
		Applied: 1, AppliedTerm: 1, Campaign: numVoters == 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	d.attach(Environment{Log: w, Transport: w, Supervisor: w, Disk: w})
	d.pause = w.Pause
	w.inbox = &d.waiting
	return d, m
}

// anEntry returns an arbitrary valid entry.
func anEntry() []byte { return []byte("a write") }

func (w *fakeEnv) iterate(t testing.TB, d *Loop) {
	t.Helper()
	if err := d.iterate(); err != nil {
		t.Fatal(err)
	}
}

// The test's clock stands still, so every alarm fires before the work is due.
func TestLoop_SetsAnEarlyAlarmAgain(t *testing.T) {
	w := &fakeEnv{}
	d, _ := newTestLoop(t, w, 3, Options{})
	w.iterate(t, d)
	d.host.wakeAt = w.now + 1
	for i := range 3 {
		d.scheduleWakeUp()
		select {
		case <-d.wake:
		case <-time.After(time.Minute):
			t.Fatalf("the loop was woken %d times and then no more, although its work is still pending", i)
		}
	}
	// Work that is overdue must not make the loop spin.
	d.host.Now(d.host.wakeAt)
	d.scheduleWakeUp()
	if d.alarm.Stop() || !d.alarmFired.Load() {
		t.Error("the alarm was set again although it had fired on time")
	}
}

// iterateUntilLeader runs iterations until the sole voter has become the leader and accepts writes.
func iterateUntilLeader(t testing.TB, w *fakeEnv, d *Loop) {
	t.Helper()
	for range 20 {
		w.now += 50
		w.iterate(t, d)
		w.durable = w.pos
	}
	if st, _ := d.host.Status(1); !st.Leads {
		t.Fatal("the sole voter did not become the leader")
	}
	w.events = nil
}

func TestLoop_SkipsTicksAfterAPauseButNotAtStartup(t *testing.T) {
	w := &fakeEnv{now: 60_000}
	d, _ := newTestLoop(t, w, 3, Options{})
	w.iterate(t, d)
	if n := d.host.counters.WorkerSkippedTicks; n != 0 {
		t.Errorf("%d ticks were skipped at startup, want 0", n)
	}
	w.now += 1000
	w.iterate(t, d)
	if n := d.host.counters.WorkerSkippedTicks; n != 20-MaxTicks {
		t.Errorf("%d ticks were skipped after a pause of 20 ticks, want %d", n, 20-MaxTicks)
	}
}

func TestLoop_NothingIsAcknowledgedBeforeItIsDurable(t *testing.T) {
	w := &fakeEnv{}
	d, _ := newTestLoop(t, w, 1, Options{Policy: wal.Always})
	iterateUntilLeader(t, w, d)
	var done waiter
	w.inbox.proposals = []Proposal{{Group: 1, Entry: anEntry(), Waiter: &done}}
	for range 3 {
		w.iterate(t, d)
	}
	if done.done {
		t.Fatal("the write was acknowledged before its record was durable")
	}
	w.durable = w.pos
	w.iterate(t, d)
	if !done.done {
		t.Errorf("the write was not acknowledged after its record became durable (error %v)", done.err)
	}
}

func TestLoop_SendsMessagesInNodeOrder(t *testing.T) {
	w := &fakeEnv{}
	d, _ := newTestLoop(t, w, 5, Options{Policy: wal.Always})
	// Run long enough for the replica to start an election.
	for range 40 {
		w.now += 50
		w.iterate(t, d)
		w.durable = w.pos
	}
	// Find the first "send" event.
	first := slices.IndexFunc(w.events, func(e string) bool { return e[0] == 's' })
	if first < 0 || !slices.Equal(w.events[first:first+4], []string{"send 2", "send 3", "send 4", "send 5"}) {
		t.Errorf("events = %v, want sends to nodes 2 through 5 in order", w.events)
	}
}

func TestLoop_WeakPolicyAcknowledgesInTheSameIteration(t *testing.T) {
	w := &fakeEnv{}
	d, _ := newTestLoop(t, w, 1, Options{Policy: wal.EverySec})
	iterateUntilLeader(t, w, d)
	var done waiter
	w.inbox.proposals = []Proposal{{Group: 1, Entry: anEntry(), Waiter: &done}}
	w.iterate(t, d)
	if want := []string{"maintain", "append", "flush"}; !done.done || !slices.Equal(w.events[:3], want) {
		t.Errorf("done = %v after events %v, want true after %v", done.done, w.events, want)
	}
}

func TestLoop_RetriesAppendsWhileTheLogIsBusy(t *testing.T) {
	w := &fakeEnv{}
	d, m := newTestLoop(t, w, 1, Options{Policy: wal.Always})
	iterateUntilLeader(t, w, d)
	before := len(m.applied)
	// The next two appends fail with wal.ErrBusy. After each, the loop must flush the log and
	// pause. The third succeeds, and "kick" starts the fsync.
	w.busy = 2
	w.inbox.proposals = []Proposal{{Group: 1, Entry: anEntry()}}
	w.iterate(t, d)
	if want := []string{"maintain", "flush", "pause", "flush", "pause", "append", "kick"}; !slices.Equal(w.events, want) {
		t.Errorf("events = %v, want %v", w.events, want)
	}
	w.durable = w.pos
	w.iterate(t, d)
	if len(m.applied) != before+1 {
		t.Errorf("%d entries were applied, want 1", len(m.applied)-before)
	}
	w.busy = 1
	w.onPause = func() error { return wal.ErrClosed }
	w.inbox.proposals = []Proposal{{Group: 1, Entry: anEntry()}}
	if err := d.iterate(); !errors.Is(err, wal.ErrClosed) {
		t.Errorf("iterate() = %v when stopped during a pause, want wal.ErrClosed", err)
	}
}

func TestDisk_BacklogIsAppendedInOrder(t *testing.T) {
	w := &fakeEnv{}
	d, m := newTestLoop(t, w, 1, Options{Policy: wal.Always})
	iterateUntilLeader(t, w, d)
	before := len(m.applied)
	logged := len(w.appends)
	// The next two appends fail with wal.ErrNoSpace, which puts the records in the backlog.
	w.noSpace = 2
	// The second write arrives while the first is in the backlog, and must not overtake it.
	for range 2 {
		w.inbox.proposals = []Proposal{{Group: 1, Entry: anEntry()}}
		w.iterate(t, d)
		if !d.HasBacklog() {
			t.Fatal("HasBacklog() = false while the log is full, want true")
		}
	}
	if err := d.Record(GoneRecord(2, 1)); !errors.Is(err, wal.ErrNoSpace) {
		t.Errorf("Record() = %v while there is a backlog, want wal.ErrNoSpace", err)
	}
	w.durable = w.pos
	w.iterate(t, d)
	if d.HasBacklog() {
		t.Fatal("HasBacklog() = true after space became available, want false")
	}
	w.durable = w.pos
	w.iterate(t, d)
	w.iterate(t, d)
	if len(m.applied) != before+2 || !slices.IsSorted(m.applied) {
		t.Errorf("applied indexes = %v, want two in ascending order", m.applied[before:])
	}
	indexes := []uint64{}
	for _, r := range w.appends[logged:] {
		if r.Type == RecordEntry {
			indexes = append(indexes, r.Index)
		}
	}
	if len(indexes) != 2 || indexes[0] >= indexes[1] {
		t.Errorf("logged indexes = %v, want two in ascending order", indexes)
	}
	if !slices.Contains(w.events, "full true") || !slices.Contains(w.events, "full false") {
		t.Errorf("events = %v, want the disk to be reported as full and then as not full", w.events)
	}
}

func TestDisk_FullDiskRejectsProposalsAndReportsItsRecovery(t *testing.T) {
	w := &fakeEnv{}
	d, _ := newTestLoop(t, w, 1, Options{Policy: wal.Always})
	iterateUntilLeader(t, w, d)
	w.limited = true
	w.free = 10
	w.reserveLeft = d.reserve
	w.rejectWith = wal.ErrNoSpace
	var rejected waiter
	w.inbox.proposals = []Proposal{{Group: 1, Entry: anEntry(), Waiter: &rejected}}
	w.iterate(t, d)
	if !errors.Is(rejected.err, wal.ErrNoSpace) {
		t.Errorf("the proposal's error is %v, want wal.ErrNoSpace", rejected.err)
	}
	// This is more free space than before, but not enough to leave the full state.
	w.free = d.reserve / 2
	w.iterate(t, d)
	w.limited = false
	w.iterate(t, d)
	// "lacks true" means that NoSpace was called with doesNotFit set. Each of the three iterations
	// records one "maintain", and only the last one leaves the full state.
	if want := []string{"full true", "no space, lacks true", "maintain", "maintain", "full false", "maintain"}; !slices.Equal(w.events, want) {
		t.Errorf("events = %v, want %v", w.events, want)
	}
}

func TestDisk_StallTimeoutScalesWithRecordSize(t *testing.T) {
	w := &fakeEnv{}
	d, _ := newTestLoop(t, w, 1, Options{Policy: wal.Always})
	iterateUntilLeader(t, w, d)
	w.inbox.proposals = []Proposal{{Group: 1, Entry: make([]byte, 16<<20)}}
	w.iterate(t, d)
	w.now += 2 * stallTimeoutMs // 4 MiB/s
	w.iterate(t, d)
	if slices.Contains(w.events, "stalled true") {
		t.Error("a disk that writes 4 MiB/s was reported as stalled")
	}
	w.now += stallTimeoutMs
	w.iterate(t, d)
	if !slices.Contains(w.events, "stalled true") {
		t.Errorf("events = %v, want a stall to be reported", w.events)
	}
}

func TestDisk_StallIsDetected(t *testing.T) {
	w := &fakeEnv{}
	d, _ := newTestLoop(t, w, 1, Options{Policy: wal.Always})
	iterateUntilLeader(t, w, d)
	w.inbox.proposals = []Proposal{{Group: 1, Entry: anEntry()}}
	w.iterate(t, d)
	w.now += stallTimeoutMs
	w.iterate(t, d)
	if slices.Contains(w.events, "stalled true") {
		t.Error("a stall was reported before stallTimeoutMs was exceeded")
	}
	w.now++
	w.iterate(t, d)
	w.durable = w.pos
	w.iterate(t, d)
	if i := slices.Index(w.events, "stalled true"); i < 0 || !slices.Contains(w.events[i:], "stalled false") {
		t.Errorf("events = %v, want a stall followed by a recovery", w.events)
	}
}

// Node 1 leads a group of three. A write needs space on the leader and on a quorum. If only the
// leader is full, the error is wal.ErrBusy for TransferMs, while another node may still take over.
func TestDisks_RejectWritesThatCannotBeCommitted(t *testing.T) {
	var all []Replica
	for i := range 3 {
		all = append(all, Replica{ID: uint64(i + 1), Node: ring.NodeID{byte(i + 1)}, Role: Voter})
	}
	conf := Among(all...)
	for _, c := range []struct {
		full   []byte // nodes whose disks are full
		fullMs int64
		want   error
	}{
		// The columns are the full nodes, how long node 1 has been full in milliseconds, and the
		// expected error. TransferMs is 1000.
		{nil, 0, nil},
		{[]byte{2}, 0, nil},
		{[]byte{2, 3}, 0, wal.ErrNoSpace},
		{[]byte{1}, 0, wal.ErrBusy},
		{[]byte{1}, 1000, wal.ErrNoSpace},
		{[]byte{1, 2}, 0, wal.ErrNoSpace},
	} {
		disks := Disks{Self: ring.NodeID{1}, Full: slices.Contains(c.full, 1), FullMs: c.fullMs, TransferMs: 1000,
			PeerFull: func(n ring.NodeID) bool { return slices.Contains(c.full, n[0]) }}
		if got := disks.WriteError(conf); !errors.Is(got, c.want) {
			t.Errorf("with nodes %v full for %d ms, WriteError() = %v, want %v", c.full, c.fullMs, got, c.want)
		}
	}
}

// The loop itself must not allocate during an iteration. The host's allocations for a write are not
// measured here.
func TestLoop_IterationAllocatesNothing(t *testing.T) {
	w := &fakeEnv{quietLog: true}
	d, _ := newTestLoop(t, w, 3, Options{Policy: wal.Always})
	call := func() {}
	if n := testing.AllocsPerRun(100, func() {
		w.inbox.calls = append(w.inbox.calls, call)
		w.iterate(t, d)
	}); n != 0 {
		t.Errorf("an iteration made %v allocations, want 0", n)
	}
}

// appendFrom returns a frame with one MsgApp from leader 2 to replica 1, whose entries follow
// index.
func appendFrom(term, index uint64, entries ...[]byte) Frame {
	m := &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: proto.Uint64(2), To: proto.Uint64(1), Term: &term, Index: &index, LogTerm: proto.Uint64(1), Commit: proto.Uint64(1),
	}
	for i, data := range entries {
		m.Entries = append(m.Entries, &raftpb.Entry{Term: &term, Index: proto.Uint64(index + uint64(i) + 1), Data: data})
	}
	return Frame{From: ring.NodeID{2}, Data: AppendMessage(nil, 1, m)}
}

// The log keeps a reserve of space for a full disk (see full_disk.go). A follower may spend only
// half of it on writes, even if more arrive in a single iteration.
func TestDisk_ReplicatedWritesUseAtMostHalfOfTheReserve(t *testing.T) {
	w := &fakeEnv{}
	d, _ := newTestLoop(t, w, 3, Options{Policy: wal.Always})
	w.iterate(t, d)
	w.limited = true
	w.reserveLeft = d.reserve
	const size = 64 << 10
	for i := range uint64(2 * d.reserve / size) { // all arrive in one iteration
		w.inbox.frames = append(w.inbox.frames, appendFrom(1, 1+i, bytes.Repeat([]byte{1}, size)))
	}
	before := len(w.appends)
	w.iterate(t, d)
	used := int64(0)
	for _, r := range w.appends[before:] {
		used += int64(len(r.Payload)) + recordOverhead
	}
	if used > d.reserve/2 || used < d.reserve/4 || d.HasBacklog() {
		t.Errorf("appended %d bytes with a reserve of %d, backlog = %v; want a quarter to half of the "+
			"reserve and no backlog", used, d.reserve, d.HasBacklog())
	}
}

// A follower that has no space for the writes in an append must still respond, so that its log can
// be truncated up to the index at which it matches the leader's log.
func TestDisk_FullFollowerStillRespondsToAppends(t *testing.T) {
	w := &fakeEnv{}
	d, _ := newTestLoop(t, w, 3, Options{Policy: wal.Always})
	w.iterate(t, d)
	w.limited = true
	w.reserveLeft = d.reserve / 2
	before := len(w.appends)
	w.inbox.frames = []Frame{appendFrom(2, 1, nil, anEntry())} // a new leader's empty entry, then a write
	w.iterate(t, d)
	var types []uint8
	for _, r := range w.appends[before:] {
		types = append(types, r.Type)
	}
	if !slices.Contains(types, RecordEmpty) || slices.Contains(types, RecordEntry) {
		t.Errorf("appended record types = %v, want RecordEmpty but no RecordEntry", types)
	}
	w.events = nil
	w.durable = w.pos
	w.iterate(t, d)
	if !slices.Contains(w.events, "send 2") {
		t.Errorf("events = %v, want a response to the leader", w.events)
	}
}
