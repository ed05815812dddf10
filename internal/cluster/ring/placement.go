package ring

import (
	"cmp"
	"slices"
)

// Member is a node that may store replicas.
type Member struct {
	ID       NodeID
	Capacity uint32 // relative to the other nodes; 0 is treated as 1
	// Zone is the node's failure zone. All nodes with an empty Zone are considered to be in the
	// same zone.
	Zone string
}

// Place decides which nodes store each partition, following the rules in the package comment. For
// each partition it returns min(replicas, number of members) distinct nodes, the first of which is
// the preferred leader.
//
// current is the current placement. It may be nil, cover fewer partitions, or be out of date.
// Replicas stay where they are whenever the rules allow, so passing the result of Place back in as
// current returns the same placement.
//
// busy lists the partitions that have a significant load. Their preferred leaders are spread over
// the nodes first, and the other partitions then even out the number of leaders per node.
//
// The result depends only on the arguments. The order of members does not matter, and duplicate
// members count once.
func Place(members []Member, partitions, replicas int, current [][]NodeID, busy ...int) [][]NodeID {
	return PlaceWithin(nil, members, partitions, replicas, current, busy...)
}

// PlaceWithin is like Place, but puts a new replica only on a node that has room for it, and records
// its decisions in room. The list of a partition is shorter, or even empty, if its replicas fit nowhere.
// A nil room is unlimited.
func PlaceWithin(room Room, members []Member, partitions, replicas int, current [][]NodeID, busy ...int) [][]NodeID {
	pl := newPlacement(members, partitions, replicas)
	pl.room = room
	pl.keep(current)
	if room == nil {
		pl.fill()
	} else {
		pl.fillWithinRoom()
	}
	pl.balance()
	isBusy := make([]bool, partitions)
	for _, p := range busy {
		isBusy[p] = true
	}
	if len(busy) > 0 {
		pl.balanceLeaders(len(busy), func(p int) (counts, movable bool) { return isBusy[p], isBusy[p] })
	}
	pl.balanceLeaders(partitions, func(p int) (counts, movable bool) { return true, !isBusy[p] })
	out := make([][]NodeID, partitions)
	for p, set := range pl.sets {
		out[p] = make([]NodeID, len(set))
		for i, n := range set {
			out[p][i] = pl.nodes[n].id
		}
	}
	return out
}

// Imbalance returns the amount of data on the fullest node as a percentage of what the fullest node
// would hold if the data could be divided arbitrarily. It assumes partitions of equal size, and
// measures each node's data relative to its capacity. The result is at least 100.
//
// For example, 4 nodes could each hold 3/4 of the data with 3 replicas. With a single partition,
// three of them hold everything, so the result is 133. If two of the nodes are alone in their
// zones, they must hold everything in any case, and the result is 100.
func Imbalance(members []Member, partitions, replicas int) (percent int) {
	var fullest, ideal uint64
	for _, n := range newPlacement(members, partitions, replicas).nodes {
		fullest = max(fullest, uint64(n.held.ceil())*shareOne/n.weight)
		ideal = max(ideal, n.held.share/n.weight)
	}
	return max(100, int(100*fullest/max(ideal, 1)))
}

// node is the working state of a member during a call to Place.
type node struct {
	id       NodeID
	hash     uint64
	weight   uint64
	zoneName string
	zone     int // index into placement.zones
	held     account
	// leaderShare is the node's share of the preferred leaderships, in fixed point.
	leaderShare uint64
	// cannotShed is set once makeRoom has found that none of the node's replicas fits elsewhere.
	cannotShed bool
}

// account compares the number of replicas or preferred leaderships that a node holds with its fair
// share. The share is fractional, so an account is balanced if count equals the share rounded up or
// down.
type account struct {
	share uint64 // fixed-point; see shareBits
	count int
}

// floor and ceil return the bounds within which a balanced account must stay, and over and under
// report a violation of those bounds. belowCeiling and spare report whether the account can accept
// or give up one item. excess is count minus share, in fixed point.
func (a *account) floor() int         { return int(a.share >> shareBits) }
func (a *account) ceil() int          { return shareCeil(a.share) }
func (a *account) over() bool         { return a.count > a.ceil() }
func (a *account) under() bool        { return a.count < a.floor() }
func (a *account) belowCeiling() bool { return a.count < a.ceil() }
func (a *account) spare() bool        { return a.count > a.floor() }
func (a *account) excess() int64      { return int64(a.count)<<shareBits - int64(a.share) }

// placement is the working state of one call to Place. It refers to nodes by their index in nodes,
// which is sorted by ID.
type placement struct {
	partitions, replicas int
	nodes                []node
	zones                []zone
	circle               circle
	sets                 [][]int // each partition's nodes, preferred leader first
	// kept counts, for each partition, how many replicas at the front of its set were carried over
	// from the current placement.
	kept []int
	// existing lists the members that each partition has in the current placement, in their order.
	existing [][]int
	room     Room // nil if it is unlimited
}

func newPlacement(members []Member, partitions, replicas int) *placement {
	sorted := slices.Clone(members)
	slices.SortFunc(sorted, func(a, b Member) int {
		// Capacity and zone break ties, so that the same duplicate survives in any input order.
		return cmp.Or(a.ID.Compare(b.ID), cmp.Compare(a.Capacity, b.Capacity), cmp.Compare(a.Zone, b.Zone))
	})
	sorted = slices.CompactFunc(sorted, func(a, b Member) bool { return a.ID == b.ID })
	pl := &placement{
		partitions: partitions,
		replicas:   min(max(replicas, 0), len(sorted)),
		nodes:      make([]node, len(sorted)),
		sets:       make([][]int, partitions),
		kept:       make([]int, partitions),
		existing:   make([][]int, partitions),
	}
	for i, m := range sorted {
		pl.nodes[i] = node{id: m.ID, hash: hashNode(m.ID), weight: uint64(max(m.Capacity, 1)), zoneName: m.Zone}
	}
	pl.zones = makeZones(pl.nodes, pl.replicas)
	pl.setShares()
	return pl
}

// add appends a replica on node n to partition p's set.
func (pl *placement) add(p, n int) {
	pl.sets[p] = append(pl.sets[p], n)
	pl.nodes[n].held.count++
	if pl.room != nil {
		pl.room.Add(p, pl.nodes[n].id)
	}
}

// inZone returns the number of replicas that partition p has in the given zone.
func (pl *placement) inZone(p, zone int) int {
	count := 0
	for _, n := range pl.sets[p] {
		if pl.nodes[n].zone == zone {
			count++
		}
	}
	return count
}

// keep carries over the valid part of the current placement. It skips nodes that are not members or
// are listed twice. If a partition or a zone is left with too many replicas, it removes them from
// the nodes that are furthest above their share.
func (pl *placement) keep(current [][]NodeID) {
	index := make(map[NodeID]int, len(pl.nodes))
	for n := range pl.nodes {
		index[pl.nodes[n].id] = n
	}
	for p := range min(len(current), pl.partitions) {
		for _, id := range current[p] {
			if n, ok := index[id]; ok && !slices.Contains(pl.sets[p], n) {
				pl.add(p, n)
			}
		}
	}
	for p := range pl.sets {
		pl.existing[p] = slices.Clone(pl.sets[p])
		for at := pl.surplus(p); at >= 0; at = pl.surplus(p) {
			pl.nodes[pl.sets[p][at]].held.count--
			pl.sets[p] = slices.Delete(pl.sets[p], at, at+1)
		}
		pl.kept[p] = len(pl.sets[p])
	}
}

// surplus returns the position in p's set of a replica that must be removed, or -1 if there is
// none. Among the replicas in overfull zones, it chooses the one whose node is furthest above its
// share. Ties go to the last replica, to avoid removing the preferred leader.
func (pl *placement) surplus(p int) int {
	counts := make([]int, len(pl.zones))
	for _, n := range pl.sets[p] {
		counts[pl.nodes[n].zone]++
	}
	// Every zone must hold at least lo replicas, which leaves replicas − Σ lo extra replicas to
	// distribute. Count how many of these extras the zones are using.
	used := 0
	extras := pl.replicas
	for z, zone := range pl.zones {
		used += max(0, counts[z]-zone.lo)
		extras -= zone.lo
	}
	worst := -1
	for i, n := range pl.sets[p] {
		z := pl.nodes[n].zone
		// A zone is overfull if it exceeds its maximum, or if it uses an extra while too many are
		// in use.
		tooMany := counts[z] > pl.zones[z].hi || (used > extras && counts[z] > pl.zones[z].lo)
		if tooMany && (worst < 0 || pl.nodes[n].held.excess() >= pl.nodes[pl.sets[p][worst]].held.excess()) {
			worst = i
		}
	}
	return worst
}

// fill adds every partition's missing replicas, using consistent hashing with bounded loads
// (Mirrokni, Thorup and Zadimoghaddam, 2016). Each replica goes to the first eligible node that is
// below its bound, searching clockwise from the partition's position. If all eligible nodes have
// reached their bounds, the first of them receives the replica, and balance corrects the overload
// later.
func (pl *placement) fill() {
	for p := range pl.sets {
		for len(pl.sets[p]) < pl.replicas {
			pl.add(p, pl.successor(p))
		}
	}
}

// successor returns the node on which fill should place partition p's next replica.
func (pl *placement) successor(p int) int {
	fallback := -1
	for n := range pl.walk(p) {
		if !pl.mayAdd(p, n) {
			continue
		}
		if pl.nodes[n].held.belowCeiling() {
			return n
		}
		if fallback < 0 {
			fallback = n
		}
	}
	return fallback
}

// mayAdd reports whether node n may receive a replica of p. The node must not hold one already, and
// its zone must not be full. A zone may exceed its minimum only after all zones have reached
// theirs.
func (pl *placement) mayAdd(p, n int) bool {
	if slices.Contains(pl.sets[p], n) {
		return false
	}
	z := pl.nodes[n].zone
	count := pl.inZone(p, z)
	if count < pl.zones[z].lo {
		return true
	}
	missing := 0
	for other := range pl.zones {
		missing += max(0, pl.zones[other].lo-pl.inZone(p, other))
	}
	return count < pl.zones[z].hi && missing == 0
}

// mayReplace reports whether p's replica may move from node a to node b.
func (pl *placement) mayReplace(p, a, b int) bool {
	if slices.Contains(pl.sets[p], b) {
		return false
	}
	za := pl.nodes[a].zone
	zb := pl.nodes[b].zone
	// A move between zones must leave both of them within their limits.
	return za == zb || (pl.inZone(p, za) > pl.zones[za].lo && pl.inZone(p, zb) < pl.zones[zb].hi)
}

// replace moves p's replica from node a to node b. It puts b at the end of the set, because a new
// replica should not become the preferred leader unless that is necessary.
func (pl *placement) replace(p, a, b int) {
	at := slices.Index(pl.sets[p], a)
	if at < pl.kept[p] {
		pl.kept[p]--
	}
	pl.sets[p] = slices.Delete(pl.sets[p], at, at+1)
	pl.nodes[a].held.count--
	pl.add(p, b)
	// An existing replica keeps its room, so that no other move has to wait for an optional one.
	if pl.room != nil && !slices.Contains(pl.existing[p], a) {
		pl.room.Remove(p, pl.nodes[a].id)
	}
}
