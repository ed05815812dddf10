package meta

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file decides whether a node has room for another replica, which means enough memory and disk
// space to store it and still accept writes. For the rationale, see "Room for a replica" in
// docs/design/sharding.md.

// NodeRoom holds one node's measurements of what it can store, and of what it stores now.
type NodeRoom struct {
	// MemoryBytes is the size of the data at which the node evicts keys or rejects writes.
	MemoryBytes int64 `json:"memory"`
	// DiskBytes is the disk space that is free or that replicas could reclaim, or 0 if that is unknown.
	// The node needs DiskCopies times the size of its data.
	DiskBytes  int64 `json:"disk,omitempty"`
	DiskCopies int64 `json:"disk_copies,omitempty"`
	// Evicts is true if the node evicts keys to make room for a replica.
	Evicts bool `json:"evicts,omitempty"`
	// Compresses is true if the node compresses its values in memory.
	Compresses bool `json:"compresses,omitempty"`
	// Replicas holds the size of each replica on the node, keyed by partition.
	Replicas map[int]ReplicaSize `json:"replicas,omitempty"`
}

// ReplicaSize is the memory that a replica uses, including its part of the search indexes.
type ReplicaSize struct {
	Bytes int64 `json:"bytes"`
	// KeptBytes is the part of Bytes that the eviction policy may not evict.
	KeptBytes int64 `json:"kept"`
}

// Rooms holds the measurements of the nodes that have reported. The room of any other node is unknown.
type Rooms map[ring.NodeID]*NodeRoom

// A resource is something that a replica needs on its node.
type resource int

const (
	memory resource = iota
	disk
	numResources
)

// These levels are percentages of a node's limit for a resource.
const (
	// repairLevel is how far a necessary move may fill a node. The rest is headroom for writes.
	repairLevel = 90
	// balanceLevel is the same for a move that only improves the balance.
	balanceLevel = 80
	// cancelLevel is the level at which a move that is under way is canceled. It is well above the
	// level at which the move would start again, and always at least cancelMargin above it.
	cancelLevel  = 97
	cancelMargin = 2
)

// maxUsualLevel bounds ledger.usual. A full node's data slightly exceeds its memory limit. Snapshots
// are often much smaller than the data, so a disk may work well although it appears to be overfull.
var maxUsualLevel = [numResources]int64{memory: 104, disk: 150}

// maxLimit keeps the arithmetic on percentages from overflowing.
const maxLimit = 1 << 55

// limit returns the amount of a resource that the node can use for replicas.
func (r *NodeRoom) limit(of resource) int64 {
	limit := r.MemoryBytes
	if of == disk {
		limit = r.DiskBytes
	}
	if limit <= 0 {
		return maxLimit
	}
	return min(limit, maxLimit)
}

// need returns the amount of a resource that the node needs for replicas of the given total size.
func (r *NodeRoom) need(of resource, total ReplicaSize) int64 {
	switch {
	case of == memory && r.Evicts:
		return total.KeptBytes
	case of == memory:
		return total.Bytes
	case r.Evicts:
		return r.DiskCopies * min(total.Bytes, r.limit(memory))
	}
	return r.DiskCopies * total.Bytes
}

func (s ReplicaSize) plus(other ReplicaSize) ReplicaSize {
	return ReplicaSize{s.Bytes + other.Bytes, s.KeptBytes + other.KeptBytes}
}

func (s ReplicaSize) atLeast(other ReplicaSize) ReplicaSize {
	return ReplicaSize{max(s.Bytes, other.Bytes), max(s.KeptBytes, other.KeptBytes)}
}

// A ledger adds up the sizes of the replicas that are assigned to each node. It implements ring.Room.
//
// The assignments come from the replicated state, and only the sizes and limits are measured. A move
// therefore counts in full from the moment it is planned, even if an earlier leader planned it.
type ledger struct {
	sizes map[int]ReplicaSize // by partition; absent if no voter has reported
	// compressed is like sizes, but considers only the voters that compress.
	compressed map[int]ReplicaSize
	nodes      map[ring.NodeID]*nodeLoad
	// usual is the level that every partition already has to live with on one of its nodes. Filling
	// another node that far makes nothing worse, so it is allowed even above repairLevel. Otherwise, a
	// cluster that is 95% full could not replace a node with an identical one.
	usual   [numResources]int64
	exposed func(partition int) bool
	// refused is set once a replica has been found not to fit somewhere.
	refused bool
}

// nodeLoad holds the replicas that a ledger has assigned to a node.
type nodeLoad struct {
	*NodeRoom
	holds map[int]bool // by partition
	total ReplicaSize
}

// newLedger returns a ledger in which partition i is assigned to the nodes in assigned[i].
func (p *planner) newLedger(assigned [][]ring.NodeID) *ledger {
	l := &ledger{sizes: map[int]ReplicaSize{}, compressed: map[int]ReplicaSize{}, exposed: p.exposed}
	if p.v.Rooms == nil {
		return l
	}
	voters := make([][]ring.NodeID, len(p.s.Placements))
	for i := range p.s.Placements {
		voters[i] = p.s.Placements[i].Voters()
		for _, id := range voters[i] {
			if room := p.v.Rooms[id]; room != nil {
				l.measure(i, room)
			}
		}
	}
	// Moves that are under way must not raise the usual level, or they would justify themselves.
	l.assign(p.v.Rooms, voters)
	for of := range numResources {
		l.usual[of] = l.usualLevel(of, voters)
	}
	l.assign(p.v.Rooms, assigned)
	return l
}

// measure raises a partition's size to the size of its replica in room.
func (l *ledger) measure(partition int, room *NodeRoom) {
	if size, ok := room.Replicas[partition]; ok {
		l.sizes[partition] = l.sizes[partition].atLeast(size)
		if room.Compresses {
			l.compressed[partition] = l.compressed[partition].atLeast(size)
		}
	}
}

// sizeOn returns the size that a replica of the partition would have on a node. The replica of a voter
// that does not compress may be many times larger.
func (l *ledger) sizeOn(partition int, id ring.NodeID) ReplicaSize {
	if size, ok := l.compressed[partition]; ok && l.nodes[id] != nil && l.nodes[id].Compresses {
		return size
	}
	return l.sizes[partition]
}

// assign replaces all assignments.
func (l *ledger) assign(rooms Rooms, assigned [][]ring.NodeID) {
	l.nodes = make(map[ring.NodeID]*nodeLoad, len(rooms))
	for id, room := range rooms {
		if room != nil {
			l.nodes[id] = &nodeLoad{NodeRoom: room, holds: map[int]bool{}}
		}
	}
	for partition, nodes := range assigned {
		for _, id := range nodes {
			l.Add(partition, id)
		}
	}
}

// usualLevel returns the highest level that each partition's fullest voter has reached.
func (l *ledger) usualLevel(of resource, voters [][]ring.NodeID) int64 {
	usual := maxUsualLevel[of]
	for partition := range l.sizes {
		var fullest int64
		for _, id := range voters[partition] {
			if n := l.nodes[id]; n != nil {
				fullest = max(fullest, divideUp(100*n.need(of, n.total), n.limit(of)))
			}
		}
		usual = min(usual, fullest)
	}
	return usual
}

func divideUp(a, b int64) int64 { return (a + b - 1) / b }

// missing returns how much a node's limit for a resource would have to grow, so that replicas of the
// given total size fill it no further than level, or than the usual level if that is higher.
func (l *ledger) missing(n *nodeLoad, of resource, total ReplicaSize, level int64) int64 {
	return max(0, divideUp(100*n.need(of, total), max(level, l.usual[of]))-n.limit(of))
}

// Fits implements ring.Room. A node whose room is unknown is assumed to have enough.
func (l *ledger) Fits(partition int, id ring.NodeID, optional bool) bool {
	n := l.nodes[id]
	if n == nil || n.holds[partition] {
		return true
	}
	level := int64(repairLevel)
	if optional {
		level = balanceLevel
	}
	size := l.sizeOn(partition, id)
	for of := range numResources {
		if n.need(of, size) > 0 && l.missing(n, of, n.total.plus(size), level) > 0 {
			l.refused = true
			return false
		}
	}
	return true
}

// overflows reports whether a node would be too full to accept writes once it has received its
// replica of the partition, which is among its assignments.
func (l *ledger) overflows(partition int, id ring.NodeID) bool {
	n := l.nodes[id]
	if n == nil {
		return false
	}
	for of := range numResources {
		level := max(cancelLevel, l.usual[of]+cancelMargin)
		if n.need(of, l.sizeOn(partition, id)) > 0 && l.missing(n, of, n.total, level) > 0 {
			return true
		}
	}
	return false
}

// Add implements ring.Room.
func (l *ledger) Add(partition int, id ring.NodeID) {
	if n := l.nodes[id]; n != nil && !n.holds[partition] {
		n.holds[partition] = true
		n.total = n.total.plus(l.sizeOn(partition, id))
	}
}

// Remove implements ring.Room.
func (l *ledger) Remove(partition int, id ring.NodeID) {
	if n := l.nodes[id]; n != nil && n.holds[partition] {
		delete(n.holds, partition)
		size := l.sizeOn(partition, id)
		n.total = n.total.plus(ReplicaSize{-size.Bytes, -size.KeptBytes})
	}
}

// reassign moves a partition from one set of nodes to another.
func (l *ledger) reassign(partition int, from, to []ring.NodeID) {
	for _, id := range from {
		l.Remove(partition, id)
	}
	for _, id := range to {
		l.Add(partition, id)
	}
}

// Exposed implements ring.Room.
func (l *ledger) Exposed(partition int) bool { return l.exposed(partition) }

// exposed reports whether a partition's target has too few replicas on nodes that are not dead.
func (p *planner) exposed(partition int) bool {
	working := 0
	for _, r := range p.s.Placements[partition].Target {
		if !p.dead(r.Node) {
			working++
		}
	}
	return working < min(p.s.Replicas, len(p.members()))
}

// place returns the nodes on which each partition belongs, given the nodes that it is assigned to now.
// The list of a partition is too short if one of its replicas fits nowhere. The ledger describes the
// result, and is nil if there are no measurements.
func (p *planner) place(current [][]ring.NodeID) (desired [][]ring.NodeID, l *ledger) {
	members := p.members()
	busy := p.s.busyPartitions()
	if p.v.Rooms == nil {
		return ring.Place(members, len(current), p.s.Replicas, current, busy...), nil
	}
	l = p.newLedger(current)
	return ring.PlaceWithin(l, members, len(current), p.s.Replicas, current, busy...), l
}

// occupied returns a ledger of what the nodes store or are about to store. Unlike the ledger of the
// targets, it includes a replica that is moving away until its node has deleted it.
func (p *planner) occupied() *ledger {
	assigned := p.s.targetNodes()
	for i := range assigned {
		assigned[i] = append(assigned[i], nodesOf(p.s.Placements[i].Actual)...)
	}
	l := p.newLedger(assigned)
	for id, n := range l.nodes {
		for partition := range n.Replicas {
			l.Add(partition, id)
		}
	}
	return l
}

// mayReceive reports whether a move of the partition to the node can start now. That requires
// measurements of both.
func (p *planner) mayReceive(partition int, id ring.NodeID) bool {
	if p.occupancy == nil {
		return true
	}
	_, isMeasured := p.occupancy.sizes[partition]
	return isMeasured && p.occupancy.nodes[id] != nil && p.occupancy.Fits(partition, id, false)
}
