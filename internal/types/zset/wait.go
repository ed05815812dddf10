package zset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// This file defines the blocking sorted set commands. Their Do functions only attempt a pop and
// never block. The Wait field of each spec tells the server which keys to wait on before it tries
// again; see command.Wait.

func blockingCommands() []*command.Spec {
	const flags = command.FlagWrite | command.FlagBlocking
	return []*command.Spec{
		{
			Name:       "bzpopmin",
			Flags:      flags | command.FlagFast,
			KeyFlags:   "RW access delete",
			LastKey:    -2,
			Since:      "5.0.0",
			Complexity: "O(log N) where N is the size of the sorted set",
			Syntax:     "key... timeout",
			Summary: "Pops the member with the lowest score from the first non-empty sorted set. Blocks " +
				"until a member is available.",
			Do:       lowest.doBlockingPop,
			Costs:    command.Costs{Reach: command.ReachEnds.Always, ReturnsData: true},
			Events:   command.Events{Event: "zpopmin", OtherEvent: "zpopmin"},
			Blocking: command.Blocking{Wait: collection.WaitBeforeTimeout(store.KindSorted)},
		},
		{
			Name: "bzpopmax", Like: "bzpopmin",
			Summary: "Pops the member with the highest score from the first non-empty sorted set. Blocks " +
				"until a member is available.",
			Do:     highest.doBlockingPop,
			Costs:  command.Costs{PopsLast: true},
			Events: command.Events{Event: "zpopmax", OtherEvent: "zpopmax"},
		},
		{
			Name: "bzmpop", Like: "zmpop",
			Flags:    flags,
			Syntax:   "timeout numkeys:integer key... where:(MIN | MAX) [COUNT count]",
			Summary:  "Behaves like ZMPOP, but blocks until one of the sorted sets has a member.",
			Do:       collection.SkipTimeout(doZMPop),
			Targets:  command.Targets{KeySpecs: []command.KeySpec{command.KeysCounted(2, "RW access delete")}},
			Costs:    command.Costs{Unbounded: command.AlwaysUnbounded},
			Blocking: command.Blocking{Wait: collection.WaitNumbered(store.KindSorted)},
		},
	}
}

// doBlockingPop executes BZPOPMIN and BZPOPMAX. The receiver selects the lowest or the highest
// score, and the reply holds the key, the member and its score. It does not block. If all of the
// sorted sets are empty, FirstNonEmpty replies with null.
func (end sortedEnd) doBlockingPop(c *command.Call) {
	key, z := collection.FirstNonEmpty(c, c.Args[1:len(c.Args)-1], store.KindSorted)
	if z == nil {
		return
	}
	i := 0
	if end == highest {
		i = z.Len() - 1
	}
	// Check the reply size limit before removing the member, so that it cannot be lost in a reply
	// that is too large to send.
	if !collection.MayReplyRange(c, z, i, i+1) {
		return
	}
	e := z.At(i)
	c.W.Array(3)
	c.ReplyKey(key)
	c.W.Bulk(e.Key)
	c.W.Double(e.Score)
	z.Cut(i, i+1)
	// The change log is the node's record of recent changes, from which the change feed reads.
	// Record the pop there as a non-blocking ZPOPMIN or ZPOPMAX of the one key that changed.
	c.RecordRemoval(end.popCommand(), key, 1)
}
