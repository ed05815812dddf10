package list

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file defines the blocking list commands, such as BLPOP. Their Do functions never block, and
// reply with null if there is no element. The server does the waiting: it calls the Ready function
// of the command's command.Wait, and runs Do only once Ready reports that an element is available.

func blockingCommands() []*command.Spec {
	const flags = command.FlagWrite | command.FlagBlocking
	// A move waits only on its first key, the source. The timeout is the last argument, except in
	// BLMOVEM, where it is argument 5 and the options follow it.
	move := &command.Wait{Kind: store.KindList, Sources: 1, Limit: parse.TimeoutAt(-1), Ready: readyToMove}
	multiMove := &command.Wait{Kind: store.KindList, Sources: 1, Limit: parse.TimeoutAt(5), Ready: readyToMoveMany}
	return []*command.Spec{
		{
			Name: "blpop", Flags: flags, KeyFlags: "RW access delete", LastKey: -2,
			Since: "2.0.0", Complexity: "O(N) where N is the number of keys", Syntax: "key... timeout",
			Summary: "Pops an element from the head of the first non-empty list and returns it with the " +
				"list's key. Blocks until an element is available.",
			Do:       left.doBlockingPop,
			Costs:    command.Costs{Reach: command.ReachEnds.Always, ReturnsData: true},
			Events:   command.Events{Event: "lpop", OtherEvent: "lpop"},
			Blocking: command.Blocking{Wait: collection.WaitBeforeTimeout(store.KindList)},
		},
		{
			Name: "brpop", Like: "blpop",
			Summary: "Pops an element from the tail of the first non-empty list and returns it with the " +
				"list's key. Blocks until an element is available.",
			Do:     right.doBlockingPop,
			Costs:  command.Costs{PopsLast: true},
			Events: command.Events{Event: "rpop", OtherEvent: "rpop"},
		},
		{
			Name: "blmpop", Like: "lmpop", Flags: flags,
			Syntax:   "timeout numkeys:integer key... where:(LEFT | RIGHT) [COUNT count]",
			Summary:  "Behaves like LMPOP, but blocks until one of the lists has an element.",
			Do:       collection.SkipTimeout(doLMPop),
			Targets:  command.Targets{KeySpecs: []command.KeySpec{command.KeysCounted(2, "RW access delete")}},
			Costs:    command.Costs{Unbounded: command.AlwaysUnbounded},
			Blocking: command.Blocking{Wait: collection.WaitNumbered(store.KindList)},
		},
		{
			Name: "blmove", Like: "lmove", Flags: flags | command.FlagDenyOOM,
			Syntax:   moveSyntax + " timeout",
			Summary:  "Behaves like LMOVE, but blocks until the source list has an element.",
			Do:       doLMove,
			Blocking: command.Blocking{Wait: move},
		},
		{
			Name: "blmovem", Like: "lmovem", Flags: flags | command.FlagDenyOOM,
			Syntax: moveSyntax + " timeout" + moveOptionsSyntax,
			Summary: "Behaves like LMOVEM, but blocks until the source list has an element or, with " +
				"EXACTLY, the requested number of elements.",
			Do:       func(c *command.Call) { moveMany(c, c.Args[6:]) },
			Costs:    command.Costs{Unbounded: command.AlwaysUnbounded},
			Blocking: command.Blocking{Wait: multiMove},
		},
		{
			Name: "brpoplpush", Like: "rpoplpush", Flags: flags | command.FlagDenyOOM,
			Since: "2.2.0", Syntax: "source:key destination:key timeout",
			Summary:  "Behaves like RPOPLPUSH, but blocks until the source list has an element.",
			Do:       doRPopLPush,
			Blocking: command.Blocking{Wait: move},
		},
	}
}

// doBlockingPop executes BLPOP and BRPOP. It does not block, and replies with null if all of the
// lists are empty.
func (end listEnd) doBlockingPop(c *command.Call) {
	if key, list := collection.FirstNonEmpty(c, c.Args[1:len(c.Args)-1], store.KindList); list != nil {
		c.W.Array(2)
		c.ReplyKey(key)
		end.pop(c, list, 1)
		c.RecordRemoval(end.popCommand(), key, 1)
	}
}

// readyToMove is the Wait.Ready function of BLMOVE and BRPOPLPUSH, which wait only for their source
// list. waited is true if the request has already been waiting. In the result, N is the number of
// elements available, and Args holds the request to run, or nil if it must keep waiting.
func readyToMove(c *command.Call, waited bool) command.Found {
	return collection.FirstReady(c, c.Args[1:2], store.KindList, waited)
}

// readyToMoveMany is the Wait.Ready function of BLMOVEM. With EXACTLY, the request keeps waiting
// until the source has enough elements.
func readyToMoveMany(c *command.Call, waited bool) command.Found {
	found := readyToMove(c, waited)
	if opts, err := parseMoveOptions(c.Args[6:]); err == nil && opts.exactly && int64(found.N) < opts.count {
		// A nil Args tells the server to keep the request waiting.
		found.Args = nil
	}
	return found
}
