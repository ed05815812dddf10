package ring

import (
	"cmp"
	"slices"
)

// This file contains the part of PlaceWithin that adds missing replicas when some nodes may be too
// full to receive them.

// Room keeps track of what the nodes can still store. It starts out describing the current placement.
type Room interface {
	// Fits reports whether node can store a replica of partition p, which is always true if it already
	// has one. optional is set if the move would only improve the balance.
	Fits(p int, node NodeID, optional bool) bool
	// Add and Remove record that node gains or loses its replica of p. Both are idempotent.
	Add(p int, node NodeID)
	Remove(p int, node NodeID)
	// Exposed reports whether p has too few replicas now, as opposed to having one on a node that
	// still works but is no longer among the members.
	Exposed(p int) bool
}

// fits reports whether node n has room for a replica of p.
func (pl *placement) fits(p, n int, optional bool) bool {
	return pl.room == nil || pl.room.Fits(p, pl.nodes[n].id, optional)
}

// fillWithinRoom is like fill, but leaves a replica out if no node has room for it. Exposed partitions
// choose first, and only they may violate the zone limits, because a replica in the wrong zone is
// better than none.
func (pl *placement) fillWithinRoom() {
	var exposed, others []int
	for p, set := range pl.sets {
		switch {
		case len(set) == pl.replicas:
		case pl.room.Exposed(p):
			exposed = append(exposed, p)
		default:
			others = append(others, p)
		}
	}
	inAnyZone := func(p, n int) bool { return !slices.Contains(pl.sets[p], n) }

	pl.fillEach(exposed, pl.addWhereItFits, pl.mayAdd)
	pl.fillEach(exposed, pl.restore, inAnyZone)
	pl.fillEach(exposed, pl.addByMakingRoom, pl.mayAdd)
	pl.fillEach(exposed, pl.addWhereItFits, inAnyZone)
	pl.fillEach(exposed, pl.addByMakingRoom, inAnyZone)

	pl.fillEach(others, pl.addWhereItFits, pl.mayAdd)
	pl.fillEach(others, pl.restore, inAnyZone)
	pl.fillEach(others, pl.addByMakingRoom, pl.mayAdd)
}

// An eligibility reports whether partition p may have a replica on node n, regardless of room.
type eligibility func(p, n int) bool

// fillEach calls tryAdd for each missing replica of the given partitions, starting with the partitions
// that have the fewest replicas.
func (pl *placement) fillEach(partitions []int, tryAdd func(int, eligibility), eligible eligibility) {
	for size := range pl.replicas {
		for _, p := range partitions {
			if len(pl.sets[p]) == size {
				tryAdd(p, eligible)
			}
		}
	}
}

// addWhereItFits adds a replica of p on the first eligible node that has room and is below its bound.
// The bounds assume that every node takes its share. If none qualifies, the replica therefore goes to
// the node with room that is least above its share.
func (pl *placement) addWhereItFits(p int, eligible eligibility) {
	best := -1
	for n := range pl.walk(p) {
		if !eligible(p, n) || !pl.fits(p, n, false) {
			continue
		}
		if pl.nodes[n].held.belowCeiling() {
			best = n
			break
		}
		if best < 0 || pl.nodes[n].held.excess() < pl.nodes[best].held.excess() {
			best = n
		}
	}
	if best >= 0 {
		pl.add(p, best)
	}
}

// restore takes back a replica of p that keep has removed from an overfull zone. It returns to its old
// position, so that the preferred leader stays the same.
func (pl *placement) restore(p int, eligible eligibility) {
	at := slices.IndexFunc(pl.existing[p], func(n int) bool { return eligible(p, n) })
	if at < 0 {
		return
	}
	pl.add(p, pl.existing[p][at])
	pl.kept[p]++
	position := func(n int) int {
		if i := slices.Index(pl.existing[p], n); i >= 0 {
			return i
		}
		return len(pl.existing[p])
	}
	slices.SortStableFunc(pl.sets[p], func(a, b int) int { return cmp.Compare(position(a), position(b)) })
}

// addByMakingRoom adds a replica of p on an eligible node that has room for it once some of its other
// replicas have moved away. For example, a large node with plenty of room cannot take a second replica
// of p, but it can relieve a small node of another partition.
func (pl *placement) addByMakingRoom(p int, eligible eligibility) {
	for n := range pl.walk(p) {
		if eligible(p, n) && !pl.nodes[n].cannotShed && pl.makeRoom(p, n) {
			pl.add(p, n)
			return
		}
	}
}

// makeRoom moves replicas off node n until a replica of p fits there, and reports whether it does. If
// not, it leaves the placement unchanged.
func (pl *placement) makeRoom(p, n int) bool {
	type shed struct {
		partition, to int
		set           []int // the partition's set before the move
		kept          int
	}
	var done []shed
	id := pl.nodes[n].id
	for q := 0; q < pl.partitions && !pl.fits(p, n, false); q++ {
		if len(pl.sets[q]) < pl.replicas || !slices.Contains(pl.sets[q], n) {
			continue
		}
		for to := range pl.nodes {
			if pl.mayReplace(q, n, to) && pl.fits(q, to, false) {
				done = append(done, shed{q, to, slices.Clone(pl.sets[q]), pl.kept[q]})
				pl.replace(q, n, to)
				pl.room.Remove(q, id)
				break
			}
		}
	}
	if pl.fits(p, n, false) {
		return true
	}
	pl.nodes[n].cannotShed = len(done) == 0
	for _, s := range done {
		pl.replace(s.partition, s.to, n)
		pl.sets[s.partition] = s.set
		pl.kept[s.partition] = s.kept
	}
	return false
}
