package command

import (
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Commands that wait for an element of a list. See Wait.

func waitingListCommands() []*Spec {
	const flags = FlagWrite | FlagBlocking
	move := &Wait{Kind: store.KindList, Sources: 1, Limit: timeoutAt(-1), Ready: readyToMove}
	pop := &Wait{Kind: store.KindList, Limit: timeoutAt(1), Ready: readyNumbered(store.KindList)}
	specs := []*Spec{
		{
			Name: "blpop", Arity: -3, Flags: flags, KeyFlags: "RW access delete", FirstKey: 1, LastKey: -2, KeyStep: 1,
			Since: "2.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key... timeout",
			Summary: "Removes the first element of the first list that has any, and returns the list's key and it. Waits until there is one.",
			Wait:    waitForLists, Do: timed(waitForLists, func(c *Call) { popWaited(c, left) }),
		},
		{
			Name: "brpop", Arity: -3, Flags: flags, KeyFlags: "RW access delete", FirstKey: 1, LastKey: -2, KeyStep: 1,
			Since: "2.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key... timeout",
			Summary: "Removes the last element of the first list that has any, and returns the list's key and it. Waits until there is one.",
			Wait:    waitForLists, Do: timed(waitForLists, func(c *Call) { popWaited(c, right) }),
		},
		{
			Name: "blmpop", Arity: -5, Flags: flags, KeyFlags: "RW access delete", FindKeys: findNumberedKeys(2),
			Unbounded: always,
			Since:     "7.0.0", Complexity: "O(N + M), N being the number of keys and M the number of elements returned",
			Syntax:  "timeout numkeys:integer key... where:(LEFT | RIGHT) [COUNT count]",
			Summary: "LMPOP that waits until one of the lists has an element.",
			Wait:    pop, Do: timed(pop, func(c *Call) { c.as(c.Args[1:], doLMPop) }),
		},
		{
			Name: "blmove", Arity: 6, Flags: flags | FlagDenyOOM, KeyFlags: "RW access delete insert", FirstKey: 1, LastKey: 2, KeyStep: 1,
			Since: "6.2.0", Complexity: "O(1)",
			Syntax:  "source:key destination:key wherefrom:(LEFT | RIGHT) whereto:(LEFT | RIGHT) timeout",
			Summary: "LMOVE that waits until the source has an element.",
			Wait:    move, Do: timed(move, doLMove),
		},
		{
			Name: "brpoplpush", Arity: 4, Flags: flags | FlagDenyOOM, KeyFlags: "RW access delete insert", FirstKey: 1, LastKey: 2, KeyStep: 1,
			Since: "2.2.0", Complexity: "O(1)", Syntax: "source:key destination:key timeout",
			Summary: "RPOPLPUSH that waits until the source has an element.",
			Wait:    move, Do: timed(move, func(c *Call) {
				if !moveElement(c, c.Args[1], c.Args[2], right, left) {
					c.W.Null()
				}
			}),
		},
	}
	for _, s := range specs {
		s.Group = "list"
	}
	return specs
}

// popWaited executes BLPOP and BRPOP, but does not wait.
func popWaited(c *Call, end listEnd) {
	key, list, ok := c.firstFilled(c.Args[1:len(c.Args)-1], store.KindList)
	switch {
	case !ok:
	case list == nil:
		c.W.NullArray()
	default:
		c.W.Array(2)
		c.ReplyKey(key)
		end.pop(c, list, 1)
		c.stepCount(end.command("pop"), key, 1)
	}
}

func readyToMove(c *Call, again bool) Found {
	key, n := c.firstReady(c.Args[1:2], store.KindList, again)
	if key == nil {
		return Found{}
	}
	return Found{Args: c.Args, Key: key, N: n}
}

// readyNumbered is Wait.Ready for commands with a time-out and a number of keys, such as BLMPOP.
func readyNumbered(kind uint8) func(c *Call, again bool) Found {
	return func(c *Call, again bool) Found {
		keys, options, err := numberedKeys(c.Args, 2)
		if err != nil {
			return Found{}
		}
		key, n := c.firstReady(keys, kind, again)
		if key == nil {
			return Found{}
		}
		return Found{Args: append([][]byte{c.Args[0], c.Args[1], []byte("1"), key}, options...), Key: key, N: n}
	}
}

// as executes do with other arguments.
func (c *Call) as(args [][]byte, do func(c *Call)) {
	own := c.Args
	c.Args = args
	do(c)
	c.Args = own
}
