package collection

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file supports the blocking commands, such as BLPOP and BZMPOP. Each has a command.Wait,
// which tells the server how long the request may block (Limit) and whether it can run now (Ready).
// Ready checks, without changing anything, whether one of the command's keys has elements to pop.
// If one does, it returns a command.Found whose Args are the request rewritten to name only that
// key, and the server executes that request. For example, "BLPOP a b 5" becomes "BLPOP b 5" if only
// b exists. Otherwise Args is nil.
//
// The kind parameters give the type of value to wait for, such as a list or a sorted set.

// WaitNumbered returns the Wait for a blocking command whose arguments start with a timeout and a
// key count, such as BLMPOP.
func WaitNumbered(kind uint8) *command.Wait {
	ready := func(c *command.Call, waited bool) command.Found {
		keys, options, err := parse.NumberedKeys(c.Args, 2)
		if err != nil {
			return command.Found{}
		}
		found := FirstReady(c, keys, kind, waited)
		if found.Args != nil {
			found.Args = append([][]byte{c.Args[0], c.Args[1], []byte("1"), found.Key}, options...)
		}
		return found
	}
	return &command.Wait{
		Kind: kind, Numbered: true, Limit: parse.TimeoutAt(1), Ready: ready, DropRedundant: dropExcessOptions,
	}
}

// dropExcessOptions implements Wait.DropRedundant for commands such as BLMPOP. A valid request has
// at most three arguments after its keys, as in LEFT COUNT 2. A fourth causes an error, and the
// arguments after that are never examined.
func dropExcessOptions(args [][]byte) [][]byte {
	const examined = 4
	_, options, err := parse.NumberedKeys(args, 2)
	if err != nil || len(options) <= examined {
		return args
	}
	return args[:len(args)-len(options)+examined]
}

// SkipTimeout adapts do, which implements LMPOP or ZMPOP, to the blocking variant of the command by
// hiding the timeout argument from it.
func SkipTimeout(do func(c *command.Call)) func(c *command.Call) {
	return func(c *command.Call) {
		original := c.Args
		c.Args = original[1:]
		do(c)
		c.Args = original
	}
}

// FirstReady returns the first key that holds a collection of the given kind, along with the
// collection's length. It returns the zero value if there is no such key. A key of another type
// also stops the search, unless the request has already been waiting, as indicated by waited.
func FirstReady(c *command.Call, keys [][]byte, kind uint8, waited bool) command.Found {
	for _, key := range keys {
		switch e := c.Peek(key); {
		case e == nil:
		case e.Kind == kind:
			return command.Found{Args: c.Args, Key: key, N: c.Open(key, kind).Len()}
		case !waited:
			return command.Found{}
		}
	}
	return command.Found{}
}

// WaitBeforeTimeout returns the Wait for a blocking command whose keys are followed by a timeout,
// such as BLPOP.
func WaitBeforeTimeout(kind uint8) *command.Wait {
	ready := func(c *command.Call, waited bool) command.Found {
		last := len(c.Args) - 1
		found := FirstReady(c, c.Args[1:last], kind, waited)
		if found.Args != nil {
			found.Args = [][]byte{c.Args[0], found.Key, c.Args[last]}
		}
		return found
	}
	return &command.Wait{Kind: kind, Limit: parse.TimeoutAt(-1), Ready: ready}
}
