package ring

import (
	"cmp"
	"math/bits"
	"slices"
)

// This file computes the targets that Place works toward: how many replicas of a partition each
// failure zone may hold, and each node's share, which is the fractional number of replicas that it
// would hold in a perfectly fair placement.

// Shares are fixed-point numbers with 32 fractional bits. That is precise enough for rounding
// errors not to matter, and it produces the same result on every machine.
const (
	shareBits = 32
	shareOne  = uint64(1) << shareBits
)

func shareCeil(s uint64) int { return int((s + shareOne - 1) >> shareBits) }

// mulDiv returns a×b/c, rounded down. The result must fit in 64 bits, which is the case if b ≤ c or
// if a is small.
func mulDiv(a, b, c uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	q, _ := bits.Div64(hi, lo, c)
	return q
}

// quota is one claim on the total that divide distributes. It receives a part proportional to
// weight, but no less than lo and no more than hi. divide stores the result in part.
type quota struct {
	weight, lo, hi uint64
	part           uint64
}

// divide distributes total among the claims in proportion to their weights, subject to their
// limits. Each claim receives part = clamp(λ × weight, lo, hi), where λ is chosen so that the parts
// add up to total. The lo values must sum to at most total, and the hi values to at least total.
//
// Each round divides the remaining total among the claims that are still free, and compares the sum
// of the amounts above hi with the sum of the amounts below lo. If the first sum is larger,
// clamping would leave part of the total unassigned, so λ can only grow and the claims above hi can
// be fixed at that limit. In the opposite case λ can only shrink, and the claims below lo are
// fixed. There is therefore at most one round per claim.
//
// For example, take a total of 12, the weights 1, 1 and 4, and hi = 6 for all claims. The first
// round yields 2, 2 and 8, and fixes the last claim at 6. The second divides the remaining 6 into 3
// and 3.
func divide(total uint64, claims []quota) {
	free := make([]*quota, len(claims))
	for i := range claims {
		free[i] = &claims[i]
	}
	for len(free) > 0 {
		var weight, over, under uint64
		for _, c := range free {
			weight += c.weight
		}
		for _, c := range free {
			c.part = mulDiv(total, c.weight, weight)
			if c.part > c.hi {
				over += c.part - c.hi
			} else if c.part < c.lo {
				under += c.lo - c.part
			}
		}
		if over == 0 && under == 0 {
			return
		}
		rest := free[:0]
		for _, c := range free {
			switch {
			case over >= under && c.part > c.hi:
				c.part = c.hi
				total -= c.part
			case over < under && c.part < c.lo:
				c.part = c.lo
				total -= c.part
			default:
				rest = append(rest, c)
			}
		}
		free = rest
	}
}

// zone describes a failure zone and how many replicas of each partition it may hold.
type zone struct {
	name  string
	nodes []int // indexes into placement.nodes
	// lo and hi are the minimum and maximum number of replicas of one partition in this zone. The
	// replicas are dealt out in rounds, one per zone, skipping zones that have no unused nodes. lo
	// is the zone's count after the last complete round. hi is its count if it also receives a
	// replica in the final, incomplete round.
	lo, hi int
}

// makeZones groups the nodes by zone and computes each zone's limits for r replicas per partition.
func makeZones(nodes []node, r int) []zone {
	var zones []zone
	for i := range nodes {
		at := slices.IndexFunc(zones, func(z zone) bool { return z.name == nodes[i].zoneName })
		if at < 0 {
			at = len(zones)
			zones = append(zones, zone{name: nodes[i].zoneName})
		}
		zones[at].nodes = append(zones[at].nodes, i)
	}
	slices.SortFunc(zones, func(a, b zone) int { return cmp.Compare(a.name, b.name) })
	for remaining := r; remaining > 0; {
		var open []*zone // zones that still have an unused node
		for z := range zones {
			if zones[z].hi < len(zones[z].nodes) {
				open = append(open, &zones[z])
			}
		}
		// If there are too few replicas left for every open zone, any of these zones may receive
		// one but none is certain to, so only hi grows. For example, 3 replicas in 2 large zones
		// give lo = 1 and hi = 2.
		fullRound := len(open) <= remaining
		for _, z := range open {
			z.hi++
			if fullRound {
				z.lo++
			}
		}
		remaining -= len(open)
	}
	for z := range zones {
		for _, n := range zones[z].nodes {
			nodes[n].zone = z
		}
	}
	return zones
}

// setShares computes each node's fair share of the replicas and of the preferred leaderships.
//
// A share is proportional to the node's capacity, subject to two constraints: a node holds at most
// one replica of a partition, and a zone holds between lo and hi. As a result, the share may differ
// from what the capacity suggests, for example if a node is alone in its zone or has half of the
// total capacity.
func (pl *placement) setShares() {
	// Divide all replicas among the zones first, and then each zone's part among its nodes.
	perZone := make([]quota, len(pl.zones))
	onePerPartition := uint64(pl.partitions) << shareBits
	for z, zone := range pl.zones {
		perZone[z] = quota{lo: uint64(zone.lo) * onePerPartition, hi: uint64(zone.hi) * onePerPartition}
		for _, n := range zone.nodes {
			perZone[z].weight += pl.nodes[n].weight
		}
	}
	divide(uint64(pl.replicas)*onePerPartition, perZone)

	for z, zone := range pl.zones {
		perNode := make([]quota, len(zone.nodes))
		for i, n := range zone.nodes {
			perNode[i] = quota{weight: pl.nodes[n].weight, hi: onePerPartition}
		}
		divide(perZone[z].part, perNode)
		for i, n := range zone.nodes {
			pl.nodes[n].held.share = perNode[i].part
		}
	}
	// A node can lead only partitions that it stores, so its replica share caps its leader share.
	leaders := make([]quota, len(pl.nodes))
	for n, node := range pl.nodes {
		leaders[n] = quota{weight: node.weight, hi: node.held.share}
	}
	if pl.replicas > 0 {
		divide(onePerPartition, leaders)
	}
	for n := range pl.nodes {
		pl.nodes[n].leaderShare = leaders[n].part
	}
}
