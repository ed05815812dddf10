package bloom

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements the read-only Bloom filter commands. A filter consists of one or more
// layers, each a fixed-capacity Bloom filter, which BF.INFO calls "filters". It is stored as one
// byte string (a blob) and read in place. Each handler finds its arguments in c.Args, with the key
// at index 1, and writes its reply to c.W.

// open returns the filter stored at the command's key. If the key does not exist or holds another
// type, open replies with an error and returns false.
func open(c *command.Call) (f filter, ok bool) {
	blob, exists, ok := c.Blob(c.Args[1], kind)
	if ok && !exists {
		c.W.Error(errNotFound)
	}
	return filter{blob}, ok && exists
}

// doMExists implements BF.MEXISTS, which wraps the replies of BF.EXISTS in an array.
func doMExists(c *command.Call) {
	c.W.Array(len(c.Args) - 2)
	doExists(c)
}

// doExists writes one reply per item, indicating whether the filter probably contains it. As in
// Redis, a key of another type is treated as an empty filter.
func doExists(c *command.Call) {
	items := c.Args[2:]
	var f filter
	if e := c.Peek(c.Args[1]); e != nil && e.Kind == kind {
		f.Blob = e.Blob()
	}
	// mayProbe charges the lookups against the work limit.
	if f.Len() > 0 && !mayProbe(c, items, f.summary().hashes) {
		return
	}
	for _, item := range items {
		c.W.Bool(f.mayContain(hashOf(item)))
	}
}

// doCard implements BF.CARD, which returns the number of items added.
func doCard(c *command.Call) {
	switch blob, exists, ok := c.Blob(c.Args[1], kind); {
	case !ok:
	case exists:
		c.W.Int(int64(filter{blob}.header().items))
	default:
		c.W.Int(0)
	}
}

// infoField is one field of the BF.INFO reply. Clients select it by option, and the reply labels it
// with name.
type infoField struct {
	option, name string
	value        int64 // -1 is sent as null
}

func infoFields(f filter) []infoField {
	h := f.header()
	var capacity int64
	for l := range f.layers() {
		capacity += int64(l.capacity)
	}
	expansion := int64(-1)
	if h.scales() {
		expansion = int64(h.expansion)
	}
	return []infoField{
		{"capacity", "Capacity", capacity},
		{"size", "Size", f.summary().size},
		{"filters", "Number of filters", int64(h.layers)},
		{"items", "Number of items inserted", int64(h.items)},
		{"expansion", "Expansion rate", expansion},
	}
}

// doInfo implements BF.INFO, which returns either all fields or the one that the client selects.
func doInfo(c *command.Call) {
	if len(c.Args) > 3 {
		c.W.Error(parse.ErrArity("bf.info"))
		return
	}
	f, ok := open(c)
	if !ok {
		return
	}
	fields := infoFields(f)
	if len(c.Args) == 3 {
		fields = slices.DeleteFunc(fields, func(x infoField) bool { return !resp.EqualFold(c.Args[2], x.option) })
	}
	// In RESP2, a single field is returned without its name.
	named := len(fields) > 1 || c.W.Proto >= 3
	switch {
	case len(fields) == 0:
		c.W.Error(redisError("Invalid information value"))
	case named:
		c.W.Map(len(fields))
	default:
		c.W.Array(1)
	}
	for _, x := range fields {
		if named {
			c.W.Simple(x.name)
		}
		if x.value < 0 {
			c.W.Null()
		} else {
			c.W.Int(x.value)
		}
	}
}

// doDebug implements BF.DEBUG, which returns one line for the filter and one for each layer.
func doDebug(c *command.Call) {
	f, ok := open(c)
	if !ok {
		return
	}
	h := f.header()
	c.W.Array(1 + int(h.layers))
	c.W.BulkString(fmt.Sprintf("size:%d", h.items))
	for d := range f.layers() {
		c.W.BulkString(fmt.Sprintf("bytes:%d bits:%d hashes:%d hashwidth:64 capacity:%d size:%d ratio:%.6g",
			d.bytes, d.bits, d.hashes, d.capacity, d.items, d.errorRate))
	}
}
