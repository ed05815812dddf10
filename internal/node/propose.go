package node

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// NotLeaderError refuses a request that only the leader of a partition can execute. It was not executed and
// will not be.
type NotLeaderError struct {
	Partition int
	Leader    ring.NodeID // the leader, as far as this node knows
	Addr      string      // the leader's address for clients, host:port
	// RedisClusterAddr is its address for clients of Redis Cluster; "": it has none.
	RedisClusterAddr string
}

func (e *NotLeaderError) Error() string {
	return fmt.Sprintf("partition %d is led by the node at %s", e.Partition, e.Addr)
}

// ErrNoLeader refuses a request because this node knows no leader of the partition. For example, an
// election is in progress, or there is no majority. The request was not executed and will not be.
var ErrNoLeader = errors.New("the partition has no leader at present; try again in a moment")

// detailedError is ErrNoLeader or ErrLocked with a text that names partitions.
type detailedError struct {
	kind error
	text string
}

func (e *detailedError) Error() string { return e.text }
func (e *detailedError) Unwrap() error { return e.kind }

// ErrTransferring is ErrNoLeader on a node that has just transferred its leadership. Submit accepts a write
// all the same, and redirects it as soon as the next leader is known.
var ErrTransferring error = &detailedError{
	ErrNoLeader, "the partition is changing its leader, so nothing was executed; try again in a moment",
}

// NoLeaderError returns ErrNoLeader for a partition.
func NoLeaderError(partition int) error {
	const format = "partition %d has no leader at present, so nothing was executed: it may have no majority"
	return &detailedError{ErrNoLeader, fmt.Sprintf(format, partition)}
}

// ErrUnknownOutcome is the error of a write if leadership was lost before the write was known to be
// committed. It may or may not take effect.
var ErrUnknownOutcome = errors.New("leadership was lost, and the write may or may not have taken effect")

// LeaderWaiter is a Waiter that can accept an acknowledgement by only the leader. That is possible only for
// a put without conditions and session, because only its result is known before it is applied.
type LeaderWaiter interface {
	Waiter
	statemachine.EarlyWaiter
	LeaderAcks() bool
}

// OrderedWaiter is a Waiter that learns the index of its entry before the entry is committed. Its
// methods must not block and must not call the node. A partition without Raft does not call them.
type OrderedWaiter interface {
	Waiter
	raftgroup.OrderedWaiter
}

// StreamWaiter is the Waiter of a client's write. Its entry waits for Node.FlushProposals, so that the writes
// of a pipeline reach their group together.
type StreamWaiter = statemachine.StreamWaiter

// submitEach is SubmitAll for a node in a cluster: each part is a separate write. If any part would
// be refused now, all are refused. If a part fails later, only its own sink gets the error; an
// immediate failure is reported through pending. The partitions are locked.
func (n *Node) submitEach(now int64, parts []Part, pending *pendingCallbacks) (uint64, error) {
	for i := range parts {
		p := parts[i].Partition
		switch {
		case parts[i].Sink != nil && !parts[i].Sink.Later(), p.mode.Load() == modeConverting:
			return 0, wal.ErrBusy
		case p.mode.Load() != modeSolo && !p.reading.Leads() && !p.transferringLeadership():
			return 0, n.Leader(p)
		}
	}
	for i := range parts {
		part := &parts[i]
		err := error(nil)
		if part.Partition.mode.Load() != modeSolo {
			err = n.requests.propose(part.Partition, now, part.Entry, false, part.Sink)
		} else {
			_, err = n.solo.write(part, now, pending)
		}
		if err == nil {
			continue
		}
		if i == 0 {
			return 0, err
		}
		if part.Sink != nil { // the earlier parts are already submitted
			*pending = append(*pending, pendingCallback{waiter: part.Sink, err: err})
		}
	}
	return 0, nil
}

// Clustered reports whether the node has, or once had, peers. Then clients may be redirected, and a write
// to several partitions needs the coordinator.
func (n *Node) Clustered() bool { return n.clustered.Load() }

// Leads reports whether this node leads p, so that it executes p's writes and linearizable reads.
func (n *Node) Leads(p *Partition) bool { return p.leads() }

func (p *Partition) leads() bool {
	mode := p.mode.Load()
	return mode <= modeConverting || mode == modeRaft && p.reading.Leads()
}

// transferringLeadership reports whether this node has just transferred the leadership of p, and
// the next leader is not known yet. New requests wait here for that leader.
func (p *Partition) transferringLeadership() bool {
	return p.mode.Load() == modeRaft && p.reading.Transferring()
}

// Holds reports whether this node has a readable replica of p.
func (n *Node) Holds(p *Partition) bool {
	mode := p.mode.Load()
	return mode <= modeConverting || mode == modeRaft && p.reading.Readable()
}

// Leader returns nil if this node leads p. Otherwise it returns a *NotLeaderError with the leader's
// address, or ErrNoLeader.
func (n *Node) Leader(p *Partition) error {
	if n.Leads(p) {
		return nil
	}
	return n.cluster.leaderOf(p)
}

// leaderOf is Leader for a node that can have peers.
func (c *cluster) leaderOf(p *Partition) error {
	if p.leads() {
		return nil
	}
	if p.transferringLeadership() {
		return ErrTransferring
	}
	leader, _ := c.leaders.Get(groupID(p.Number))
	view := c.meta.View()
	if leader.IsZero() || leader == c.self || view == nil {
		return NoLeaderError(p.Number)
	}
	m := view.Member(leader)
	if m == nil {
		return NoLeaderError(p.Number)
	}
	return &NotLeaderError{Partition: p.Number, Leader: leader, Addr: m.Addr, RedisClusterAddr: m.RedisClusterAddr}
}

// partitionMachine implements raftgroup.Machine for a partition.
type partitionMachine struct {
	*cluster
	splitter *splitter
	now      *monoclock.Clock
	p        *Partition
}

// Apply applies a write.
func (m *partitionMachine) Apply(index, term uint64, entry []byte, w raftgroup.Waiter) error {
	p := m.p
	sink, _ := w.(command.Sink)
	p.reading.BeginApply(index, command.MayTakeLong(entry))
	p.mu.Lock()
	f, err := p.apply(index, term, entry, sink)
	stamp := p.group.Stamp()
	p.clients.Update(p.group.Kept())
	p.mu.Unlock()
	p.reading.EndApply(statemachine.LogTime(stamp))
	p.endReservations(func() { p.admission.Applied(entry) })
	if f != nil {
		m.splitter.begin(p, f)
	}
	if err != nil && !statemachine.Refused(err) {
		return fmt.Errorf("partition %d: written by a newer version? Start that version: %w", p.Number, err)
	}
	p.reading.SetApplied(index)
	m.now.Reached(stamp)
	return err
}

// logTime returns the log time of the last applied entry.
func (m *partitionMachine) logTime() int64 {
	m.p.mu.Lock()
	defer m.p.mu.Unlock()
	return m.p.group.Stamp()
}

// Advance records an entry without data.
func (m *partitionMachine) Advance(index, term uint64, conf *raftgroup.Configuration) {
	m.p.mu.Lock()
	m.p.advance(index, term, conf)
	m.p.mu.Unlock()
	m.p.reading.SetApplied(index)
}

// Lease sets the time until which reads on the leader need no ReadIndex round.
func (m *partitionMachine) Lease(until int64) { m.p.reading.SetLease(until) }

// Refusal returns the error for the client.
func (m *partitionMachine) Refusal(err error) error {
	if errors.Is(err, raftgroup.ErrUnknown) {
		return ErrUnknownOutcome
	}
	if errors.Is(err, statemachine.ErrLocked) {
		return LockedError(m.p.Locks())
	}
	if to := m.leaderOf(m.p); to != nil {
		return to
	}
	if errors.Is(err, statemachine.ErrMoved) {
		return ErrNoLeader // the key's new partition is about to elect one
	}
	return NoLeaderError(m.p.Number)
}
