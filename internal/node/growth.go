package node

// growthWithoutLimit is what one write may add to the data beyond their present size, in bytes, if
// there is no memory limit.
const growthWithoutLimit = 1 << 30

// GrowthLimit returns command.Limits.Growth for a write that is submitted now, in bytes. The data
// may exceed the memory limit by a quarter. With eviction, the result may also replace other keys.
func (n *Node) GrowthLimit() int64 {
	limit, used := n.limit.memory.Limit(), n.limit.memory.Data()
	if limit < minMemoryLimit { // no limit, or one that refuses all growth anyway
		return used + growthWithoutLimit
	}
	minGrowth := slack(limit)
	if n.evictor.canEvict() {
		minGrowth = limit / 4 * 3
	}
	return max(ceiling(limit)-used, minGrowth)
}
