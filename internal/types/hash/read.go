package hash

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// This file implements the read-only hash commands. A hash can still contain fields that have
// expired, because only writes remove them, so every read must skip such fields.

// writeField writes a field's value to the reply, or null if the field is missing or has expired.
func writeField(c *command.Call, h *store.Collection, field []byte) {
	if e, found := liveField(c, h, field); found {
		c.W.Bulk(e.Value)
		return
	}
	c.W.Null()
}

func doHGet(c *command.Call) {
	if h := readHash(c); h != nil {
		writeField(c, h, c.Args[2])
	}
}

func doHMGet(c *command.Call) {
	h := readHash(c)
	if h == nil {
		return
	}
	c.W.Array(len(c.Args) - 2)
	for _, field := range c.Args[2:] {
		writeField(c, h, field)
	}
}

func doHGetAll(c *command.Call) {
	writeFields(c, c.W.Map, func(e store.Element) {
		c.W.Bulk(e.Key)
		c.W.Bulk(e.Value)
	})
}

func doHKeys(c *command.Call) { writeFields(c, c.W.Array, func(e store.Element) { c.W.Bulk(e.Key) }) }

func doHVals(c *command.Call) { writeFields(c, c.W.Array, func(e store.Element) { c.W.Bulk(e.Value) }) }

// writeFields calls header with the number of unexpired fields in the hash, and then calls write
// for each of them.
func writeFields(c *command.Call, header func(n int), write func(store.Element)) {
	h := readHash(c)
	if h == nil {
		return
	}
	c.AddWork(h.Len())
	header(h.Len() - h.Expired(c.Now))
	for _, e := range h.From(0) {
		if !command.Expired(e.ExpireAt, c.Now) {
			write(e)
		}
	}
}

func doHLen(c *command.Call) {
	if h := readHash(c); h != nil {
		c.W.Count(h.Len() - h.Expired(c.Now))
	}
}

func doHExists(c *command.Call) {
	if h := readHash(c); h != nil {
		_, found := liveField(c, h, c.Args[2])
		c.W.Int(collection.OneIf(found))
	}
}

func doHStrLen(c *command.Call) {
	if h := readHash(c); h != nil {
		e, _ := liveField(c, h, c.Args[2])
		c.W.Count(len(e.Value))
	}
}

func doHRandField(c *command.Call) {
	collection.Random(c, store.KindHash, "withvalues", func(e store.Element) { c.W.Bulk(e.Value) })
}

// readHash opens the hash at the command's key for reading. A missing key is opened as an empty
// hash. If the key holds another type, readHash replies with an error and returns nil. Unlike
// openHash, it does not remove expired fields.
func readHash(c *command.Call) *store.Collection { return c.Open(c.Args[1], store.KindHash) }
