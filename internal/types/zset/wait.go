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
			Reach:      command.ReachEnds.Always,
			Flags:      flags | command.FlagFast,
			KeyFlags:   "RW access delete",
			LastKey:    -2,
			Since:      "5.0.0",
			Complexity: "O(log N) where N is the size of the sorted set",
			Syntax:     "key... timeout",
			Summary: "Pops the member with the lowest score from the first non-empty sorted set. Blocks " +
				"until a member is available.",
			Wait:  collection.WaitBeforeTimeout(store.KindSorted),
			Do:    lowest.doBlockingPop,
			Event: "zpopmin", OtherEvent: "zpopmin",
			ReturnsData: true,
		},
		{
			Name: "bzpopmax", Like: "bzpopmin",
			Summary: "Pops the member with the highest score from the first non-empty sorted set. Blocks " +
				"until a member is available.",
			Do:    highest.doBlockingPop,
			Event: "zpopmax", OtherEvent: "zpopmax",
		},
		{
			Name: "bzmpop", Like: "zmpop",
			Flags:     flags,
			KeySpecs:  []command.KeySpec{command.KeysCounted(2, "RW access delete")},
			Unbounded: command.AlwaysUnbounded,
			Syntax:    "timeout numkeys:integer key... where:(MIN | MAX) [COUNT count]",
			Summary:   "Behaves like ZMPOP, but blocks until one of the sorted sets has a member.",
			Wait:      collection.WaitNumbered(store.KindSorted),
			Do:        collection.SkipTimeout(doZMPop),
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
