package command

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Fields of hashes can expire. A field that has expired is absent at once for all commands: reads skip it, and the next write to the
// hash removes it. If no client writes, package node does: see AppendRemoveExpired.

const (
	// ExpiredAtOnce is the number of expired fields that a write to a hash removes, whatever else it does: it must not take long.
	ExpiredAtOnce = 256
	// maxFieldExpiry is the first time, in unix ms, that a field cannot expire at, as in Redis.
	maxFieldExpiry = 1 << 46
)

// openHash is Open for a hash that the command changes. It removes expired fields: all those that the command names, and some others.
func (c *Call) openHash() *store.Collection {
	h := c.Open(c.Args[1], store.KindHash)
	if h == nil || h.RemoveExpired(c.Now, ExpiredAtOnce) {
		return h
	}
	for _, arg := range c.Args[2:] {
		if _, found := c.field(h, arg); !found {
			h.Delete(arg)
		}
	}
	return h
}

// AppendRemoveExpired appends an op that removes up to ExpiredAtOnce expired fields from the hash at key. It is a write without any other effect.
func AppendRemoveExpired(dst, key []byte) []byte {
	return AppendCall(dst, [][]byte{[]byte("hgetex"), key, []byte("fields"), []byte("1"), nil})
}

// field returns a field of a hash, if it has not expired.
func (c *Call) field(h *store.Collection, name []byte) (e store.Element, found bool) {
	if e, found = h.Get(name); found && Expired(e.ExpireAt, c.Now) {
		return store.Element{}, false
	}
	return e, found
}

// setExpiry sets when a field expires, or removes it if the time has passed.
func (c *Call) setExpiry(h *store.Collection, field []byte, at int64) (removed bool) {
	if at <= c.Now {
		return h.Delete(field)
	}
	h.SetExpiry(field, at)
	return false
}

// fieldTime reads a time in the arguments of a command on fields, and returns it in unix ms.
func (c *Call) fieldTime(number []byte, unit expiryUnit) (at int64, err *resp.Error) {
	v, ok := resp.ParseInt(number)
	switch {
	case !ok:
		return 0, errNotInteger
	case v < 0:
		return 0, resp.Errorf("ERR", "invalid expire time, must be >= 0")
	}
	if at, ok = unit.absolute(v, c.Now); !ok || at >= maxFieldExpiry {
		return 0, errExpireTime(string(bytes.ToLower(c.Args[0])))
	}
	return at, nil
}

func doHExpire(unit expiryUnit) func(*Call) {
	return func(c *Call) {
		h := c.openHash()
		if h == nil {
			return
		}
		at, err := c.fieldTime(c.Args[2], unit)
		var conditions OpFlags
		var fields [][]byte
		if err == nil {
			fields, err = parseFields(c.Args[3:], 1, expireFaults, func(args [][]byte) (int, *resp.Error) { return conditionOption(&conditions, args[0]) })
		}
		if err != nil {
			c.W.Error(err)
			return
		}
		c.W.Array(len(fields))
		for _, name := range fields {
			e, found := c.field(h, name)
			switch {
			case !found:
				c.W.Int(-2)
			case !expireWanted(conditions, at, e.ExpireAt):
				c.W.Int(0)
			default:
				c.W.Int(1 + oneIf(c.setExpiry(h, name, at)))
			}
		}
	}
}

// doHTTL returns when fields expire, or with left, how long they have left. -1: never; -2: the field is absent.
func doHTTL(left bool, unit int64) func(*Call) {
	return func(c *Call) {
		c.eachField(c.Open(c.Args[1], store.KindHash), func(_ []byte, e store.Element, found bool) {
			at := e.ExpireAt
			switch {
			case !found:
				c.W.Int(-2)
				return
			case at == 0:
				c.W.Int(-1)
				return
			case left:
				at -= c.Now
			}
			c.W.Int((at + unit - 1) / unit)
		})
	}
}

func doHPersist(c *Call) {
	h := c.openHash()
	c.eachField(h, func(name []byte, e store.Element, found bool) {
		switch {
		case !found:
			c.W.Int(-2)
		case e.ExpireAt == 0:
			c.W.Int(-1)
		default:
			h.SetExpiry(name, 0)
			c.W.Int(1)
		}
	})
}

// mayReplyFields is mayReply for the values of these fields.
func (c *Call) mayReplyFields(h *store.Collection, fields [][]byte) bool {
	if c.Limits.Reply == 0 {
		return true
	}
	for _, name := range fields {
		if e, _ := c.field(h, name); !c.mayReply(len(e.Value) + elementOverhead) {
			return false
		}
	}
	return true
}

func doHGetDel(c *Call) {
	h := c.openHash()
	if fields, _ := fieldsAfter(c.Args[2:]); h == nil || !c.mayReplyFields(h, fields) {
		return
	}
	c.eachField(h, func(name []byte, e store.Element, found bool) {
		if !found {
			c.W.Null()
			return
		}
		c.W.Bulk(e.Value)
		h.Delete(name)
	})
}

func doHGetEX(c *Call) {
	h := c.openHash()
	if h == nil {
		return
	}
	x := fieldExpiry{other: "persist"}
	fields, err := parseFields(c.Args[2:], 1, otherFaults, func(args [][]byte) (int, *resp.Error) { return x.option(c, args) })
	if err != nil {
		c.W.Error(err)
		return
	}
	if !c.mayReplyFields(h, fields) {
		return
	}
	c.W.Array(len(fields))
	for _, name := range fields {
		e, found := c.field(h, name)
		if !found {
			c.W.Null()
			continue
		}
		c.W.Bulk(e.Value)
		switch {
		case x.chosen:
			h.SetExpiry(name, 0)
		case x.given:
			c.setExpiry(h, name, x.at)
		}
	}
}

func doHSetEX(c *Call) {
	x := fieldExpiry{other: "keepttl"}
	var conditions OpFlags
	fields, err := parseFields(c.Args[2:], 2, otherFaults, func(args [][]byte) (int, *resp.Error) {
		if used, err := existsOption(&conditions, args[0]); used > 0 || err != nil {
			return used, err
		}
		return x.option(c, args)
	})
	if err != nil {
		c.W.Error(err)
		return
	}
	h := c.openHash()
	if h == nil {
		return
	}
	for i := 0; i < len(fields) && conditions != 0; i += 2 {
		if _, found := c.field(h, fields[i]); found != (conditions == IfPresent) {
			c.W.Int(0)
			return
		}
	}
	for i := 0; i < len(fields); i += 2 {
		name, at := fields[i], x.at
		if x.chosen {
			e, _ := c.field(h, name)
			at = e.ExpireAt
		}
		h.Set(name, fields[i+1])
		if at != 0 || x.given && !x.chosen {
			c.setExpiry(h, name, at)
		}
	}
	c.W.Int(1)
}
