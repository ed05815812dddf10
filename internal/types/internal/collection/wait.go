package collection

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// ReadyNumbered is Wait.Ready for commands with a time-out and a number of keys, such as BLMPOP.
func ReadyNumbered(kind uint8) func(c *command.Call, again bool) command.Found {
	return func(c *command.Call, again bool) command.Found {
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
}

// WithArgs executes do with other arguments.
func WithArgs(c *command.Call, args [][]byte, do func(c *command.Call)) {
	own := c.Args
	c.Args = args
	do(c)
	c.Args = own
}

// FirstReady returns the first key that holds a collection of a kind, and its length.
func FirstReady(c *command.Call, keys [][]byte, kind uint8, again bool) (key []byte, n int) {
	for _, key := range keys {
		switch e := c.Entry(key); {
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
		if _, _, err := w.Limit(c.Args); err != nil {
			c.W.Error(err)
			return
		}
		do(c)
	}
}

// ReadyBeforeTimeout is Wait.Ready for commands whose keys are followed by a time-out, such as BLPOP.
func ReadyBeforeTimeout(kind uint8) func(c *command.Call, again bool) command.Found {
	return func(c *command.Call, again bool) command.Found {
		last := len(c.Args) - 1
		key, n := FirstReady(c, c.Args[1:last], kind, again)
		if key == nil {
			return command.Found{}
		}
		return command.Found{Args: [][]byte{c.Args[0], key, c.Args[last]}, Key: key, N: n}
	}
}
