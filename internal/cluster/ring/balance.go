package ring

import "slices"

// This file implements the last phase of Place, which evens out the load after every partition has
// been given its replicas. A node's share is the fractional number of replicas (or preferred
// leaderships) that it would hold in a perfectly fair placement; see share.go.
//
// Nodes and partitions are identified by index, and pl.sets[p] lists the nodes that hold partition
// p, with the preferred leader first. A node's account compares its count with its share. With a
// share of 4.5, for example, the account is over at 6 or more and under at 3 or fewer. It can
// accept an item (belowCeiling) at 4 or fewer, and give one up (spare) at 5 or more.
//
// A direct move is not always allowed. Suppose that node A is over and only node C can accept a
// replica, but that moving any of A's replicas to C would put too many of that partition's replicas
// in C's failure zone. A can still move one replica to B, while B moves a replica of another
// partition to C. The balancer searches for such paths.

// balance moves replicas until every node's replica count is between the floor and the ceiling of
// its share.
//
// It works on one path at a time. A path is a sequence of steps of the form "move a replica from
// node a to node b" that starts at a node with too many replicas and ends at a node that can accept
// one more. Each intermediate node gains one replica and loses another, so its load does not
// change.
//
// Such a path is an augmenting path (Ford and Fulkerson) in a flow network whose inner vertices are
// the partitions and zones. The fractional shares form a flow that satisfies all the rules, so
// there is also a valid integral flow between their floors and ceilings. Until that flow is
// reached, an augmenting path always exists. The steps of a shortest path cannot conflict, because
// two steps in the same zone of a partition could be combined into one.
//
// Almost all paths consist of a single step. Each path reduces the total excess or deficit by one,
// so no more replicas move than necessary.
func (pl *placement) balance() {
	lists := make([][]int, len(pl.nodes)) // partitions held by each node
	for p, set := range pl.sets {
		for _, n := range set {
			lists[n] = append(lists[n], p)
		}
	}
	b := balancer{
		account: func(n int) *account { return &pl.nodes[n].held },
		lists:   lists,
		rank: func(p, from, to int) (rank, bool) {
			if !pl.mayReplace(p, from, to) || !pl.fits(p, to, true) {
				return rank{}, false
			}
			at := slices.Index(pl.sets[p], from)
			// The first kept[p] replicas of a set already exist, and position 0 is the preferred
			// leader.
			return rank{at < pl.kept[p], at == 0, hashPair(pl.nodes[to].hash, p)}, true
		},
		move: pl.replace,
	}
	b.run()
}

// rank orders the replicas that a step could move. The best choice is a replica that was placed
// during this call to Place, since moving it transfers no data. The next best is a replica that is
// not the preferred leader. The hash breaks ties.
type rank struct {
	movesData, leads bool
	hash             uint64
}

func (r rank) before(o rank) bool {
	if r.movesData != o.movesData {
		return o.movesData
	}
	if r.leads != o.leads {
		return o.leads
	}
	return r.hash < o.hash
}

// balanceLeaders is the equivalent of balance for preferred leaders. Each step moves a different
// replica to the front of a partition's list. It balances only the partitions that count, of which
// there are total, and changes only those that are movable.
func (pl *placement) balanceLeaders(total int, role func(p int) (counts, movable bool)) {
	if pl.replicas == 0 || total == 0 {
		return
	}
	accounts := make([]account, len(pl.nodes))
	for n := range accounts {
		accounts[n].share = mulDiv(pl.nodes[n].leaderShare, uint64(total), uint64(pl.partitions))
	}
	lists := make([][]int, len(pl.nodes)) // partitions for which each node is the preferred leader
	for p, set := range pl.sets {
		if len(set) == 0 {
			continue
		}
		counts, movable := role(p)
		if counts {
			accounts[set[0]].count++
		}
		if movable {
			lists[set[0]] = append(lists[set[0]], p)
		}
	}
	b := balancer{
		account: func(n int) *account { return &accounts[n] },
		lists:   lists,
		rank: func(p, _, to int) (rank, bool) {
			at := slices.Index(pl.sets[p], to)
			// Only a node that holds a replica can lead. Here movesData marks a new replica, which
			// is the worse choice because it has yet to receive its data.
			return rank{movesData: at >= pl.kept[p], hash: hashPair(pl.nodes[to].hash, p)}, at >= 0
		},
		move: func(p, from, to int) {
			at := slices.Index(pl.sets[p], to)
			pl.sets[p][0] = to
			pl.sets[p][at] = from
			accounts[from].count--
			accounts[to].count++
		},
	}
	b.run()
}

// balancer moves items (replicas or preferred leaderships) between nodes until every node's account
// is within its bounds.
type balancer struct {
	lists   [][]int // the partitions of the items on each node
	account func(n int) *account
	// rank rates the step that moves partition p's item between two nodes. It returns false if the
	// step is not allowed.
	rank func(p, from, to int) (rank, bool)
	move func(p, from, to int) // executes a step and updates the accounts
}

// run moves items along paths until no path is left. It terminates because each path reduces the
// total excess or deficit. If the shares are unattainable, it gets as close to them as possible.
// That happens if nodes lack room, and for preferred leaders, which are constrained by where the
// replicas are.
func (b *balancer) run() {
	// A node is stuck once a search has found no path that would bring it closer to its share.
	stuck := make([]bool, len(b.lists))
	for {
		// Relieve the most overloaded node first, and otherwise fill the most underloaded one. Try
		// a direct move between the two extremes before searching for a longer path.
		source, sink := b.extremes(stuck)
		switch {
		case source >= 0 && b.account(source).over():
			movedDirectly := sink >= 0 && b.account(sink).belowCeiling() && b.step(source, sink)
			stuck[source] = !movedDirectly && !b.path(source, (*account).belowCeiling, false)
		case sink >= 0 && b.account(sink).under():
			movedDirectly := source >= 0 && b.account(source).spare() && b.step(source, sink)
			stuck[sink] = !movedDirectly && !b.path(sink, (*account).spare, true)
		default:
			return
		}
	}
}

// extremes returns the node that is furthest above its share and the node that is furthest below
// it, ignoring stuck nodes. Both results are -1 if all nodes are stuck.
func (b *balancer) extremes(stuck []bool) (source, sink int) {
	source = -1
	sink = -1
	for n := range len(b.lists) {
		if stuck[n] {
			continue
		}
		if source < 0 || b.account(n).excess() > b.account(source).excess() {
			source = n
		}
		if sink < 0 || b.account(n).excess() < b.account(sink).excess() {
			sink = n
		}
	}
	return source, sink
}

// find returns the partition whose item is the best one to move between two nodes, or -1 if no move
// is allowed.
func (b *balancer) find(from, to int) int {
	best := -1
	bestRank := rank{}
	for _, p := range b.lists[from] {
		if r, allowed := b.rank(p, from, to); allowed && (best < 0 || r.before(bestRank)) {
			best = p
			bestRank = r
		}
	}
	return best
}

// step executes the best move between two nodes, and reports whether any move was allowed.
func (b *balancer) step(from, to int) bool {
	p := b.find(from, to)
	if p < 0 {
		return false
	}
	b.move(p, from, to)
	at := slices.Index(b.lists[from], p)
	b.lists[from] = slices.Delete(b.lists[from], at, at+1)
	b.lists[to] = append(b.lists[to], p)
	return true
}

// path uses a breadth-first search to find a shortest path from start to a node whose account
// satisfies isGoal, and moves items along it. If backwards is set, the items move from that node
// toward start instead. It reports whether it found a path.
func (b *balancer) path(start int, isGoal func(*account) bool, backwards bool) bool {
	const unseen, root = -2, -1
	previous := slices.Repeat([]int{unseen}, len(b.lists))
	previous[start] = root
	queue := []int{start}
	for len(queue) > 0 {
		at := queue[0]
		queue = queue[1:]
		for next := range len(b.lists) {
			if previous[next] != unseen || b.find(ordered(at, next, backwards)) < 0 {
				continue
			}
			previous[next] = at
			if isGoal(b.account(next)) {
				return b.movePath(next, previous, backwards)
			}
			queue = append(queue, next)
		}
	}
	return false
}

// ordered converts an edge of the search, which leads from near to far, into the direction in which
// the item moves.
func ordered(near, far int, backwards bool) (from, to int) {
	if backwards {
		return far, near
	}
	return near, far
}

// movePath executes the steps of the path recorded in previous, working from last back to the
// start. It reports whether every step succeeded.
func (b *balancer) movePath(last int, previous []int, backwards bool) bool {
	for at := last; previous[at] >= 0; at = previous[at] {
		if !b.step(ordered(previous[at], at, backwards)) {
			return false
		}
	}
	return true
}
