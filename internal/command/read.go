package command

import (
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// readValue executes GET, and MGET for each key. For MGET a value of another kind counts as absent; for GET
// it is an error.
func readValue(w *resp.Writer, args [][]byte, e *store.Entry, _ int64) {
	switch {
	case e == nil:
		w.Null()
	case e.Kind == KindString:
		w.Bulk(e.Value)
	case len(args) == 1: // MGET
		w.Null()
	default:
		w.Error(errWrongType)
	}
}

func readLength(w *resp.Writer, _ [][]byte, e *store.Entry, _ int64) {
	switch {
	case e == nil:
		w.Int(0)
	case e.Kind == KindString:
		w.Int(int64(len(e.Value)))
	default:
		w.Error(errWrongType)
	}
}

// readRange executes GETRANGE.
func readRange(w *resp.Writer, args [][]byte, e *store.Entry, _ int64) {
	part, err := substring(args, e)
	if err != nil {
		w.Error(err)
		return
	}
	w.Bulk(part)
}

func doGetRange(c *Call) {
	part, err := substring(c.Args, c.Entry(c.Args[1]))
	if err != nil {
		c.W.Error(err)
		return
	}
	c.ReplyValue(part)
}

// substring returns the part of a string that GETRANGE asks for. e is nil if the key is absent.
func substring(args [][]byte, e *store.Entry) ([]byte, *resp.Error) {
	from, ok1 := resp.ParseInt(args[2])
	to, ok2 := resp.ParseInt(args[3])
	switch {
	case !ok1 || !ok2:
		return nil, errNotInteger
	case e == nil:
		return nil, nil
	case e.Kind != KindString:
		return nil, errWrongType
	case from < 0 && to < 0 && from > to:
		return nil, nil
	}
	n := int64(len(e.Value))
	if from < 0 {
		from = max(from+n, 0)
	}
	if to < 0 {
		to = max(to+n, 0)
	}
	to = min(to, n-1)
	if from > to {
		return nil, nil
	}
	return e.Value[from : to+1], nil
}

func readExists(w *resp.Writer, _ [][]byte, e *store.Entry, _ int64) {
	if e == nil {
		w.Int(0)
		return
	}
	w.Int(1)
}

func readType(w *resp.Writer, _ [][]byte, e *store.Entry, _ int64) {
	if e == nil {
		w.Simple("none")
		return
	}
	w.Simple(TypeName(e.Kind))
}

// typeNames are the names of kinds in the reply of TYPE.
var typeNames = [...]string{store.KindString: "string", store.KindHash: "hash", store.KindSet: "set", store.KindSorted: "zset", store.KindList: "list", store.KindStream: "stream"}

// KindOf returns the kind with a name as in the reply of TYPE, in upper or lower case.
func KindOf(name []byte) (kind uint8, ok bool) {
	for kind, known := range typeNames {
		if resp.EqualFold(name, known) {
			return uint8(kind), true
		}
	}
	return 0, false
}

// TypeName returns the name of a kind in the reply of TYPE.
func TypeName(kind uint8) string {
	if int(kind) < len(typeNames) {
		return typeNames[kind]
	}
	return "unknown"
}

// Replies of TTL and similar commands when the key has no expiry or does not exist.
const (
	replyNoExpiry = -1
	replyNoKey    = -2
)

func readTTL(w *resp.Writer, _ [][]byte, e *store.Entry, now int64) {
	writeExpiry(w, e, now, true)
}

func readPTTL(w *resp.Writer, _ [][]byte, e *store.Entry, now int64) {
	writeExpiry(w, e, now, false)
}

func readExpireTime(w *resp.Writer, _ [][]byte, e *store.Entry, _ int64) {
	writeExpiry(w, e, 0, true)
}

func readPExpireTime(w *resp.Writer, _ [][]byte, e *store.Entry, _ int64) {
	writeExpiry(w, e, 0, false)
}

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

func doGet(c *Call) {
	switch e := c.Entry(c.Args[1]); {
	case e == nil:
		c.W.Null()
	case e.Kind == KindString:
		c.ReplyValue(e.Value)
	default:
		c.W.Error(errWrongType)
	}
}

// doMGet executes MGET, for which a value of another type counts as absent.
func doMGet(c *Call) {
	c.W.Array(len(c.Args) - 1)
	for _, key := range c.Args[1:] {
		if e := c.Entry(key); e != nil && e.Kind == KindString {
			c.W.Bulk(e.Value)
		} else {
			c.W.Null()
		}
	}
}

func doStrLen(c *Call) {
	if value, _, ok := c.String(c.Args[1]); ok {
		c.W.Int(int64(len(value)))
	}
}

func doExists(c *Call) {
	var present int64
	for _, key := range c.Args[1:] {
		if c.Entry(key) != nil {
			present++
		}
	}
	c.W.Int(present)
}

func doType(c *Call) {
	e := c.Entry(c.Args[1])
	if e == nil {
		c.W.Simple("none")
		return
	}
	c.W.Simple(TypeName(e.Kind))
}

func doTTL(c *Call)         { writeExpiry(c.W, c.Entry(c.Args[1]), c.Now, true) }
func doPTTL(c *Call)        { writeExpiry(c.W, c.Entry(c.Args[1]), c.Now, false) }
func doExpireTime(c *Call)  { writeExpiry(c.W, c.Entry(c.Args[1]), 0, true) }
func doPExpireTime(c *Call) { writeExpiry(c.W, c.Entry(c.Args[1]), 0, false) }
