package ring

import (
	"cmp"
	"slices"
)

// Member is a node that may store replicas.
type Member struct {
	ID       NodeID
	Capacity uint32 // relative to the other nodes; 0 counts as 1
	Zone     string // failure zone; all nodes without a zone form one zone
}

// Place decides which nodes store each partition. Each partition gets min(replicas, number of members)
// different nodes; the first is the preferred leader. present is the current placement; it may be nil,
// shorter or outdated. Replicas stay where they are if the rules allow it. The package comment lists the
// rules.
//
// The result depends only on the arguments, and not on the order of members. A duplicate member counts
// once. If present is already the result of Place, it returns present unchanged.
func Place(members []Member, partitions, replicas int, present [][]NodeID) [][]NodeID {
	pl := newPlacement(members, partitions, replicas)
	pl.keep(present)
	pl.fill()
	pl.balance()
	pl.balanceFirsts()
	out := make([][]NodeID, partitions)
	for p, set := range pl.sets {
		out[p] = make([]NodeID, len(set))
		for i, n := range set {
			out[p][i] = pl.nodes[n].id
		}
	}
	return out
}

// node is a member during the computation.
type node struct {
	id       NodeID
	hash     uint64
	weight   uint64
	zoneName string
	zone     int // index into placement.zones
	held     account
	first    account
}

// account compares a node's number of replicas with its fair share.
type account struct {
	share uint64 // fixed point
	have  int
}

// The goal is that every account is between the floor and the ceiling of its share.
func (a *account) floor() int         { return int(a.share >> shareBits) }
func (a *account) ceil() int          { return shareCeil(a.share) }
func (a *account) over() bool         { return a.have > a.ceil() }
func (a *account) under() bool        { return a.have < a.floor() }
func (a *account) belowCeiling() bool { return a.have < a.ceil() }
func (a *account) spare() bool        { return a.have > a.floor() }
func (a *account) excess() int64      { return int64(a.have)<<shareBits - int64(a.share) }

// placement is the state of one call of Place. A node is identified by its index in nodes, which is sorted
// by id.
type placement struct {
	partitions, replicas int
	nodes                []node
	zones                []zone
	circle               circle
	sets                 [][]int // for each partition its nodes, in order
	kept                 []int   // for each partition, how many replicas at the start of its set already existed
}

func newPlacement(members []Member, partitions, replicas int) *placement {
	sorted := slices.Clone(members)
	slices.SortFunc(sorted, func(a, b Member) int {
		return cmp.Or(a.ID.Compare(b.ID), cmp.Compare(a.Capacity, b.Capacity), cmp.Compare(a.Zone, b.Zone))
	})
	sorted = slices.CompactFunc(sorted, func(a, b Member) bool { return a.ID == b.ID })
	pl := &placement{
		partitions: partitions,
		replicas:   min(max(replicas, 0), len(sorted)),
		nodes:      make([]node, len(sorted)),
		sets:       make([][]int, partitions),
		kept:       make([]int, partitions),
	}
	for i, m := range sorted {
		pl.nodes[i] = node{id: m.ID, hash: hashNode(m.ID), weight: uint64(max(m.Capacity, 1)), zoneName: m.Zone}
	}
	pl.zones = makeZones(pl.nodes, pl.replicas)
	pl.setShares()
	return pl
}

// add adds a replica of p on n, at the end of the order.
func (pl *placement) add(p, n int) {
	pl.sets[p] = append(pl.sets[p], n)
	pl.nodes[n].held.have++
}

// inZone returns the number of p's replicas in a zone.
func (pl *placement) inZone(p, zone int) int {
	count := 0
	for _, n := range pl.sets[p] {
		if pl.nodes[n].zone == zone {
			count++
		}
	}
	return count
}

// keep takes over the valid part of the current placement: only members, each once, and not too many
// replicas per zone. It removes excess replicas from the nodes that are furthest above their share.
func (pl *placement) keep(present [][]NodeID) {
	index := make(map[NodeID]int, len(pl.nodes))
	for n := range pl.nodes {
		index[pl.nodes[n].id] = n
	}
	for p := range min(len(present), pl.partitions) {
		for _, id := range present[p] {
			if n, ok := index[id]; ok && !slices.Contains(pl.sets[p], n) {
				pl.add(p, n)
			}
		}
	}
	for p := range pl.sets {
		for at := pl.surplus(p); at >= 0; at = pl.surplus(p) {
			pl.nodes[pl.sets[p][at]].held.have--
			pl.sets[p] = slices.Delete(pl.sets[p], at, at+1)
		}
		pl.kept[p] = len(pl.sets[p])
	}
}

// surplus returns the position of a replica of p that must be removed, or -1 if there is none. From a zone
// with too many replicas it chooses the one on the node furthest above its share. If several are equal, it
// chooses the last, because the first is the leader.
func (pl *placement) surplus(p int) int {
	counts := make([]int, len(pl.zones))
	for _, n := range pl.sets[p] {
		counts[pl.nodes[n].zone]++
	}
	// A zone with more than lo replicas uses some of the extra places. There are replicas − Σ lo extra
	// places.
	used := 0
	places := pl.replicas
	for z, zone := range pl.zones {
		used += max(0, counts[z]-zone.lo)
		places -= zone.lo
	}
	worst := -1
	for at, n := range pl.sets[p] {
		z := pl.nodes[n].zone
		tooMany := counts[z] > pl.zones[z].hi || (used > places && counts[z] > pl.zones[z].lo)
		if tooMany && (worst < 0 || pl.nodes[n].held.excess() >= pl.nodes[pl.sets[p][worst]].held.excess()) {
			worst = at
		}
	}
	return worst
}

// fill adds the missing replicas of every partition. Each goes to the first node clockwise from the
// partition's position that is allowed and below its bound (consistent hashing with bounded loads: Mirrokni,
// Thorup, Zadimoghaddam, 2016). If no allowed node is below its bound, the first allowed node gets the replica, and
// balance corrects that later.
func (pl *placement) fill() {
	for p := range pl.sets {
		for len(pl.sets[p]) < pl.replicas {
			pl.add(p, pl.successor(p))
		}
	}
}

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

// mayAdd reports whether n can get a replica of p: n has none yet, and its zone is not full. Zones that do
// not have their minimum yet come first.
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

// mayReplace reports whether p's replica on a may be replaced by a replica on b.
func (pl *placement) mayReplace(p, a, b int) bool {
	if slices.Contains(pl.sets[p], b) {
		return false
	}
	za := pl.nodes[a].zone
	zb := pl.nodes[b].zone
	return za == zb || (pl.inZone(p, za) > pl.zones[za].lo && pl.inZone(p, zb) < pl.zones[zb].hi)
}

// replace moves p's replica from a to b. b becomes the last in the order, because a new replica should not
// be the leader unless necessary.
func (pl *placement) replace(p, a, b int) {
	at := slices.Index(pl.sets[p], a)
	if at < pl.kept[p] {
		pl.kept[p]--
	}
	pl.sets[p] = append(slices.Delete(pl.sets[p], at, at+1), b)
	pl.nodes[a].held.have--
	pl.nodes[b].held.have++
}
