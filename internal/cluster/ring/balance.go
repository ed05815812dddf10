package ring

import "slices"

// balance moves replicas until every node has a number of replicas between the floor and the ceiling of its
// share. It moves along one path at a time.
//
// A path leads from a node with too many replicas, by steps "move a replica from a to b", to a node that
// can take one more. The load of the nodes in between does not change. This is an augmenting path of a flow
// (Ford and Fulkerson), with partitions and zones as inner nodes. The shares are a flow that satisfies all
// rules. Therefore a valid integral flow exists between their floors and ceilings, and as long as it is not
// reached, there is an augmenting path. Shortest paths have no conflicting steps: two steps in the same
// zone of a partition could be combined into one.
//
// Almost all paths have one step. Each path reduces the excess or the deficit by one, so no more replicas
// move than necessary.
func (pl *placement) balance() {
	lists := make([][]int, len(pl.nodes)) // for each node, its partitions
	for p, set := range pl.sets {
		for _, n := range set {
			lists[n] = append(lists[n], p)
		}
	}
	b := balancer{
		acct:  func(n int) *account { return &pl.nodes[n].held },
		lists: lists,
		rank: func(p, from, to int) (rank, bool) {
			if !pl.mayReplace(p, from, to) {
				return rank{}, false
			}
			at := slices.Index(pl.sets[p], from)
			return rank{at < pl.kept[p], at == 0, hashPair(pl.nodes[to].hash, p)}, true
		},
		move: pl.replace,
	}
	b.run()
}

// rank orders the replicas that a step could move. A replica that was placed only now moves at no cost. A
// replica that is not the first of its partition does not affect the leader. Otherwise the hash decides.
type rank struct {
	costs, leads bool
	hash         uint64
}

func (r rank) before(o rank) bool {
	if r.costs != o.costs {
		return o.costs
	}
	if r.leads != o.leads {
		return o.leads
	}
	return r.hash < o.hash
}

// balanceFirsts does the same for preferred leaders: a step makes another replica of a partition its first.
func (pl *placement) balanceFirsts() {
	if pl.replicas == 0 {
		return
	}
	lists := make([][]int, len(pl.nodes)) // for each node, the partitions of which it is the first
	for p, set := range pl.sets {
		lists[set[0]] = append(lists[set[0]], p)
		pl.nodes[set[0]].first.have++
	}
	b := balancer{
		acct:  func(n int) *account { return &pl.nodes[n].first },
		lists: lists,
		rank: func(p, _, to int) (rank, bool) {
			at := slices.Index(pl.sets[p], to)
			return rank{costs: at >= pl.kept[p], hash: hashPair(pl.nodes[to].hash, p)}, at >= 0
		},
		move: func(p, from, to int) {
			at := slices.Index(pl.sets[p], to)
			pl.sets[p][0] = to
			pl.sets[p][at] = from
			pl.nodes[from].first.have--
			pl.nodes[to].first.have++
		},
	}
	b.run()
}

// balancer moves items between nodes until every account is within its bounds.
type balancer struct {
	lists [][]int // for each node, the partitions of its items
	acct  func(n int) *account
	// rank returns the rank of the step that moves the item of partition p, and false if it is not allowed.
	rank func(p, from, to int) (rank, bool)
	move func(p, from, to int) // executes the step, and updates the accounts
}

// run moves items along paths as long as there are paths. It ends because each path reduces the total
// excess or deficit. If the shares cannot be reached, it gets as close as possible; this happens only for
// preferred leaders, which depend on the places of the replicas.
func (b *balancer) run() {
	stuck := make([]bool, len(b.lists))
	for {
		source, sink := b.extremes(stuck)
		switch {
		case source >= 0 && b.acct(source).over():
			movedDirectly := sink >= 0 && b.acct(sink).belowCeiling() && b.step(source, sink)
			stuck[source] = !movedDirectly && !b.path(source, (*account).belowCeiling, false)
		case sink >= 0 && b.acct(sink).under():
			movedDirectly := source >= 0 && b.acct(source).spare() && b.step(source, sink)
			stuck[sink] = !movedDirectly && !b.path(sink, (*account).spare, true)
		default:
			return
		}
	}
}

// extremes returns the node furthest above its share and the node furthest below, without those that are
// stuck.
func (b *balancer) extremes(stuck []bool) (source, sink int) {
	source = -1
	sink = -1
	for n := range len(b.lists) {
		if stuck[n] {
			continue
		}
		if source < 0 || b.acct(n).excess() > b.acct(source).excess() {
			source = n
		}
		if sink < 0 || b.acct(n).excess() < b.acct(sink).excess() {
			sink = n
		}
	}
	return source, sink
}

// find returns the partition of the best step between two nodes; -1: none is allowed.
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

// step executes the best step between two nodes, and reports whether there was one.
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

// path moves along a shortest path from start to a node that end accepts; with backwards, along a path from
// such a node to start. It reports whether there was a path.
func (b *balancer) path(start int, end func(*account) bool, backwards bool) bool {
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
			if end(b.acct(next)) {
				return b.take(next, previous, backwards)
			}
			queue = append(queue, next)
		}
	}
	return false
}

// ordered returns the two nodes of a step of a search in the direction in which the item moves.
func ordered(near, far int, backwards bool) (from, to int) {
	if backwards {
		return far, near
	}
	return near, far
}

// take moves along the path that previous describes, from last back to the start. It reports whether every
// step was possible.
func (b *balancer) take(last int, previous []int, backwards bool) bool {
	for at := last; previous[at] >= 0; at = previous[at] {
		if !b.step(ordered(previous[at], at, backwards)) {
			return false
		}
	}
	return true
}
