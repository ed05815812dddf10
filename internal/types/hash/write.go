package hash

import (
	"strconv"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements the commands that set and increment hash fields. They open the hash with
// openHash, which removes any expired fields that they name, and report each modified field to
// Call.FieldChanged for keyspace notifications.

func doHSet(c *command.Call) {
	if created, ok := setFields(c); ok {
		c.W.Int(created)
	}
}

func doHMSet(c *command.Call) {
	if _, ok := setFields(c); ok {
		c.W.OK()
	}
}

// setFields implements HSET and HMSET. It returns the number of fields that were created. If ok is
// false, it has already replied with an error.
func setFields(c *command.Call) (created int64, ok bool) {
	fields := c.Args[2:]
	if len(fields)%2 != 0 {
		parse.RejectArity(c)
		return 0, false
	}
	h := openHash(c)
	if h == nil {
		return 0, false
	}
	for i := 0; i < len(fields); i += 2 {
		c.FieldChanged(fields[i])
	}
	// Build a new hash in a single pass instead of rewriting it for each field.
	if len(fields) > 2 && h.Len() == 0 && !h.Changed() {
		h.Fill(len(fields)/2, func(i int) store.Element {
			return store.Element{Key: fields[2*i], Value: fields[2*i+1]}
		})
		return int64(h.Len()), true
	}
	for i := 0; i < len(fields); i += 2 {
		// Prefetch the next batch of fields into the CPU cache. The stride of 2 skips the values.
		if i%(2*store.PrefetchBatch) == 0 {
			h.Prefetch(fields[i:], 2)
		}
		created += collection.OneIf(h.Set(fields[i], fields[i+1]))
	}
	return created, true
}

func doHSetNX(c *command.Call) {
	h := openHash(c)
	if h == nil {
		return
	}
	_, found := h.Get(c.Args[2])
	if !found {
		h.Set(c.Args[2], c.Args[3])
		c.FieldChanged(c.Args[2])
	}
	c.W.Int(collection.OneIf(!found))
}

// replaceValue stores the result of HINCRBY or HINCRBYFLOAT, preserving the field's expiry time.
func replaceValue(c *command.Call, h *store.Collection, value []byte, expireAt int64) {
	h.Set(c.Args[2], value)
	c.FieldChanged(c.Args[2])
	if expireAt != 0 {
		h.SetExpiry(c.Args[2], expireAt)
	}
}

func doHIncrBy(c *command.Call) {
	delta, ok := parse.Int(c, c.Args[3])
	if !ok {
		return
	}
	h := openHash(c)
	if h == nil {
		return
	}
	v := int64(0)
	e, found := h.Get(c.Args[2])
	if found {
		if v, ok = resp.ParseInt(e.Value); !ok {
			c.W.Errf("hash value is not an integer")
			return
		}
	}
	sum := v + delta
	// The sum has overflowed if it moved in the opposite direction from the increment.
	if (sum > v) != (delta > 0) {
		c.W.Error(command.ErrOverflow)
		return
	}
	var scratch [20]byte
	replaceValue(c, h, strconv.AppendInt(scratch[:0], sum, 10), e.ExpireAt)
	c.W.Int(sum)
}

func doHIncrByFloat(c *command.Call) {
	delta, ok := parse.LongFloat(c.Args[3])
	switch {
	case !ok:
		c.W.Error(parse.ErrNotFloat)
		return
	case delta.IsInf():
		c.W.Errf("value is NaN or Infinity")
		return
	}
	h := openHash(c)
	if h == nil {
		return
	}
	old := []byte("0")
	e, found := h.Get(c.Args[2])
	if found {
		old = e.Value
		if _, ok = parse.LongFloat(old); !ok {
			c.W.Errf("hash value is not a float")
			return
		}
	}
	sum, err := parse.AddFloats(old, c.Args[3])
	if c.ReplyIfError(err) || !c.MayReply(len(sum)) { // the sum can have thousands of digits
		return
	}
	replaceValue(c, h, sum, e.ExpireAt)
	c.W.Bulk(sum)
}
