package raftgroup

import (
	"errors"
	"math/rand"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

var _ Transport = (*transport.Transport)(nil)

// counter is a Member whose state is the number of applied entries. It also acts as its own
// Transport.
type counter struct {
	*Member
	id       ring.NodeID
	fs       *vfs.Mem
	peers    *sync.Map
	isolated atomic.Bool
	count    int
}

func (c *counter) SendUrgent(to ring.NodeID, parts ...[]byte) bool { return c.SendBatch(to, parts...) }
func (c *counter) SendLarge(to ring.NodeID, head []byte, data ...[]byte) bool {
	return c.SendBatch(to, append([][]byte{head}, data...)...)
}
func (c *counter) SendBatch(to ring.NodeID, parts ...[]byte) bool {
	peer, ok := c.peers.Load(to)
	if ok && !c.isolated.Load() && !peer.(*counter).isolated.Load() {
		frame := slices.Concat(parts...)
		peer.(*counter).Receive(c.id, frame)
		clear(frame) // mimic package transport, which reuses its buffers
	}
	return ok
}

// openCounter opens the member with zero-based index i, keeping its log in fs, and registers it in
// peers.
func openCounter(t *testing.T, i int, fs *vfs.Mem, peers *sync.Map) *counter {
	c := &counter{id: nodeID(i + 1), fs: fs, peers: peers}
	var err error
	c.Member, err = Open(MemberConfig{
		Dir: "log", FS: fs, Self: c.id, Members: []ring.NodeID{{1}, {2}, {3}}, Transport: c,
		Options: Options{SegmentBytes: 1 << 20},
		Apply:   func([]byte) any { c.count++; return c.count },
	})
	if err != nil {
		t.Fatal(err)
	}
	peers.Store(c.id, c)
	return c
}

// startCounters starts a group of three and waits for a leader. When the test ends, it closes
// whichever members are in the returned slice at that time.
func startCounters(t *testing.T) (all []*counter, leader *counter) {
	peers := new(sync.Map)
	for i := range 3 {
		all = append(all, openCounter(t, i, vfs.NewMem(), peers))
	}
	t.Cleanup(func() {
		for _, c := range all {
			_ = c.Close()
		}
	})
	return all, waitForLeader(all)
}

// waitForLeader allows time for an election, and returns the member that considers itself the
// leader.
func waitForLeader(all []*counter) *counter {
	time.Sleep(10 * time.Second) // synctest's fake time
	return all[slices.IndexFunc(all, func(c *counter) bool { return c.Leader() == c.id })]
}

func TestMember_AcknowledgedWritesSurvivePowerLossOnAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, leader := startCounters(t)
		for want := 1; want <= 5; want++ {
			if got, err := leader.Propose([]byte("+")); got != want || err != nil {
				t.Fatalf("Propose() number %d = %v, %v; want the same number and no error", want, got, err)
			}
		}
		// Simulate a power failure by copying each disk as a crash would leave it. The members then
		// restart from the copies.
		var disks []*vfs.Mem
		for _, c := range all {
			disks = append(disks, c.fs.CrashClone(rand.New(rand.NewSource(1))))
		}
		peers := new(sync.Map)
		for i, c := range all {
			_ = c.Close()
			if _, err := c.Propose([]byte("+")); !errors.Is(err, wal.ErrClosed) {
				t.Errorf("Propose() after Close returned %v, want wal.ErrClosed", err)
			}
			all[i] = openCounter(t, i, disks[i], peers)
		}
		waitForLeader(all)
		for _, c := range all {
			var got int
			if err := c.Read(func() { got = c.count }); got != 5 || err != nil {
				t.Errorf("Read() on node %d = %d, %v; want 5, nil", c.id[0], got, err)
			}
		}
	})
}

func TestMember_WithoutAMajorityNeitherWritesNorReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, old := startCounters(t)
		old.isolated.Store(true)
		if _, err := old.Propose([]byte("+")); !errors.Is(err, ErrUnknown) {
			t.Errorf("Propose() on the isolated leader returned %v, want ErrUnknown", err)
		}
		if err := old.Read(func() { t.Error("the isolated leader executed a read") }); !errors.Is(err, ErrTimeout) {
			t.Errorf("Read() on the isolated leader returned %v, want ErrTimeout", err)
		}
		// The result is the number of applied entries, so 1 proves that the isolated leader's write
		// was not committed.
		if got, err := waitForLeader(all).Propose([]byte("+")); got != 1 || err != nil {
			t.Errorf("Propose() on the new leader = %v, %v; want 1, nil", got, err)
		}
		old.isolated.Store(false)
		waitForLeader(all)
		var got int
		if err := old.Read(func() { got = old.count }); got != 1 || err != nil {
			t.Errorf("Read() on the old leader = %d, %v; want 1, nil", got, err)
		}
		if _, err := old.Propose([]byte("+")); !errors.Is(err, ErrNotLeader) {
			t.Errorf("Propose() on a follower returned %v, want ErrNotLeader", err)
		}
	})
}

func TestMember_RejectsANonMemberAndAnEmptyEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, err := Open(MemberConfig{Dir: "log", FS: vfs.NewMem(), Self: nodeID(4), Members: []ring.NodeID{{1}}}); err == nil {
			t.Error("Open() succeeded for a node that is not a member, want an error")
		}
		_, leader := startCounters(t)
		if _, err := leader.Propose(nil); err == nil {
			t.Error("Propose() succeeded for an empty entry, want an error")
		}
	})
}

// slowMachine blocks in Apply until release is closed.
type slowMachine struct {
	applyFunc
	release chan struct{}
}

func (m slowMachine) Apply(uint64, uint64, []byte, Waiter) error {
	<-m.release
	return nil
}

// While group 1 is blocked in Apply, a write to group 2 must complete. Stopping the loop must then
// wait for the blocked Apply to return.
func TestLoop_SlowApplyDoesNotBlockOtherGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLoop(Options{})
		stop := make(chan struct{})
		slow := slowMachine{release: make(chan struct{})}
		log, err := wal.Open(wal.Options{FS: vfs.NewMem(), Dir: "log", SegmentBytes: 1 << 20, OnDurable: l.Durable}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		var calls []*call
		for i, m := range []Machine{slow, applyFunc(func([]byte) any { return nil })} {
			c := RaftConfig{Group: uint32(i + 1), Hard: HardState{Replica: 1}, Conf: voters(1), Machine: m, Batches: true, Campaign: true}
			if err := l.Host().Add(c); err != nil {
				t.Fatal(err)
			}
			calls = append(calls, &call{outcome: make(chan error, 1)})
			l.Propose(Proposal{Group: c.Group, Entry: []byte("+"), Waiter: calls[i]})
		}
		go l.Run(stop, Environment{Log: log})
		if err := <-calls[1].outcome; err != nil || len(calls[0].outcome) > 0 {
			t.Errorf("the other group's write returned %v, and the slow write has %d outcomes; want nil and 0",
				err, len(calls[0].outcome))
		}
		close(stop)
		synctest.Wait()
		select {
		case <-l.Done():
			t.Error("the loop stopped while a Machine was still in use")
		default:
		}
		close(slow.release)
		<-l.Done()
		if err := <-calls[0].outcome; err != nil {
			t.Errorf("the slow write returned %v, want nil", err)
		}
	})
}

func TestInbox_ReceiveBlocksWhileTheInboxIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLoop(Options{InboxBytes: 10})
		var received atomic.Int64
		go func() {
			for range 2 {
				// The first frame overfills the 10-byte inbox, so the second call blocks until take
				// empties it.
				l.Receive(nodeID(2), make([]byte, 11))
				received.Add(1)
			}
		}()
		for want := range int64(2) {
			synctest.Wait()
			if got := received.Load(); got != want+1 {
				t.Errorf("Receive returned for %d frames, want %d", got, want+1)
			}
			l.take(new(requests), false)
		}
	})
}
