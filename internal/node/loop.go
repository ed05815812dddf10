package node

import (
	"cmp"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/replicas"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
)

// spareDelayMs is raftgroup.Options.SpareDelayMs.
const spareDelayMs = 5

// sharedBytes limits a shared entry. It must also be small within a segment of the log, because its members
// have claimed their space there as small records.
func (o *Options) sharedBytes() int {
	const most = 64 << 10
	return int(min(most, cmp.Or(o.LogSegmentBytes/16, most)))
}

// newLoop returns the loop that runs the node's Raft groups.
func (o *Options) newLoop(seed uint64, clock func() time.Duration, fatal func(error)) *raftgroup.Loop {
	return raftgroup.NewLoop(raftgroup.Options{
		KeepBytes:       o.Cluster.KeepBytes,
		TotalKeepBytes:  o.keepTotal(),
		SpareDelayMs:    spareDelayMs,
		Classify:        statemachine.Classify,
		Seed:            seed,
		Logger:          o.Logger,
		Clock:           clock,
		InboxBytes:      o.messageBytes(),
		Policy:          o.Durability,
		SegmentBytes:    o.LogSegmentBytes,
		Partitions:      o.Partitions,
		GroupCommitFrom: o.Cluster.GroupCommitFrom,
		Fatal:           fatal,
	})
}

// keepTotal returns how much of their logs all groups together keep in memory. The largest record
// must fit, or each one would cost a snapshot for the slowest replica.
func (o *Options) keepTotal() int64 { return max(raftgroup.TotalKeepBytes, 2*o.MaxRecordBytes) }

// messageBytes limits the frames that wait for one peer, and the received frames that wait for the
// loop. If peers send more, the node stops reading from them (backpressure).
func (o *Options) messageBytes() int {
	return int(min(max(o.LogQueueBytes, o.MaxValueBytes, 4<<20), 64<<20))
}

// runLoop runs the Raft groups until the node stops. Recovery has opened the log.
func (n *Node) runLoop() {
	owner := struct {
		*replicas.Supervisor
		*partition.Reader // names the leader in a refusal
		*partition.Writer // refuses writes while disks are full
	}{n.supervisor, n.set.Reader, n.set.Writer}
	n.loop.Run(n.ctx.Done(), raftgroup.Environment{
		Log:         n.log,
		Transport:   n.network.Transport,
		FramePrefix: []byte{peers.FrameMessages},
		Supervisor:  owner,
		Disk:        owner,
		Snapshots: struct {
			*snapshots.Sender
			*snapshots.Receiver
		}{n.sender, n.receiver},
	})
}
