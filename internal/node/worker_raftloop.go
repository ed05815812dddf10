package node

import (
	"math"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/raftloop"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// raftloopNode implements raftloop.Node for the worker. All methods run on the worker.
type raftloopNode worker

// begin creates the driver, after recovery has opened the log.
func (w *worker) begin() {
	n := w.n
	w.driver = raftloop.New(w.host, workerLog{n.log, w}, (*raftloopNode)(w), raftloop.Options{
		TickMs:          tickMs,
		GroupCommitFrom: w.n.opts.Cluster.GroupCommitFrom,
		SegmentBytes:    n.opts.LogSegmentBytes,
		Partitions:      n.opts.Partitions,
		Policy:          n.opts.Durability,
	})
}

// workerLog is the node's log for the worker. It records the worker's last append, so that the log
// need not wake the worker when it has made only other writes durable.
type workerLog struct {
	*wal.Log
	w *worker
}

// AppendReserved implements raftloop.Log.
func (l workerLog) AppendReserved(recs ...*wal.Record) (pos uint64, err error) {
	l.w.appended.Store(math.MaxUint64) // the records may be durable before their position is known here
	pos, err = l.Log.AppendReserved(recs...)
	l.w.appended.Store(l.AppendedPos())
	return pos, err
}

// durable is called by the log when it is durable up to pos.
func (w *worker) durable(pos uint64) {
	if w.appended.Load() > w.reported {
		w.notify()
	}
	w.reported = pos
}

func (s *raftloopNode) NowMs() int64 { return (*worker)(s).nowMs() }

func (s *raftloopNode) Take(keepProposals bool) *raftloop.Inbox {
	(*worker)(s).swapInbox(keepProposals)
	return &s.taken.Inbox
}

func (s *raftloopNode) UnknownGroup(m *raftgroup.Message) { s.n.groups.createOnFirstMessage(m) }

func (s *raftloopNode) BadFrame(from ring.NodeID, err error) {
	s.n.logger.Error("a frame from a peer cannot be read", "peer", from, "err", err)
}

func (s *raftloopNode) Refusal(group uint32) error { return s.n.requests.refusal(group) }

func (s *raftloopNode) Maintain() {
	s.n.cluster.relay.maintain()
	s.n.cluster.broadcastOwnState()
	(*worker)(s).maintain()
}

func (s *raftloopNode) Send(to ring.NodeID, urgent bool, messages []byte) bool {
	if urgent {
		return s.n.cluster.transport.SendUrgent(to, frameMessages, messages)
	}
	return s.n.cluster.transport.SendParts(to, frameMessages, messages)
}

func (s *raftloopNode) SendLarge(to ring.NodeID, head, data []byte) bool {
	return s.n.cluster.transport.SendLarge(to, slices.Concat(frameMessages, head), data)
}

func (s *raftloopNode) SendSnapshot(what raftgroup.SendSnapshot) { s.n.sender.start(what) }
func (s *raftloopNode) Install(what raftgroup.Install)           { s.n.receiver.install(what) }
func (s *raftloopNode) Changed(group uint32)                     { s.n.cluster.groupChanged(group) }

func (s *raftloopNode) Apply(b *raftgroup.Batch) (owner bool) {
	if mutant.On(mutant.ApplyStopsRaft) { // bug: no heartbeat is sent until the entries are applied
		b.Apply()
		return true
	}
	step := s.applies.Begin()
	b.Apply()
	if s.applies.End(step) {
		return true
	}
	s.applied <- b
	return false
}

func (s *raftloopNode) Pause(d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-s.n.stop:
		return wal.ErrClosed
	}
}

// NoSpace refuses proposals in the inbox for which there is no disk space.
func (s *raftloopNode) NoSpace(group uint32, lacks bool) error {
	if err := s.n.requests.spaceFor(s.n.partitions[group-1]); err != nil {
		return err
	}
	if lacks {
		s.n.cluster.noSpace.Add(1)
		return wal.ErrNoSpace
	}
	return nil
}

// Full is called when this node's disk becomes full or has space again.
func (s *raftloopNode) Full(full bool, roomBytes int64) {
	n, c := s.n, s.n.cluster
	if full {
		n.logger.Error("the disk is full: writes are refused here, and other nodes are to lead; reads go on",
			"roomBytes", roomBytes, "do", "free some space: nothing else is needed")
		c.diskFullSince.Store((*worker)(s).nowMs())
	} else {
		n.logger.Info("there is space on the disk again: writes are taken")
	}
	c.diskFull.Store(full)
	s.maintainSoon.Store(true)
	n.cluster.broadcastLeaders()
}

// Stalled is called when this node's disk stops responding or responds again.
func (s *raftloopNode) Stalled(stalled bool) {
	n := s.n
	if stalled {
		n.logger.Error("the disk does not answer: other nodes are to lead", "after", raftloop.StallTimeout)
	} else {
		n.logger.Info("the disk answers again")
	}
	n.cluster.diskStalled.Store(stalled)
	s.maintainSoon.Store(true)
	n.cluster.broadcastLeaders()
}
