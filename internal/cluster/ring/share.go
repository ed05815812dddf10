package ring

import (
	"cmp"
	"math/bits"
	"slices"
)

// Shares are fixed-point numbers with 32 fractional bits. This is precise enough that rounding has no
// effect, and gives the same result on every machine.
const (
	shareBits = 32
	shareOne  = uint64(1) << shareBits
)

func shareCeil(s uint64) int { return int((s + shareOne - 1) >> shareBits) }

// mulDiv returns a×b/c, rounded down. The result must fit into 64 bits: b ≤ c, or a is small.
func mulDiv(a, b, c uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	q, _ := bits.Div64(hi, lo, c)
	return q
}

// quota is one claim in divide: it gets a part of the total in proportion to weight, but at least lo and at
// most hi.
type quota struct {
	weight, lo, hi uint64
	got            uint64
}

// divide distributes total over the claims in proportion to their weights, within their limits: got =
// clamp(λ × weight, lo, hi), with λ chosen so that the sum is total. The sum of all lo must be at most
// total, and the sum of all hi at least total.
//
// To find λ, each round fixes all claims that exceed a limit on the side with the larger sum; it can be
// proved that these stay at their limit. There is at most one round per claim.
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
			c.got = mulDiv(total, c.weight, weight)
			if c.got > c.hi {
				over += c.got - c.hi
			} else if c.got < c.lo {
				under += c.lo - c.got
			}
		}
		if over == 0 && under == 0 {
			return
		}
		rest := free[:0]
		for _, c := range free {
			switch {
			case over >= under && c.got > c.hi:
				c.got = c.hi
				total -= c.got
			case over < under && c.got < c.lo:
				c.got = c.lo
				total -= c.got
			default:
				rest = append(rest, c)
			}
		}
		free = rest
	}
}

// zone is a failure zone, with its share of each partition.
type zone struct {
	name  string
	nodes []int // indexes into placement.nodes
	// lo and hi are the minimum and maximum number of replicas of one partition in this zone. The replicas
	// are distributed round by round, one per zone, until all R are distributed; a zone without unused
	// nodes is skipped. lo is the number after the last full round. hi is the number in the zones that also
	// get a replica in the last, incomplete round.
	lo, hi int
}

// makeZones groups the nodes by zone and distributes r replicas over the zones.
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
	for left := r; left > 0; {
		var open []*zone // those with a node for one more replica
		for z := range zones {
			if zones[z].hi < len(zones[z].nodes) {
				open = append(open, &zones[z])
			}
		}
		fullRound := len(open) <= left
		for _, z := range open {
			z.hi++
			if fullRound {
				z.lo++
			}
		}
		left -= len(open)
	}
	for z := range zones {
		for _, n := range zones[z].nodes {
			nodes[n].zone = z
		}
	}
	return zones
}

// setShares computes each node's fair share of all replicas and of the preferred leaders.
//
// The share is proportional to the node's capacity as far as the rules allow: a node has at most one
// replica of a partition, and a zone has lo to hi replicas. So a node that is alone in its zone, or has
// half of the total capacity, may have a different share than its capacity suggests.
func (pl *placement) setShares() {
	perZone := make([]quota, len(pl.zones))
	all := uint64(pl.partitions) << shareBits
	for z, zone := range pl.zones {
		perZone[z] = quota{lo: uint64(zone.lo) * all, hi: uint64(zone.hi) * all}
		for _, n := range zone.nodes {
			perZone[z].weight += pl.nodes[n].weight
		}
	}
	divide(uint64(pl.replicas)*all, perZone)

	for z, zone := range pl.zones {
		perNode := make([]quota, len(zone.nodes))
		for i, n := range zone.nodes {
			perNode[i] = quota{weight: pl.nodes[n].weight, hi: all}
		}
		divide(perZone[z].got, perNode)
		for i, n := range zone.nodes {
			pl.nodes[n].held.share = perNode[i].got
		}
	}
	firsts := make([]quota, len(pl.nodes))
	for n, node := range pl.nodes {
		firsts[n] = quota{weight: node.weight, hi: node.held.share}
	}
	if pl.replicas > 0 {
		divide(all, firsts)
	}
	for n := range pl.nodes {
		pl.nodes[n].first.share = firsts[n].got
	}
}
