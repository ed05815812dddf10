package collection

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// WaitNumbered is for commands with a time-out and a number of keys, such as BLMPOP.
func WaitNumbered(kind uint8) *command.Wait {
	ready := func(c *command.Call, again bool) command.Found {
		keys, options, err := parse.NumberedKeys(c.Args, 2)
		if err != nil {
			return command.Found{}
		}
		key, n := FirstReady(c, keys, kind, again)
		if key == nil {
			return command.Found{}
		}
		return command.Found{Args: append([][]byte{c.Args[0], c.Args[1], []byte("1"), key}, options...), Key: key, N: n}
	}
	return &command.Wait{Kind: kind, Numbered: true, Limit: parse.TimeoutAt(1), Ready: ready}
}

// SkipTimeout returns a function that executes BLMPOP or BZMPOP by do, which knows no time-out.
func SkipTimeout(do func(c *command.Call)) func(c *command.Call) {
	return func(c *command.Call) {
		own := c.Args
		c.Args = own[1:]
		do(c)
		c.Args = own
	}
}

// FirstReady returns the first key that holds a collection of a kind, and its length.
func FirstReady(c *command.Call, keys [][]byte, kind uint8, again bool) (key []byte, n int) {
	for _, key := range keys {
		switch e := c.Peek(key); {
		case e == nil:
		case e.Kind == kind:
			return key, c.Open(key, kind).Len()
		case !again:
			return nil, 0
		}
	}
	return nil, 0
}

// CheckTimeout returns a function that checks the time-out of a request before it executes do.
func CheckTimeout(w *command.Wait, do func(c *command.Call)) func(c *command.Call) {
	return func(c *command.Call) {
		if _, _, err := w.Limit(c.Args); !c.ReplyIfError(err) {
			do(c)
		}
	}
}

// WaitBeforeTimeout is for commands whose keys are followed by a time-out, such as BLPOP.
func WaitBeforeTimeout(kind uint8) *command.Wait {
	ready := func(c *command.Call, again bool) command.Found {
		last := len(c.Args) - 1
		key, n := FirstReady(c, c.Args[1:last], kind, again)
		if key == nil {
			return command.Found{}
		}
		return command.Found{Args: [][]byte{c.Args[0], key, c.Args[last]}, Key: key, N: n}
	}
	return &command.Wait{Kind: kind, Limit: parse.TimeoutAt(-1), Ready: ready}
}
