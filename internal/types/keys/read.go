package keys

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Replies of TTL and similar commands when the key has no expiry or does not exist.
const (
	replyNoExpiry = -1
	replyNoKey    = -2
)

// writeExpiry replies with the time from since to the entry's expiry, in ms or rounded to the nearest
// second.
func writeExpiry(w *resp.Writer, e *store.Entry, since int64, seconds bool) {
	switch {
	case e == nil:
		w.Int(replyNoKey)
	case e.ExpireAt == 0:
		w.Int(replyNoExpiry)
	case seconds:
		ms := e.ExpireAt - since
		w.Int(ms/1000 + (ms%1000+500)/1000)
	default:
		w.Int(e.ExpireAt - since)
	}
}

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

func doTTL(c *command.Call) { writeExpiry(c.W, c.Peek(c.Args[1]), c.Now, true) }

func doPTTL(c *command.Call) { writeExpiry(c.W, c.Peek(c.Args[1]), c.Now, false) }

func doExpireTime(c *command.Call) { writeExpiry(c.W, c.Peek(c.Args[1]), 0, true) }

func doPExpireTime(c *command.Call) { writeExpiry(c.W, c.Peek(c.Args[1]), 0, false) }
