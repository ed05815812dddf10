package store

// A stream and its Side are one collection. In the key of an element, the first byte says to which
// of them it belongs, so all elements of the Side come after those of the stream.
const (
	streamKey = 0
	sideKey   = 1
)

// streamPart is the part of a Collection that only streams use.
type streamPart struct {
	side  *Collection // of a stream
	of    *Collection // of a Side: its stream
	first byte        // first byte of keys
	name  []byte      // the key that is being looked up
	ids   int         // elements of the stream itself, as of idsAt
	idsAt int         // changes at which ids was computed; -1: never
}

func (c *Collection) openStream() {
	c.idsAt = -1
	if c.kind == KindStream && c.side == nil {
		c.side = &Collection{kind: KindStream}
		c.side.of = c
		c.side.first = sideKey
	}
}

// Side returns a second ordered map that a stream has: its own numbers, groups, consumers and
// pending entries. It is stored with the stream. It has the methods Get, Set, Delete, Cut,
// BelowKey, At, From, Back and Len.
func (c *Collection) Side() *Collection {
	if c.kind != KindStream {
		return nil
	}
	return c.side
}

// owner returns the collection that has the elements.
func (c *Collection) owner() *Collection {
	if c.of != nil {
		return c.of
	}
	return c
}

// resolve returns the collection that has the elements, and the key by which it has them.
func (c *Collection) resolve(key []byte) (*Collection, []byte) {
	if c.kind != KindStream {
		return c, key
	}
	c.name = append(append(c.name[:0], c.first), key...)
	return c.owner(), c.name
}

// places returns the places from … to-1 at which the owner has the elements.
func (c *Collection) places() (from, to int) {
	if c.kind != KindStream {
		return 0, c.total()
	}
	o := c.owner()
	if o.idsAt != o.changes {
		o.ids, _ = o.below(byKey.targetOf([]byte{sideKey}, 0))
		o.idsAt = o.changes
	}
	if c == o {
		return 0, o.ids
	}
	return o.ids, o.total()
}
