package list

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// Commands that wait for an element of a list. See Wait.

func waitingListCommands() []*command.Spec {
	const flags = command.FlagWrite | command.FlagBlocking
	move := &command.Wait{Kind: store.KindList, Sources: 1, Limit: parse.TimeoutAt(-1), Ready: readyToMove}
	pop := &command.Wait{
		Kind:  store.KindList,
		Limit: parse.TimeoutAt(1),
		Ready: collection.ReadyNumbered(store.KindList),
	}
	specs := []*command.Spec{
		{
			Name: "blpop", Arity: -3, Flags: flags, KeyFlags: "RW access delete", FirstKey: 1, LastKey: -2, KeyStep: 1,
			Since: "2.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key... timeout",
			Summary: "Removes the first element of the first list that has any, " +
				"and returns the list's key and it. Waits until there is one.",
			Wait:        waitForLists,
			Do:          collection.CheckTimeout(waitForLists, func(c *command.Call) { popBlocking(c, left) }),
			Events:      [2]string{"lpop", "lpop"},
			ReturnsData: true,
		},
		{
			Name: "brpop", Arity: -3, Flags: flags, KeyFlags: "RW access delete", FirstKey: 1, LastKey: -2, KeyStep: 1,
			Since: "2.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key... timeout",
			Summary: "Removes the last element of the first list that has any, " +
				"and returns the list's key and it. Waits until there is one.",
			Wait:        waitForLists,
			Do:          collection.CheckTimeout(waitForLists, func(c *command.Call) { popBlocking(c, right) }),
			Events:      [2]string{"rpop", "rpop"},
			ReturnsData: true,
		},
		{
			Name: "blmpop", Arity: -5, Flags: flags, FindKeys: parse.FindNumberedKeys(2),
			KeySpecs:   []command.KeySpec{command.KeysCounted(2, "RW access delete")},
			Unbounded:  command.AlwaysUnbounded,
			Since:      "7.0.0",
			Complexity: "O(N + M), N being the number of keys and M the number of elements returned",
			Syntax:     "timeout numkeys:integer key... where:(LEFT | RIGHT) [COUNT count]",
			Summary:    "LMPOP that waits until one of the lists has an element.",
			Wait:       pop, Do: collection.CheckTimeout(pop, func(c *command.Call) {
				collection.WithArgs(c, c.Args[1:], doLMPop)
			}),
			EventOf:     multiPopEvent,
			ReturnsData: true,
		},
		{
			Name: "blmove", Arity: 6, Flags: flags | command.FlagDenyOOM, FirstKey: 1, LastKey: 2, KeyStep: 1,
			KeySpecs: []command.KeySpec{
				command.KeyAt(1, "RW access delete"),
				command.KeyAt(2, "RW insert"),
			},
			Since: "6.2.0", Complexity: "O(1)",
			Syntax:  "source:key destination:key wherefrom:(LEFT | RIGHT) whereto:(LEFT | RIGHT) timeout",
			Summary: "LMOVE that waits until the source has an element.",
			Wait:    move, Do: collection.CheckTimeout(move, doLMove),
			EventOf:     moveEvent,
			ReturnsData: true,
		},
		{
			Name: "brpoplpush", Arity: 4, Flags: flags | command.FlagDenyOOM, FirstKey: 1, LastKey: 2, KeyStep: 1,
			KeySpecs: []command.KeySpec{
				command.KeyAt(1, "RW access delete"),
				command.KeyAt(2, "RW insert"),
			},
			Since: "2.2.0", Complexity: "O(1)", Syntax: "source:key destination:key timeout",
			Summary: "RPOPLPUSH that waits until the source has an element.",
			Wait:    move, Do: collection.CheckTimeout(move, func(c *command.Call) {
				if !moveElement(c, c.Args[1], c.Args[2], right, left) {
					c.W.Null()
				}
			}),
			Events:      [2]string{"rpop", "lpush"},
			ReturnsData: true,
		},
	}
	return command.InGroup("list", specs)
}

// popBlocking executes BLPOP and BRPOP, but does not wait.
func popBlocking(c *command.Call, end listEnd) {
	key, list, ok := collection.FirstNonEmpty(c, c.Args[1:len(c.Args)-1], store.KindList)
	switch {
	case !ok:
	case list == nil:
		c.W.NullArray()
	default:
		c.W.Array(2)
		c.ReplyKey(key)
		end.pop(c, list, 1)
		c.RecordRemoval(end.command("pop"), key, 1)
	}
}

func readyToMove(c *command.Call, again bool) command.Found {
	key, n := collection.FirstReady(c, c.Args[1:2], store.KindList, again)
	if key == nil {
		return command.Found{}
	}
	return command.Found{Args: c.Args, Key: key, N: n}
}

// waitForLists is for commands whose last argument is the time-out: BLPOP key... timeout.
var waitForLists = &command.Wait{
	Kind:  store.KindList,
	Limit: parse.TimeoutAt(-1),
	Ready: collection.ReadyBeforeTimeout(store.KindList),
}
