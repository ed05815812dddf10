package store

// A Redis stream consists of entries and of metadata such as consumer groups, which we call its
// Side. Both are stored in a single ordered collection. The first byte of each element's key
// identifies which of the two it belongs to, so all Side elements sort after the stream's entries.
//
// Callers see two Collections. The one for the Side has no storage of its own. It prefixes each key
// and forwards the operation to the stream, which is its owner.
const (
	streamKey = 0
	sideKey   = 1
)

// streamPart holds the fields of a Collection that are used only by streams.
type streamPart struct {
	side         *Collection // for a stream, its Side
	parent       *Collection // for a Side, its stream
	keyPrefix    byte        // streamKey or sideKey
	keyBuf       []byte      // buffer for the prefixed key being looked up
	numEntries   int         // cached number of stream entries, excluding the Side
	numEntriesAt int         // value of changes when numEntries was computed, or -1
}

// openStream resets the cached entry count and, for a stream, creates the Side on first use.
func (c *Collection) openStream() {
	c.numEntriesAt = -1
	if c.kind == KindStream && c.side == nil {
		c.side = &Collection{kind: KindStream}
		c.side.parent = c
		c.side.keyPrefix = sideKey
	}
}

// Side returns a second ordered map that is stored with a stream and holds its counters, consumer
// groups, consumers and pending entries. It returns nil if c is not a stream. The result supports
// the methods Get, Set, Delete, Cut, BelowKey, At, From, Back and Len.
func (c *Collection) Side() *Collection {
	if c.kind != KindStream {
		return nil
	}
	return c.side
}

// owner returns the collection that stores c's elements. That is the stream if c is a Side, and c
// itself otherwise.
func (c *Collection) owner() *Collection {
	if c.parent != nil {
		return c.parent
	}
	return c
}

// resolve returns the collection that stores c's elements, and the form of key that is used there.
func (c *Collection) resolve(key []byte) (*Collection, []byte) {
	if c.kind != KindStream {
		return c, key
	}
	c.keyBuf = append(append(c.keyBuf[:0], c.keyPrefix), key...)
	return c.owner(), c.keyBuf
}

// indexRange returns the index range [from, to) that c's elements occupy in its owner.
func (c *Collection) indexRange() (from, to int) {
	if c.kind != KindStream {
		return 0, c.total()
	}
	o := c.owner()
	if o.numEntriesAt != o.changes {
		// The one-byte key sideKey sorts after all stream entries, and no later than any Side
		// element.
		o.numEntries, _ = o.below(byKey.targetOf([]byte{sideKey}, 0))
		o.numEntriesAt = o.changes
	}
	if c == o {
		return 0, o.numEntries
	}
	return o.numEntries, o.total()
}
