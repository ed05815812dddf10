package partition

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file tests the Writer, which decides whether to accept a write and then submits it. A
// standalone partition applies the write immediately and appends it to the log, whereas a
// replicated partition proposes it to its Raft group.
//
// newSet creates two standalone partitions, s.all[0] and s.all[1], on a node named self. Its only
// peer, other, has the address other:6379. Submit writes to one partition, and SubmitAll writes
// atomically to several, with one Part for each. A Waiter receives the outcome, and the returned
// position is the point up to which the log must be persisted before the client may be sent a
// reply.

// outcome is a Waiter that records the last result of a write.
type outcome struct {
	entryWaiter
	result command.Result
}

func newOutcome() *outcome { return &outcome{entryWaiter: make(entryWaiter, 1)} }

func (o *outcome) Result(_ int, r *command.Result) { o.result = *r }

// incr returns a log entry that increments key by 1.
func incr(key string) []byte {
	return command.AppendIncr(command.Begin(nil), []byte(key), 1, 0)
}

// attachLog attaches an in-memory log to s and returns it.
func attachLog(t *testing.T, s *Set) *wal.Log {
	log, err := wal.Open(wal.Options{FS: vfs.NewMem(), Dir: "log", OnDurable: s.raftLoop.Durable}, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.Log.Attach(log)
	return log
}

// fakeRaftReplica makes partition 0 look like a replica of a Raft group, and like its leader if
// leads is true. The Raft loop is not running, so proposals stay in its queue.
func fakeRaftReplica(s *Set, leads bool) {
	s.Writer.sequencer = raftWriter{s}
	s.all[0].SetMode(ModeRaft)
	s.all[0].raft.SetStatus(&raftgroup.Status{Term: 2, Leads: leads, Conf: raftgroup.Alone(self)})
}

// Each case puts the node in a state in which it must reject a write without leaving any trace of
// it. An address is claimed when another cluster expects one of its members there, a standby
// accepts only the writes that it replays from another cluster, and a write lock reserves a
// partition for a single writer.
func TestAdmit_RejectedWriteIsNeitherAppliedNorProposed(t *testing.T) {
	for _, c := range []struct {
		name    string
		prepare func(s *Set)
		want    error
	}{
		{"node is closing", func(s *Set) { s.SetReady(false) }, wal.ErrClosed},
		{
			"address is claimed", func(s *Set) { fakeRaftReplica(s, true); s.Own.AddressClaimed.Swap(true) },
			ErrAddressClaimed,
		},
		{"a standby", func(s *Set) {
			s.Standby.Update(&meta.State{Settings: []meta.Setting{{Key: meta.SettingStandby, Value: "on"}}})
		}, standby.ErrReadOnly},
		{"partition is write-locked", func(s *Set) { s.Writer.LockWrites(t.Context(), s.all[:1]) }, ErrWriteLocked},
		{"no leader", func(s *Set) { fakeRaftReplica(s, false) }, ErrNoLeader},
		{"proposal queue is full", func(s *Set) { fakeRaftReplica(s, true); s.QueueBytes = 0 }, wal.ErrBusy},
		{"entry is too large", func(s *Set) { fakeRaftReplica(s, true); s.MaxRecordBytes = 8 }, wal.ErrTooLarge},
	} {
		s := newSet(t)
		c.prepare(s)
		p := s.all[0]
		if _, err := s.Writer.Submit(p, s.Now(), incr("a"), newOutcome()); !errors.Is(err, c.want) {
			t.Errorf("%s: Submit returned %v, want %v", c.name, err, c.want)
		}
		if p.State().Index != 0 || s.raftLoop.PendingBytes() != 0 {
			t.Errorf("%s: the rejected write was applied or proposed", c.name)
		}
	}
}

// LockStandalone lets a caller modify a table first and log the change afterward with
// SubmitApplied. Here the node's state changes between these two calls. Every method that submits a
// write must then fail, including SubmitApplied.
func TestAdmit_RejectsOnEveryStandaloneWritePath(t *testing.T) {
	parts := func(s *Set) []Part {
		return []Part{{Partition: s.all[0], Entry: incr("a"), Sink: newOutcome()}}
	}
	for _, c := range []struct {
		name   string
		change func(s *Set)
		want   error
	}{
		{"node is closing", func(s *Set) { s.SetReady(false) }, wal.ErrClosed},
		{"node became a standby", func(s *Set) {
			s.Standby.Update(&meta.State{Settings: []meta.Setting{{Key: meta.SettingStandby, Value: "on"}}})
		}, standby.ErrReadOnly},
	} {
		s := newSet(t)
		w := s.Writer
		p := s.all[0]
		now := s.Now()
		if _, ok := w.LockStandalone(p, now, true); !ok {
			t.Fatalf("%s: LockStandalone failed before the state change, want success", c.name)
		}
		c.change(s)
		errs := map[string]error{}
		_, errs["SubmitApplied"] = w.SubmitApplied(now, parts(s))
		p.UnlockStandalone()
		_, errs["Submit"] = w.Submit(p, now, incr("a"), newOutcome())
		_, errs["SubmitAll"] = w.SubmitAll(now, parts(s))
		_, errs["SubmitAtomic"] = w.SubmitAtomic(t.Context(), parts(s), nil)
		for method, err := range errs {
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %s returned %v, want %v", c.name, method, err, c.want)
			}
		}
		if _, ok := w.LockStandalone(p, now, true); ok {
			p.UnlockStandalone()
			t.Errorf("%s: LockStandalone succeeded after the state change, want failure", c.name)
		}
		if p.State().Index != 0 {
			t.Errorf("%s: a rejected write was applied", c.name)
		}
	}
}

// LockStandalone must fail while the partition is write-locked. Unlike a rejected write, it must
// not signal to the lock's owner, through Wanted, that another writer is waiting.
func TestLockStandalone_YieldsToWriteLockWithoutMarkingItWanted(t *testing.T) {
	s := newSet(t)
	lock, err := s.Writer.LockWrites(t.Context(), s.all[:1])
	if err != nil {
		t.Fatal(err)
	}
	_, ok := s.Writer.LockStandalone(s.all[0], s.Now(), true)
	if ok {
		s.all[0].UnlockStandalone()
	}
	if ok || lock.Wanted() {
		t.Errorf("under a write lock: LockStandalone ok = %v, Wanted() = %v; want false, false", ok, lock.Wanted())
	}
}

func TestAdmit_FollowerNamesTheLeader(t *testing.T) {
	s := newSet(t)
	fakeRaftReplica(s, false)
	// The other node leads partition 0 in term 2.
	s.Leaders.Set(GroupID(0), 2, other)
	_, err := s.Writer.Submit(s.all[0], s.Now(), incr("a"), newOutcome())
	if redirect, ok := errors.AsType[*NotLeaderError](err); !ok || redirect.Addr != "other:6379" {
		t.Errorf("Submit on a follower returned %v, want a NotLeaderError that points to other:6379", err)
	}
}

func TestSubmit_StandaloneWriteIsAppliedImmediatelyAndDurableLater(t *testing.T) {
	s := newSet(t, func(c *Config) { c.Policy = wal.Always })
	defer attachLog(t, s).Close()
	p := s.all[0]
	o := newOutcome()
	pos, err := s.Writer.Submit(p, s.Now(), incr("a"), o)
	// The result is available as soon as Submit returns, and a read of the new version must wait
	// for the same log position.
	if err != nil || o.result.Int != 1 || pos == 0 || p.Found(o.result.Version) != pos {
		t.Fatalf("Submit: position %d, result %+v, error %v; want result 1 and the entry's nonzero position",
			pos, o.result, err)
	}
	if err := s.Log.AwaitSafe(t.Context(), pos); err != nil || !s.Log.Safe(pos) {
		t.Errorf("AwaitSafe returned %v, want nil and the position to be safe", err)
	}
}

func TestSubmitPart_StandaloneWriteDoesNotAllocate(t *testing.T) {
	if invariants.Enabled {
		return // invariant checks allocate
	}
	s := newSet(t)
	part := &Part{Partition: s.all[0], Entry: incr("a"), Sink: newOutcome()}
	allocations := testing.AllocsPerRun(200, func() {
		if _, err := s.Writer.SubmitPart(s.Now(), part); err != nil {
			t.Fatal(err)
		}
	})
	if allocations != 0 {
		t.Errorf("SubmitPart allocates %v times per write, want 0", allocations)
	}
}

func TestSubmitAll_FailedCheckInOnePartitionStopsAllParts(t *testing.T) {
	s := newSet(t)
	// The check requires key "b" to have version 7, and fails because the key does not exist.
	stale := command.AppendCheck(command.Begin(nil), []byte("b"), 7)
	_, err := s.Writer.SubmitAll(s.Now(), []Part{{Partition: s.all[0], Entry: incr("a")}, {Partition: s.all[1], Entry: stale}})
	if err != ErrCheckFailed || s.all[0].Len() != 0 {
		t.Errorf("SubmitAll returned %v and stored %d keys, want ErrCheckFailed and 0 keys", err, s.all[0].Len())
	}
}

func TestSubmitAll_NeverDividesAWriteAmongRaftGroups(t *testing.T) {
	s := newSet(t, func(c *Config) { c.Raft = true })
	err := s.Writer.SubmitAndWait(t.Context(),
		Part{Partition: s.all[0], Entry: incr("a")}, Part{Partition: s.all[1], Entry: incr("b")})
	if err != errSeveralGroups || s.all[0].Len()+s.all[1].Len() != 0 {
		t.Errorf("SubmitAndWait returned %v and stored %d + %d keys, want errSeveralGroups and no keys",
			err, s.all[0].Len(), s.all[1].Len())
	}
}

// While a write lock is held, only writes that carry it are accepted. After its release the
// opposite is true, so that the former owner learns that it has lost the lock.
func TestWriteLock_AdmitsOnlyOwnerUntilReleased(t *testing.T) {
	s := newSet(t)
	lock, err := s.Writer.LockWrites(t.Context(), s.all[:1])
	if err != nil {
		t.Fatal(err)
	}
	submit := func(held *WriteLock) error {
		part := Part{Partition: s.all[0], Entry: incr("a"), Sink: newOutcome(), WriteLock: held}
		_, err := s.Writer.SubmitAll(s.Now(), []Part{part})
		return err
	}
	// The node's own entries have no result callback, and do not count as waiting writes.
	if _, err := s.Writer.Submit(s.all[0], s.Now(), incr("a"), nil); err != ErrWriteLocked || lock.Wanted() {
		t.Errorf("without a sink: got %v and Wanted() = %v, want ErrWriteLocked and false", err, lock.Wanted())
	}
	// Release returns true because another write had to wait for the lock.
	if owner, stranger := submit(lock), submit(nil); owner != nil || !errors.Is(stranger, wal.ErrBusy) || !lock.Release() {
		t.Errorf("while locked: owner got %v, others got %v; want nil, wal.ErrBusy and Release() = true",
			owner, stranger)
	}
	if owner, stranger := submit(lock), submit(nil); owner != ErrCheckFailed || stranger != nil {
		t.Errorf("after Release: owner got %v, others got %v; want ErrCheckFailed, nil", owner, stranger)
	}
}

// supervisor is a minimal raftgroup.Supervisor. It only publishes each group's status to the
// partition.
type supervisor struct{ *Reader }

func (supervisor) UnknownGroup(*raftgroup.Message) {}
func (supervisor) Maintain()                       {}

func (s supervisor) Changed(group uint32) {
	status, _ := s.set.raftLoop.Host().Status(group)
	s.set.all[group-1].Raft().SetStatus(&status)
}

func TestSubmit_OnlyVoterOfARaftGroupAcknowledgesAfterApplying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSet(t, func(c *Config) { c.Raft = true })
		log := attachLog(t, s)
		defer log.Close()
		p := s.all[0]
		loop := s.raftLoop
		stop := make(chan struct{})
		p.Group().SetConfiguration(raftgroup.Alone(self))
		go loop.Run(stop, raftgroup.Environment{Log: log, Supervisor: supervisor{s.Reader}})
		defer func() { close(stop); <-loop.Done() }()

		var err error
		loop.DoAndWait(func() {
			err = p.StartRaft(raftgroup.RaftConfig{Hard: raftgroup.HardState{Replica: raftgroup.FirstReplica}}, nil)
		})
		if synctest.Wait(); err != nil || !p.Leads() {
			t.Fatalf("the only voter did not become leader (StartRaft error: %v)", err)
		}

		o := newOutcome()
		// With Raft, the position is always 0, and the result arrives later through the waiter.
		if pos, err := s.Writer.Submit(p, s.Now(), incr("a"), o); pos != 0 || err != nil {
			t.Fatalf("Submit = %d, %v; want 0, nil", pos, err)
		}
		if err := <-o.entryWaiter; err != nil || o.result.Int != 1 {
			t.Fatalf("the write returned %+v, %v; want 1", o.result, err)
		}
		// A linearizable read must now see the write.
		if err := s.Reader.AwaitRead(t.Context(), p); err != nil || s.Reader.Applied(p) < o.result.Version {
			t.Errorf("AwaitRead returned %v at applied index %d, want nil at index %d or later",
				err, s.Reader.Applied(p), o.result.Version)
		}
	})
}
