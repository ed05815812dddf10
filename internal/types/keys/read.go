package keys

import "github.com/prakashpandey/vegadb/internal/command"

// This file implements the commands that inspect a key without reading its value: TTL and its
// variants, EXISTS, TOUCH and TYPE. Each handler receives a command.Call, which holds the request
// in c.Args (starting with the command's name) and the reply writer in c.W. c.Peek returns a key's
// metadata, or nil if the key does not exist.

// Replies of TTL and similar commands when the key has no expiry or does not exist.
const (
	replyNoExpiry = -1
	replyNoKey    = -2
)

// doTTL returns the Spec.Do function for TTL, PTTL, EXPIRETIME or PEXPIRETIME. If remaining is
// true, the command replies with the key's remaining time to live, and otherwise with its absolute
// expiry time. unit is the reply's unit in milliseconds, and the result is rounded to the nearest
// unit.
func doTTL(remaining bool, unit int64) func(*command.Call) {
	return func(c *command.Call) {
		switch e := c.Peek(c.Args[1]); {
		case e == nil:
			c.W.Int(replyNoKey)
		case e.ExpireAt == 0:
			c.W.Int(replyNoExpiry)
		default:
			ms := e.ExpireAt
			if remaining {
				ms -= c.Now
			}
			// This equals (ms + unit/2) / unit, but cannot overflow.
			c.W.Int(ms/unit + (ms%unit+unit/2)/unit)
		}
	}
}

// doExists implements EXISTS and TOUCH. A key that is named several times is counted each time.
func doExists(c *command.Call) {
	var present int64
	for _, key := range c.Args[1:] {
		if c.Peek(key) != nil {
			present++
		}
	}
	c.W.Int(present)
}

func doType(c *command.Call) {
	e := c.Peek(c.Args[1])
	if e == nil {
		c.W.Simple("none")
		return
	}
	c.W.Simple(c.Table().TypeName(e.Kind))
}
