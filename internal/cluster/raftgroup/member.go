package raftgroup

import (
	"cmp"
	"errors"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Member is one node of a Raft group with fixed membership. It bundles a single-replica Loop with
// its log. Its methods are safe for concurrent use. They do not take a context, because they fail
// after a few election timeouts if no quorum is available.
//
// A Member never takes snapshots. It keeps its entire log both on disk and in memory, and replays
// all of it after a restart, so it is suitable only for small data sets and for teaching.
type Member struct {
	loop *Loop
	log  *wal.Log
	stop chan struct{}
}

// MemberConfig configures a Member.
type MemberConfig struct {
	Dir string // log directory; must not be used by another process
	FS  vfs.FS // defaults to the operating system's file system
	// Self is the local node. Members lists all nodes in the group, including Self. The list and
	// its order must be identical on all nodes and across restarts.
	Self    ring.NodeID
	Members []ring.NodeID
	// Apply is the state machine. It is called with each committed entry in order, and must not
	// modify the entry. It must start from an empty state after each Open. Apply never runs
	// concurrently with the functions passed to Read, so the state does not need a lock.
	Apply     func(entry []byte) (result any)
	Transport Transport
	// FramePrefix is prepended to every frame, so that several groups can share a Transport. The
	// receiver uses the prefix to find the right Member, and strips it before calling Receive.
	FramePrefix []byte
	// Options may be left as the zero value. Open overrides KeepBytes and Seed.
	Options Options
}

// memberGroup is the group ID that every Member uses.
const memberGroup = 1

// Open starts a Member. It recovers the member's state from c.Dir, or creates a new log there.
func Open(c MemberConfig) (*Member, error) {
	var voters []Replica
	for i, node := range c.Members {
		voters = append(voters, Replica{uint64(i + 1), node, Voter})
	}
	conf := Among(voters...)
	self := conf.ReplicaOn(c.Self)
	if self == 0 {
		return nil, errors.New("this node is not a member of the group")
	}
	o := c.Options
	// Never discard entries from memory, so that no follower ever needs a snapshot.
	o.KeepBytes = math.MaxInt64
	o.Seed = uint64(time.Now().UnixNano())
	loop := NewLoop(o)

	// Recovery is used only to validate the records and discard overwritten entries. Raft applies
	// the remaining entries once the loop is running.
	recovery := NewRecovery(memberGroup, BaseSnapshot{})
	log, err := wal.Open(wal.Options{
		FS:           cmp.Or(c.FS, vfs.OS()),
		Dir:          c.Dir,
		Policy:       o.Policy,
		SegmentBytes: o.SegmentBytes,
		ReserveBytes: loop.reserve,
		OnDurable:    loop.Durable,
	}, func(rec wal.Record) error {
		_, err := recovery.Add(&rec)
		return err
	})
	if err != nil {
		return nil, err
	}
	hard, _ := recovery.Raft()
	// A new log has no hard state yet, so the replica ID must be filled in.
	hard.Replica = self
	err = cmp.Or(recovery.Finish(), loop.host.Add(RaftConfig{
		Group: memberGroup, Hard: hard, Conf: conf, Machine: applyFunc(c.Apply), Entries: recovery.Tail(),
	}))
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	m := &Member{loop, log, make(chan struct{})}
	go loop.Run(m.stop, Environment{Log: log, Transport: c.Transport, FramePrefix: c.FramePrefix})
	return m, nil
}

// Propose replicates entry, which must not be empty, and returns the result of Apply. Only the
// leader accepts proposals, and other members return ErrNotLeader. If the error is ErrUnknown, the
// entry may or may not be applied. Any other error means that it will never be applied.
func (m *Member) Propose(entry []byte) (result any, err error) {
	if len(entry) == 0 {
		return nil, errors.New("an entry must not be empty")
	}
	c := &call{outcome: make(chan error, 1)}
	if !m.loop.Propose(Proposal{Group: memberGroup, Entry: entry, Waiter: c}) {
		return nil, wal.ErrClosed
	}
	m.loop.Flush()
	err = <-c.outcome
	return c.result, err
}

// Read performs a linearizable read. It calls read once the local state reflects every write that
// any member acknowledged before the call. read runs on the loop goroutine, so it must return
// quickly. If Read returns an error, read was not called.
func (m *Member) Read(read func()) error {
	c := &call{read: read, outcome: make(chan error, 1)}
	if !m.loop.Read(Read{Group: memberGroup, Waiter: c}) {
		return wal.ErrClosed
	}
	return <-c.outcome
}

// Leader returns the node that this member believes to be the leader, or the zero NodeID if no
// leader is known.
func (m *Member) Leader() ring.NodeID {
	var s Status
	m.loop.DoAndWait(func() { s, _ = m.loop.host.Status(memberGroup) })
	return s.LeaderNode
}

// Receive delivers a frame that another member sent through its Transport (see Inbox.Receive). It
// copies the frame, because package transport reuses its buffers.
func (m *Member) Receive(from ring.NodeID, frame []byte) { m.loop.Receive(from, frame) }

// Close fails any pending calls and closes the log. It must be called only once.
func (m *Member) Close() error {
	close(m.stop)
	err := m.log.Close()
	<-m.loop.Done()
	return err
}

// call is the Waiter used by Propose and Read.
type call struct {
	read    func()
	result  any
	outcome chan error
}

func (c *call) Done() {
	if c.read != nil {
		c.read()
	}
	c.outcome <- nil
}

func (c *call) Failed(err error) { c.outcome <- err }

// applyFunc adapts MemberConfig.Apply to the Machine interface.
type applyFunc func(entry []byte) any

func (f applyFunc) Apply(_, _ uint64, entry []byte, w Waiter) error {
	result := f(entry)
	if c, ok := w.(*call); ok {
		c.result = result
	}
	return nil
}

func (applyFunc) Advance(uint64, uint64, *Configuration) {}
func (applyFunc) ClientError(reason error) error         { return reason }
