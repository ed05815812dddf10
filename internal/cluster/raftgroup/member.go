package raftgroup

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Member is one node of a group with fixed members: a Loop with one replica, and its log. Its methods are safe
// for concurrent use. They need no context, because they fail after a few election timeouts without a majority.
//
// A Member takes no snapshots. It keeps its whole log, on disk and in memory, and applies all of it again after
// a restart. So it suits small data and teaching.
type Member struct {
	loop *Loop
	log  *wal.Log
	stop chan struct{}
}

// MemberConfig configures a Member.
type MemberConfig struct {
	Dir string // for the log; no other process may use it
	FS  vfs.FS // default: that of the operating system
	// Members lists the nodes of the group, including Self. It must be the same list, in the same order, on all
	// nodes and at every start.
	Self    ring.NodeID
	Members []ring.NodeID
	// Apply is the state machine. It gets each committed entry, in order, and must not change it. It starts
	// from an empty state after each Open. Apply and the functions of Read never run at the same time, so the
	// state needs no lock.
	Apply     func(entry []byte) (result any)
	Transport Transport
	// FramePrefix is sent before each frame, so that several groups can share a Transport. The receiver finds
	// the Member by it, and removes it before Receive.
	FramePrefix []byte
	// Options may be empty. Open sets KeepBytes and Seed itself.
	Options Options
}

// memberGroup is the number of a Member's group.
const memberGroup = 1

// Open recovers a member from its directory, or creates it there, and starts it.
func Open(c MemberConfig) (*Member, error) {
	var voters []Replica
	for i, node := range c.Members {
		voters = append(voters, Replica{uint64(i + 1), node, Voter})
	}
	conf := Among(voters...)
	self := conf.ReplicaOn(c.Self)
	if self == 0 {
		return nil, errors.New("this node is not one of the group's members")
	}
	o := c.Options
	o.KeepBytes = math.MaxInt64
	o.Seed = uint64(time.Now().UnixNano())
	loop := NewLoop(o)

	// Recovery only checks the records, and drops entries that were overwritten. Raft applies the rest.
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

// Propose replicates an entry, which must not be empty, and returns the result of Apply. Only the leader takes
// entries; the others return ErrNotLeader. After ErrUnknown, the entry may be applied or not. After any other
// error, it will not be.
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

// Read calls read when the state includes every write that was acknowledged before, by any member (a
// linearizable read). read runs on the loop, so it must be short. After an error, it was not called.
func (m *Member) Read(read func()) error {
	c := &call{read: read, outcome: make(chan error, 1)}
	if !m.loop.Read(Read{Group: memberGroup, Waiter: c}) {
		return wal.ErrClosed
	}
	return <-c.outcome
}

// Leader returns the node that leads, as far as this member knows; zero: none.
func (m *Member) Leader() ring.NodeID {
	var s Status
	m.loop.DoAndWait(func() { s, _ = m.loop.host.Status(memberGroup) })
	return s.LeaderNode
}

// Receive takes a frame that another member has sent through its Transport: see Inbox.Receive. It copies the
// frame, because package transport reuses its memory.
func (m *Member) Receive(from ring.NodeID, frame []byte) { m.loop.Receive(from, bytes.Clone(frame)) }

// Close fails the waiting calls, and closes the log. Call it once.
func (m *Member) Close() error {
	close(m.stop)
	err := m.log.Close()
	<-m.loop.Done()
	return err
}

// call is the Waiter of Propose or Read.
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

// applyFunc is the Machine of a Member.
type applyFunc func(entry []byte) any

func (f applyFunc) Apply(_, _ uint64, entry []byte, w Waiter) error {
	result := f(entry)
	if c, ok := w.(*call); ok {
		c.result = result
	}
	return nil
}

func (applyFunc) Advance(uint64, uint64, *Configuration) {}
func (applyFunc) Refusal(reason error) error             { return reason }
