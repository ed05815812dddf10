package traffic

import (
	"context"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A UsageReport holds one node's measurements of its free memory and of its partitions' size and
// load. A partition is a Raft group that owns a contiguous range of hash slots, and a split divides
// that range in two. The node that plans splits requests a report from every node
// (peers.CallUsage), and merges the reports to decide which partitions to split.
type UsageReport struct {
	// FreeBytes is how much data the node can copy for a split within its memory limit. SpareBytes
	// is what remains of the whole process's memory budget, regardless of that limit.
	FreeBytes  int64            `json:"room"`
	SpareBytes int64            `json:"spare,omitempty"`
	Partitions []partitionUsage `json:"partitions"`
	// DiskBytes is the free disk space, or 0 if it is unknown.
	DiskBytes int64 `json:"disk,omitempty"`
}

// partitionUsage describes the requests that a node has executed in a range of slots. Only the
// partition's leader fills in the size and the slot distribution.
type partitionUsage struct {
	First uint16 `json:"first"`
	Last  uint16 `json:"last"`
	Leads bool   `json:"leads,omitempty"`
	meta.Usage
}

// sumUsage adds up the reports for each partition, and tells whose leaders have reported.
func sumUsage(view *meta.State, reports map[ring.NodeID]*UsageReport) (sums []meta.Usage, leaderReported []bool) {
	slots := view.Slots()
	sums = make([]meta.Usage, slots.Len())
	leaderReported = make([]bool, slots.Len())
	for _, member := range view.Members {
		r := reports[member.ID]
		if r == nil {
			continue
		}
		for _, u := range r.Partitions {
			p := slots.OfSlot(u.First)
			if first, last := slots.Range(p); u.First != first || u.Last != last {
				continue // the two nodes disagree about a split
			}
			sums[p].Recent.Add(u.Recent)
			sums[p].Minute.Add(u.Minute)
			if u.Leads {
				leaderReported[p] = true
				sums[p].Bytes = u.Bytes
				sums[p].Slots = u.Slots
				sums[p].Shared = u.Shared
				sums[p].Capacity = u.Capacity
				sums[p].Observed = u.Observed
			}
		}
	}
	return sums, leaderReported
}

// incomingBytes returns the size of the replicas that are on their way to each node. They have the
// first claim on its room.
func incomingBytes(view *meta.State, sums []meta.Usage) map[ring.NodeID]int64 {
	incoming := map[ring.NodeID]int64{}
	for _, m := range meta.Moves(view) {
		if m.Partition < len(sums) {
			incoming[m.To] += sums[m.Partition].Bytes
		}
	}
	return incoming
}

// mergeUsage returns the usage of each partition, keyed by partition number. It omits a partition
// unless the leader and all other replicas have reported. Requests are summed over all nodes,
// because leadership changes and followers can serve reads. The size comes from the leader, and the
// free memory is the minimum over the replicas, since each of them has to perform the split.
func mergeUsage(view *meta.State, reports map[ring.NodeID]*UsageReport) map[int]*meta.Usage {
	sums, leaderReported := sumUsage(view, reports)
	incoming := incomingBytes(view, sums)
	usage := map[int]*meta.Usage{}
	for p := range sums {
		// view is the cluster's metadata, and Actual lists the partition's current replicas.
		replicas := view.Placements[p].Actual
		if !leaderReported[p] ||
			slices.ContainsFunc(replicas, func(r meta.Replica) bool { return reports[r.Node] == nil }) {
			continue
		}
		sums[p].FreeBytes = math.MaxInt64
		sums[p].SpareBytes = math.MaxInt64
		for _, r := range replicas {
			report := reports[r.Node]
			sums[p].FreeBytes = min(sums[p].FreeBytes, report.FreeBytes-incoming[r.Node])
			sums[p].SpareBytes = min(sums[p].SpareBytes, report.SpareBytes-incoming[r.Node])
			if report.missingDisk(sums[p].Bytes, incoming[r.Node]) > 0 {
				sums[p].DiskShort = true
			}
		}
		usage[p] = &sums[p]
	}
	return usage
}

// missingDisk returns the disk space that the node lacks to split a partition of the given size, or
// 0 if its space suffices or is unknown. Both halves write a snapshot before the old ones are deleted.
func (r *UsageReport) missingDisk(partitionBytes, incomingBytes int64) int64 {
	if r == nil || r.DiskBytes == 0 {
		return 0
	}
	return max(0, partitionBytes+incomingBytes-r.DiskBytes)
}

// DiskShortage returns the nodes that lack the disk space to split one of view's partitions,
// according to fresh reports. It leaves out the nodes that do not respond.
func (m *SplitMeter) DiskShortage(ctx context.Context, view *meta.State, partition int) []wire.MissingRoom {
	return m.diskShortage(ctx, view, peers.QueryAll(ctx, m.Network, peers.CallUsage, m.Report()), partition)
}

func (m *SplitMeter) diskShortage(
	ctx context.Context, view *meta.State, reports map[ring.NodeID]*UsageReport, partition int,
) []wire.MissingRoom {
	sums, leaderReported := sumUsage(view, reports)
	// A split that is requested during an election takes place as soon as there is a leader.
	if !leaderReported[partition] {
		sums[partition].Bytes = m.ReplicaBytes(ctx, partition)
	}
	incoming := incomingBytes(view, sums)
	var shortage []wire.MissingRoom
	for _, r := range view.Placements[partition].Actual {
		if missing := reports[r.Node].missingDisk(sums[partition].Bytes, incoming[r.Node]); missing > 0 {
			shortage = append(shortage, wire.MissingRoom{Node: r.Node.String(), DiskBytes: missing})
		}
	}
	return shortage
}

// SplitStatus explains, for the cluster status, which partitions are about to be split, which are not
// although there is a reason, and how far the others are from needing a split.
func SplitStatus(view *meta.State, reports map[ring.NodeID]*UsageReport) wire.SplitStatus {
	rules := metagroup.SplitRules(view)
	usage := mergeUsage(view, reports)
	s := wire.SplitStatus{Auto: rules.Auto, BusyLimit: rules.BusyPercent}
	s.ImbalancePercent, s.Spreadable = meta.Imbalance(view, rules)
	for _, u := range usage {
		s.BusyPercent = max(s.BusyPercent, min(u.Recent.BusyPercent(), u.Minute.BusyPercent()))
	}
	for p, v := range meta.JudgeSplits(view, rules, usage) {
		switch {
		case v.Reason == "":
			continue
		case v.Obstacle == meta.RequestsCross:
			s.Crossed = append(s.Crossed, p)
		case v.Obstacle == meta.NoMemory:
			s.NoMemory = append(s.NoMemory, p)
		case v.Due():
			s.Waiting++
			v.Obstacle = meta.NoObstacle // the measurements will arrive shortly
		}
		s.Verdicts = append(s.Verdicts, wire.SplitVerdict{Partition: p, Reason: string(v.Reason), Obstacle: string(v.Obstacle)})
	}
	return s
}
