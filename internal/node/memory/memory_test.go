package memory

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests how a node enforces its memory limit. The limit is soft. Writes start to wait
// once the data exceeds it by 1/32 (the slack), and a large write may reach 5/4 of it (the
// ceiling). A write that must wait fails with wal.ErrBusy, and one that is rejected fails with
// ErrLimit.
//
// A follower cannot reject a committed write, so it reports flags to its leader instead:
// peers.Pressure to delay writes, peers.OverMemory to have the leader evict keys or reject writes,
// and peers.RepliesFull when it cannot store more large replies for retried requests.

const testLimit = 4 << 20

var follower = raftgroup.Replica{ID: 2, Node: ring.NodeID{2}, Role: raftgroup.Voter}

// fakeNode is a node that leads a single partition with a real table and one follower. It
// implements Partitions and Group. Keys with the prefix "locked" are protected from eviction.
type fakeNode struct {
	*Limiter
	table   *store.Table
	version uint64
	standby bool
}

func newFakeNode(t *testing.T, limit int64) *fakeNode {
	usage := store.NewMemory(limit)
	n := &fakeNode{table: store.New(store.Options{Memory: usage})}
	t.Cleanup(n.table.Close)
	view := &meta.State{Members: []meta.Member{{NodeInfo: meta.NodeInfo{ID: follower.Node}}}}
	n.Limiter = New(usage, n, peers.NewStates(), func() *meta.State { return view })
	n.Clients.Tick(1, 1)
	return n
}

func (n *fakeNode) Ready() bool                   { return true }
func (n *fakeNode) Tables() []*store.Table        { return []*store.Table{n.table} }
func (n *fakeNode) Clustered() bool               { return false }
func (n *fakeNode) IsStandby() bool               { return n.standby }
func (n *fakeNode) Now() int64                    { return 1 }
func (n *fakeNode) Stalled() bool                 { return false }
func (n *fakeNode) Replicas() []raftgroup.Replica { return []raftgroup.Replica{follower} }

func (n *fakeNode) EvictionSources(bool) ([]Source, bool) {
	return []Source{{
		Table: n.table, Index: n.version, Configuration: raftgroup.Among(follower), Leads: true,
		Protects: func(key []byte) bool { return strings.HasPrefix(string(key), "locked") },
	}}, false
}

func (n *fakeNode) Evict(victims []Victim) (deleted int64, applied bool) {
	for _, v := range victims {
		h := n.table.Hash(v.Key)
		s := n.table.Stripe(h)
		s.Lock()
		s.Delete(h, v.Key)
		s.Unlock()
	}
	return int64(len(victims)), true
}

// fill adds keys with 4 kB values until the data reaches the given size, and returns the number of
// keys that it added.
func (n *fakeNode) fill(prefix string, bytes int64) (keys int) {
	for ; n.Usage.Data() < bytes; keys++ {
		n.version++
		key := fmt.Append(nil, prefix, keys)
		h := n.table.Hash(key)
		s := n.table.Stripe(h)
		s.Lock()
		s.Put(h, key, make([]byte, 4000), store.Meta{Version: n.version})
		s.Unlock()
	}
	return keys
}

// count returns how many of the keys that fill added with the given prefix are still in the table.
func (n *fakeNode) count(prefix string, keys int) (found int) {
	for i := range keys {
		if n.table.ValueBytes(fmt.Append(nil, prefix, i)) > 0 {
			found++
		}
	}
	return found
}

// followerReports simulates the arrival of a memory report from the follower.
func (n *fakeNode) followerReports(flags uint16) {
	n.peers.Connected(follower.Node, 1)
	n.peers.SetNewerFlags(follower.Node, 0, flags)
}

// putEntry returns a log entry that stores a value of the given size. Its timestamp also identifies
// the entry's memory reservation.
func putEntry(timestamp int64, valueBytes int) []byte {
	entry := command.AppendPut(command.Begin(nil), []byte("k"), make([]byte, valueBytes), command.PutOp{})
	command.SetTimestamp(entry, timestamp)
	return entry
}

func TestLimiter_RejectsWritesAtTheLimitUnlessItCanEvict(t *testing.T) {
	for _, c := range []struct {
		policy           string
		standby, rejects bool
	}{
		// The columns are the policy, whether the node is a standby, and whether it must reject
		// writes above the limit.
		{"noeviction", false, true},
		{"allkeys-lru", false, false},
		// A standby never evicts, whatever its policy.
		{"allkeys-lru", true, true},
		{"volatile-lru", false, true}, // none of the keys has an expiry time
	} {
		n := newFakeNode(t, testLimit)
		n.standby = c.standby
		n.Evictor.SetEviction(c.policy)
		if n.Full() {
			t.Errorf("%+v: Full() = true on an empty node, want false", c)
		}
		n.fill("key", testLimit*9/8)
		// A node that rejects must evict nothing. Any other node must evict.
		if full := n.Full(); full != c.rejects || n.Evictor.Evicted.Load() == 0 != c.rejects {
			t.Errorf("%+v: above the limit, Full() = %t and %d keys were evicted; want either "+
				"rejections or evictions, as the case specifies", c, full, n.Evictor.Evicted.Load())
		}
	}
}

func TestLimiter_ClaimsOfAllScriptsStayBelowTheCeiling(t *testing.T) {
	n := newFakeNode(t, testLimit)
	var first, second Claim
	// A claim is memory set aside for a running script. The ceiling is 5/4 of the limit, so only
	// one of these fits.
	if !n.SetClaim(&first, testLimit) || n.SetClaim(&second, testLimit) {
		t.Fatal("of two claims as large as the limit, want the first to succeed and the second to fail")
	}
	if !n.SetClaim(&second, 1000) {
		t.Error("SetClaim(1000) = false, want a small claim to always succeed")
	}
	if !n.SetClaim(&first, 0) || !n.SetClaim(&second, testLimit) {
		t.Error("SetClaim = false after the first claim was released, want true")
	}
}

func TestEvictor_EvictsOldKeysFirstAndSkipsProtectedKeys(t *testing.T) {
	n := newFakeNode(t, testLimit)
	n.Evictor.SetEviction("allkeys-lru")
	// The sizes are cumulative: the data ends up an eighth above the limit, and the protected keys
	// are the oldest.
	locked := n.fill("locked", testLimit/4)
	old := n.fill("old", testLimit*3/4)
	recent := n.fill("new", testLimit*9/8)
	for n.Evictor.Needed() && n.Evictor.round() {
	}
	if n.Usage.Data() > testLimit || n.Usage.Data() < testLimit/10*9 {
		t.Errorf("after eviction, Data() = %d, want between 0.9 and 1 times the limit", n.Usage.Data())
	}
	if n.count("locked", locked) < locked || n.count("old", old) == old || n.count("new", recent) < recent {
		t.Errorf("%d of %d locked, %d of %d old and %d of %d new keys remain; want only old keys to be evicted",
			n.count("locked", locked), locked, n.count("old", old), old, n.count("new", recent), recent)
	}
}

// TestEvictor_EvictsOneStepForAFullFollowerAndNothingForADeadOne has a follower request the largest
// eviction step, a quarter of the data. The leader must ignore the request while the follower is
// silent, and must afterward evict that step only once.
func TestEvictor_EvictsOneStepForAFullFollowerAndNothingForADeadOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t, 0)
		n.Evictor.SetEviction("allkeys-random")
		n.fill("key", testLimit)
		n.followerReports(peers.OverMemory | largestStep<<peers.StepShift)
		time.Sleep(peers.SilentMs * time.Millisecond)
		if n.Evictor.round() {
			t.Fatal("round() evicted keys on behalf of a dead follower, want no evictions")
		}
		n.peers.Connected(follower.Node, 1)
		for n.Evictor.round() { // without a new report, the follower's flag stays set
		}
		if percent := n.Usage.Data() * 100 / testLimit; percent < 70 || percent > 76 {
			t.Errorf("%d%% of the data remains, want about three quarters", percent)
		}
	})
}

// TestEvictor_EvictsAnotherStepOnlyAfterTheFollowerCatchesUp has a follower repeatedly request the
// eviction of a quarter of the data. One step leaves 75%. The second, which leaves 56%, must wait
// until the follower no longer lags.
func TestEvictor_EvictsAnotherStepOnlyAfterTheFollowerCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t, 0)
		n.Evictor.SetEviction("allkeys-random")
		n.fill("key", testLimit)
		for _, step := range []struct{ lagMs, wantPercent int64 }{{0, 75}, {1000, 75}, {2000, 75}, {0, 56}} {
			time.Sleep(time.Second)
			n.followerReports(peers.OverMemory | largestStep<<peers.StepShift)
			n.peers.SetLags(map[ring.NodeID]raftgroup.Lag{follower.Node: {Ms: step.lagMs}})
			for n.Evictor.round() {
			}
			if got := n.Usage.Data() * 100 / testLimit; got < step.wantPercent-5 || got > step.wantPercent+1 {
				t.Fatalf("with a lag of %d ms, %d%% of the data remains, want about %d%%",
					step.lagMs, got, step.wantPercent)
			}
		}
	})
}

func TestAdmission_IgnoresAFullFollowerThatIsStuckOrSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t, testLimit)
		n.followerReports(peers.OverMemory)
		for _, c := range []struct {
			name    string
			silence time.Duration
			lag     raftgroup.Lag
			rejects bool
		}{
			{"up to date", 0, raftgroup.Lag{}, true},
			// A follower that lags is ignored only while it makes no progress, so that it cannot
			// block all writes.
			{"stuck", 0, raftgroup.Lag{Ms: 5000, Stuck: true}, false},
			{"advancing again", 0, raftgroup.Lag{Ms: 5000}, true},
			{"silent", peers.SilentMs * time.Millisecond, raftgroup.Lag{}, false},
		} {
			time.Sleep(c.silence)
			n.peers.SetLags(map[ring.NodeID]raftgroup.Lag{follower.Node: c.lag})
			if got := n.FollowerFull(n); got != c.rejects {
				t.Errorf("follower is %s: FollowerFull = %v, want %v", c.name, got, c.rejects)
			}
		}
	})
}

func TestFollowerAdmission_AcceptsInFlightWritesEvenWhilePaused(t *testing.T) {
	n := newFakeNode(t, testLimit)
	n.fill("key", 2*testLimit) // as if the limit had been lowered
	if err := n.Follower.AdmitCommitted(1); err != ErrDoesNotFit || !n.Follower.Paused() {
		t.Fatalf("AdmitCommitted = %v, want ErrDoesNotFit and a pause", err)
	}
	// An outdated node, one that cannot keep up with its leaders, stops reporting its shortage. It
	// must still accept new writes until its data has grown by another eighth.
	n.Follower.SetOutdated(true)
	if flags := n.Flags(); flags != 0 {
		t.Errorf("Flags() = %b on an outdated node, want 0", flags)
	}
	if err := n.Follower.AdmitUncommitted(false); err != nil {
		t.Errorf("AdmitUncommitted = %v right after the pause, want nil", err)
	}
	n.fill("more", 2*testLimit*5/4)
	if err := n.Follower.AdmitUncommitted(false); err != ErrDoesNotFit {
		t.Errorf("AdmitUncommitted = %v after the data grew by another quarter, want ErrDoesNotFit", err)
	}
}

// TestLimiter_EvictsForANewReplicaOnlyWhileThatHelps offers a replica to a nearly full node once
// per second. The node must keep requesting evictions while the shortfall decreases, and give up
// evictionTimeout after it stops decreasing.
func TestLimiter_EvictsForANewReplicaOnlyWhileThatHelps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t, testLimit)
		n.fill("key", testLimit/10*9)
		want := func(when string, bytes int64, want bool) {
			t.Helper()
			if got := n.EvictsFor(bytes); got != want || (n.Flags() == peers.OverMemory) != want {
				t.Fatalf("%s: EvictsFor = %v with flags %b, want %v", when, got, n.Flags(), want)
			}
			time.Sleep(time.Second)
		}
		want("without eviction", testLimit, false)
		n.Evictor.SetEviction("allkeys-lru")
		want("the replica fits", testLimit/10, false)
		// Simulate progress by offering a replica that is one byte smaller each second, for longer
		// than evictionTimeout.
		for evicted := range int64(30) {
			want("the shortfall decreases", testLimit-evicted, true)
		}
		for range evictionTimeout/time.Second - 1 {
			want("the shortfall has just stopped decreasing", testLimit, true)
		}
		want("eviction frees nothing", testLimit, false)
	})
}

// TestAdmission_DelaysWritesWhileProposedOnesWouldExceedTheLimit proposes writes of a third of the
// limit each without applying them. After four, the reservations exceed the limit and its slack, so
// the fifth must wait.
func TestAdmission_DelaysWritesWhileProposedOnesWouldExceedTheLimit(t *testing.T) {
	n := newFakeNode(t, testLimit)
	a := n.NewAdmission(n, types.Table())
	propose := func(timestamp int64) error {
		entry := putEntry(timestamp, testLimit/3)
		r, err := a.AdmitProposal(n.table, entry)
		a.Reserve(r, entry, timestamp)
		return err
	}
	for i, want := range []error{nil, nil, nil, nil, wal.ErrBusy} {
		if err := propose(int64(i + 1)); !errors.Is(err, want) {
			t.Fatalf("proposal %d: AdmitProposal error = %v, want %v", i+1, err, want)
		}
	}
	a.Applied(putEntry(2, 0)) // implies that the first proposal was lost
	if a.count.Load() != 2 || propose(6) != nil {
		t.Errorf("after the second entry was applied: %d reservations, want 2 and the next proposal to be admitted",
			a.count.Load())
	}
	// At time 7, the node is no longer the leader.
	a.Expire(7, false)
	if a.HasReservations() || n.proposed.Load()+n.computed.Load() != 0 {
		t.Error("reservations remain after the node lost its leadership, want none")
	}
}

func TestAdmission_RejectsForAFullFollowerExceptJustAfterTheLimitWasRaised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t, testLimit)
		a := n.NewAdmission(n, types.Table())
		expect := func(when string, want error) {
			t.Helper()
			if _, err := a.AdmitProposal(n.table, putEntry(1, 10)); !errors.Is(err, want) {
				t.Errorf("%s: AdmitProposal error = %v, want %v", when, err, want)
			}
		}
		n.followerReports(peers.Pressure)
		expect("the follower is under pressure", wal.ErrBusy)
		n.followerReports(peers.OverMemory)
		expect("the follower is full", ErrLimit)
		// For flagsDelay after the limit is raised, the follower's report may refer to the old
		// limit and is ignored.
		n.SetMemoryLimit(2 * testLimit)
		expect("the limit was just raised", nil)
		time.Sleep(flagsDelay)
		expect("the follower is still full", ErrLimit)
	})
}

func TestClientBudget_AdmitsNoLargeReplyIfAnyReplicaIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t, 0)
		buffers := budget.New(func() int64 { return 1 << 20 })
		n.Clients.ChargeTo(buffers)
		a := n.Clients.NewAccount(n)
		// A session's oldest unacknowledged write may use the whole limit for large replies, which
		// is a quarter of the 1 MiB of buffers.
		oldest := command.Session{Seq: 1}
		if large := a.Budget(oldest).Large; large < 256<<10 {
			t.Errorf("empty account: budget for large replies = %d bytes, want at least 256 KiB", large)
		}
		a.Update(statemachine.Kept{statemachine.KeptLarge: 256 << 10})
		if buffers.Used() != 256<<10 || n.Flags() != peers.RepliesFull || !a.MustReclaim() {
			t.Errorf("full account: %d bytes charged, flags %b, budget %+v; want 256 KiB, RepliesFull, and "+
				"MustReclaim() = true", buffers.Used(), n.Flags(), a.Budget(oldest))
		}
		// Empty the account again, and let the follower be the one that is full.
		a.Update(statemachine.Kept{})
		n.followerReports(peers.RepliesFull)
		if buffers.Used() != 0 || a.Budget(oldest).Large != command.BudgetExhausted {
			t.Errorf("full follower: %d bytes charged, budget %+v; want 0 and no budget for large replies",
				buffers.Used(), a.Budget(oldest))
		}
	})
}

// A table has a fixed address space, and its occupancy is the percentage in use. As the occupancy
// rises, each step must reject one more kind of write, in the order of the growths slice. Deletions
// must never be rejected.
func TestLimiter_RejectsEveryKindOfGrowthBeforeATableRunsOutOfAddresses(t *testing.T) {
	n := newFakeNode(t, 1<<40)
	growths := []command.Growth{
		{Adds: true, Least: store.Capacity / 2}, // one huge write
		{Adds: true},                            // a script that may exceed the memory limit
		{Overdraft: command.OrdinaryOverdraft},
		{Overdraft: command.RecoveryOverdraft},
		{}, // a deletion
	}
	// The index is the number of growths that must be rejected. At 92%, for example, the first two
	// are.
	for rejected, occupancy := range []int64{0, 90, 92, 93, 96} {
		n.TableOccupancy.Store(occupancy)
		if got, want := n.Full(), occupancy >= 90; got != want {
			t.Errorf("Full() = %t at %d%%, want %t", got, occupancy, want)
		}
		for i, growth := range growths {
			if err := n.Admit(growth); (err != nil) != (i < rejected) {
				t.Errorf("Admit(%+v) = %v at %d%% occupancy, want error = %t", growth, err, occupancy, i < rejected)
			}
		}
	}
}

// A standby cannot evict, so it exceeds its limit whenever the cache that it follows does.
func TestLimiter_StandbyIsNotExhaustedBelowTheCeiling(t *testing.T) {
	n := newFakeNode(t, testLimit)
	n.standby = true
	n.Evictor.SetEviction("allkeys-lru")
	n.followerReports(peers.OverMemory)
	n.fill("key", testLimit+Slack(testLimit))
	if n.Exhausted() || n.FullPeer() != "" {
		t.Errorf("just above the limit, Exhausted() = %v and FullPeer() = %q, want false and no peer",
			n.Exhausted(), n.FullPeer())
	}
	n.fill("more", testLimit*3/2)
	if !n.Exhausted() {
		t.Error("above the ceiling, Exhausted() = false, want true")
	}
}
