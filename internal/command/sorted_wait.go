package command

import "github.com/prakashpandey/vegadb/internal/storage/store"

// Commands that wait for a member of a sorted set. See Wait.

func waitingSortedCommands() []*Spec {
	const flags = FlagWrite | FlagBlocking
	pop := &Wait{Kind: store.KindSorted, Limit: timeoutAt(1), Ready: readyNumbered(store.KindSorted)}
	specs := []*Spec{
		{
			Name: "bzpopmin", Arity: -3, Flags: flags | FlagFast, KeyFlags: "RW access delete", FirstKey: 1, LastKey: -2, KeyStep: 1,
			Since: "5.0.0", Complexity: "O(log N), N being the size of the sorted set", Syntax: "key... timeout",
			Summary: "Removes the member with the lowest score from the first sorted set that has any. Waits until there is one.",
			Wait:    waitForSorted, Do: timed(waitForSorted, func(c *Call) { popSortedWaited(c, lowest) }),
		},
		{
			Name: "bzpopmax", Arity: -3, Flags: flags | FlagFast, KeyFlags: "RW access delete", FirstKey: 1, LastKey: -2, KeyStep: 1,
			Since: "5.0.0", Complexity: "O(log N), N being the size of the sorted set", Syntax: "key... timeout",
			Summary: "Removes the member with the highest score from the first sorted set that has any. Waits until there is one.",
			Wait:    waitForSorted, Do: timed(waitForSorted, func(c *Call) { popSortedWaited(c, highest) }),
		},
		{
			Name: "bzmpop", Arity: -5, Flags: flags, KeyFlags: "RW access delete", FindKeys: findNumberedKeys(2),
			Unbounded: always,
			Since:     "7.0.0", Complexity: "O(K + M log N), K being the number of keys, M the number of members returned and N the size of the sorted set",
			Syntax:  "timeout numkeys:integer key... where:(MIN | MAX) [COUNT count]",
			Summary: "ZMPOP that waits until one of the sorted sets has a member.",
			Wait:    pop, Do: timed(pop, func(c *Call) { c.as(c.Args[1:], doZMPop) }),
		},
	}
	for _, s := range specs {
		s.Group = "sorted-set"
	}
	return specs
}

// popSortedWaited executes BZPOPMIN and BZPOPMAX, but does not wait.
func popSortedWaited(c *Call, end sortedEnd) {
	key, z, ok := c.firstFilled(c.Args[1:len(c.Args)-1], store.KindSorted)
	switch {
	case !ok:
	case z == nil:
		c.W.NullArray()
	default:
		i := 0
		if end == highest {
			i = z.Len() - 1
		}
		if !c.mayReplyRange(z, i, i+1) {
			return
		}
		e := z.At(i)
		c.W.Array(3)
		c.ReplyKey(key)
		c.W.Bulk(e.Key)
		c.W.Double(e.Score)
		z.Cut(i, i+1)
		c.stepCount(end.popCommand(), key, 1)
	}
}
