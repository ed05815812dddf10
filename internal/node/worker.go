package node

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// worker is what the node does on the goroutine of its raftgroup.Loop. It is the loop's Supervisor, DiskMonitor
// and Snapshots.
type worker struct {
	n     *Node
	loop  *raftgroup.Loop
	clock alignedClock

	lastMaintained time.Time   // time of the last call of maintain
	maintainSoon   atomic.Bool // a change needs a call of maintain
	onlyRaft       bool        // no partition is left to convert, so maintain need not look at each
	view           *meta.State // at the last call of maintain
	splitting      bool        // view has a split that has not happened yet
}

// spareDelayMs is raftgroup.Options.SpareDelayMs.
const spareDelayMs = 5

// sharedBytes limits a shared entry. It must also be small within a segment of the log, because its members
// have claimed their room there as small records.
func (o *Options) sharedBytes() int {
	const most = 64 << 10
	return int(min(most, cmp.Or(o.LogSegmentBytes/16, most)))
}

func newWorker(n *Node, seed uint64) *worker {
	return &worker{n: n, clock: n.clock, loop: raftgroup.NewLoop(raftgroup.Options{
		KeepBytes:       n.opts.Cluster.KeepBytes,
		TotalKeepBytes:  n.opts.keepTotal(),
		SpareDelayMs:    spareDelayMs,
		Classify:        statemachine.Classify,
		Seed:            seed,
		Logger:          n.logger,
		Clock:           n.clock,
		InboxBytes:      n.opts.messageBytes(),
		Policy:          n.opts.Durability,
		SegmentBytes:    n.opts.LogSegmentBytes,
		Partitions:      n.opts.Partitions,
		GroupCommitFrom: n.opts.Cluster.GroupCommitFrom,
		Fatal:           func(err error) { n.fatal("replicate", err) },
	})}
}

// keepTotal returns how much of their logs all groups together keep in memory. The largest record
// must fit, or each one would cost a snapshot for the slowest replica.
func (o *Options) keepTotal() int64 { return max(raftgroup.TotalKeepBytes, 2*o.MaxRecordBytes) }

// messageBytes limits the frames that wait for one peer, and the received frames that wait for the
// worker. If peers send more, the node stops reading from them (backpressure).
func (o *Options) messageBytes() int {
	return int(min(max(o.LogQueueBytes, o.MaxValueBytes, 4<<20), 64<<20))
}

// run runs the loop until the node stops. Recovery has opened the log.
func (w *worker) run() {
	w.loop.Run(w.n.stop, raftgroup.Environment{
		Log:         w.n.log,
		Transport:   w.n.cluster.network.Transport,
		FramePrefix: frameMessages,
		Supervisor:  w,
		Disk:        w,
		Snapshots:   w,
	})
}

// UnknownGroup implements raftgroup.Supervisor.
func (w *worker) UnknownGroup(m *raftgroup.Message) { w.n.groups.createOnFirstMessage(m) }

// Refusal implements raftgroup.Supervisor.
func (w *worker) Refusal(group uint32) error { return w.n.Refusal(group) }

// Changed implements raftgroup.Supervisor.
func (w *worker) Changed(group uint32) { w.n.cluster.groupChanged(group) }

// Maintain implements raftgroup.Supervisor.
func (w *worker) Maintain() {
	w.n.cluster.gossip.Maintain()
	w.n.cluster.broadcastOwnState()
	w.maintain()
}

// SendSnapshot implements raftgroup.Snapshots.
func (w *worker) SendSnapshot(what raftgroup.SendSnapshot) { w.n.sender.SendSnapshot(what) }

// Install implements raftgroup.Snapshots.
func (w *worker) Install(what raftgroup.Install) { w.n.receiver.Install(what) }

// NoSpace implements raftgroup.DiskMonitor.
func (w *worker) NoSpace(group uint32, lacks bool) error { return w.n.NoSpace(group, lacks) }

// Full is called when this node's disk becomes full or has space again.
func (w *worker) Full(full bool, roomBytes int64) {
	n, c := w.n, w.n.cluster
	if full {
		n.logger.Error("the disk is full: writes are refused here, and other nodes are to lead; reads go on",
			"roomBytes", roomBytes, "do", "free some space: nothing else is needed")
	} else {
		n.logger.Info("there is space on the disk again: writes are taken")
	}
	c.gossip.SetFlag(peers.DiskFull, full)
	w.maintainSoon.Store(true)
}

// Stalled is called when this node's disk stops responding or responds again.
func (w *worker) Stalled(stalled bool) {
	n := w.n
	if stalled {
		n.logger.Error("the disk does not answer: other nodes are to lead", "after", raftgroup.StallTimeout)
	} else {
		n.logger.Info("the disk answers again")
	}
	n.cluster.gossip.SetFlag(peers.DiskStalled, stalled)
	w.maintainSoon.Store(true)
}
