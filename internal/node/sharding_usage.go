package node

import (
	"encoding/json"
	"math"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/crosspartition"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// sampledKeys is about the number of keys that show how a partition's data are spread over its slots.
const sampledKeys = 64

// usageReport is what one node has measured. It is the answer to peers.CallUsage.
type usageReport struct {
	Room       int64            `json:"room"` // see meta.Usage
	Partitions []partitionUsage `json:"partitions"`
}

// partitionUsage has the requests that a node has executed in a range of slots. Only the leader adds the rest.
type partitionUsage struct {
	First uint16 `json:"first"`
	Last  uint16 `json:"last"`
	Leads bool   `json:"leads,omitempty"`
	meta.Usage
}

// clusterUsage is the usage of the partitions, by number, when there were so many.
type clusterUsage struct {
	partitions int
	of         map[int]*meta.Usage
}

// local returns the measurements of this node.
func (s *Sharding) local() *usageReport {
	r := &usageReport{Room: math.MaxInt64}
	if limit := s.limit.Usage.Limit(); limit > 0 {
		r.Room = memory.Ceiling(limit) - s.limit.Usage.Data()
	}
	now, since := time.Since(s.began), time.Duration(s.countingSince.Load())
	recent, minute := s.borders.Window(now, 1), s.borders.Window(now, crosspartition.Minute)
	slots := s.set.Slots().Load()
	for i, p := range s.partitions[:slots.Len()] {
		first, last := slots.Range(i)
		if first > last {
			continue
		}
		u := partitionUsage{First: first, Last: last, Leads: p.Leads() && !p.Stalled()}
		u.Recent, u.Minute = requestsIn(recent, slots, i), requestsIn(minute, slots, i)
		if u.Leads {
			u.Observed = since != 0 && now-since >= s.period
			u.Bytes, u.Slots = measure(p.Table, first, last)
		}
		if u.Leads || u.Minute.All > 0 {
			r.Partitions = append(r.Partitions, u)
		}
	}
	return r
}

func requestsIn(w crosspartition.Window, slots *ring.Table, partition int) meta.Requests {
	first, last := slots.Range(partition)
	var r meta.Requests
	r.All, r.Upper, r.CrossPartition = w.Within(first, slots.Middle(partition), last)
	r.PerSecond = r.All * 1000 / max(1, w.Length.Milliseconds())
	return r
}

// measure returns the size of the keys from slot first to last, and the slots of some. The order of a table
// has nothing to do with slots, so its first keys are a random sample. Just after a split, it still has others.
func measure(t *store.Table, first, last uint16) (bytes int64, slots []uint16) {
	const maxCalls = 64 // for a table that is nearly empty
	seen, cursor := 0, uint64(0)
	for range maxCalls {
		cursor = t.Scan(cursor, sampledKeys-seen, func(e *store.Entry) {
			seen++
			if slot := ring.Slot(e.Key); slot >= first && slot <= last {
				slots = append(slots, slot)
			}
		})
		if cursor == 0 || seen >= sampledKeys {
			break
		}
	}
	return share(t.Bytes(), int64(len(slots)), int64(seen)), slots
}

// collect asks all nodes for their measurements.
func (s *Sharding) collect(view *meta.State) *clusterUsage {
	reports := map[ring.NodeID]*usageReport{s.self: s.local()}
	for id, reply := range s.network.CallAll(s.ctx, peers.CallUsage, nil) {
		if r := new(usageReport); json.Unmarshal(reply, r) == nil {
			reports[id] = r
		}
	}
	return &clusterUsage{len(view.Placements), mergeUsage(view, reports)}
}

// mergeUsage returns the usage of the partitions whose leader and other replicas have reported. It counts
// the requests of all nodes, because leaders change and followers can read.
func mergeUsage(view *meta.State, reports map[ring.NodeID]*usageReport) map[int]*meta.Usage {
	slots := view.Slots()
	sums, led := make([]meta.Usage, slots.Len()), make([]bool, slots.Len())
	for i := range view.Members {
		r := reports[view.Members[i].ID]
		if r == nil {
			continue
		}
		for _, u := range r.Partitions {
			p := slots.OfSlot(u.First)
			if first, last := slots.Range(p); u.First != first || u.Last != last {
				continue // one of the two nodes knows of a split
			}
			sums[p].Recent.Add(u.Recent)
			sums[p].Minute.Add(u.Minute)
			if u.Leads {
				led[p] = true
				sums[p].Bytes, sums[p].Slots = u.Bytes, u.Slots
				sums[p].Observed = u.Observed
			}
		}
	}
	usage := map[int]*meta.Usage{}
	for p := range sums {
		replicas := view.Placements[p].Actual
		if !led[p] || slices.ContainsFunc(replicas, func(r meta.Replica) bool { return reports[r.Node] == nil }) {
			continue
		}
		sums[p].FreeBytes = math.MaxInt64
		for _, r := range replicas {
			sums[p].FreeBytes = min(sums[p].FreeBytes, reports[r.Node].Room)
		}
		usage[p] = &sums[p]
	}
	return usage
}

// take returns the newest usage once, so that no split depends on old measurements. It may be nil.
func (s *Sharding) take(view *meta.State) map[int]*meta.Usage {
	if u := s.usage.Swap(nil); u != nil && u.partitions == len(view.Placements) {
		return u.of
	}
	return nil
}

// splitStatus describes the splits that are due.
func splitStatus(view *meta.State, reports map[ring.NodeID]nodeReport) wire.SplitStatus {
	usage := map[ring.NodeID]*usageReport{}
	for id, r := range reports {
		usage[id] = r.Usage
	}
	rules := metagroup.SplitRules(view)
	s := wire.SplitStatus{Auto: metagroup.Setting(view, metagroup.SettingAutoSplit) == metagroup.On}
	for p, v := range meta.JudgeSplits(view, rules, mergeUsage(view, usage)) {
		switch {
		case v.Obstacle == meta.RequestsCross:
			s.Crossed = append(s.Crossed, p)
		case v.Obstacle == meta.NoMemory:
			s.NoMemory = append(s.NoMemory, p)
		case v.Due():
			s.Waiting++
		}
	}
	return s
}
