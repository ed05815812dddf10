package store

import (
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// Checksum returns a 64-bit hash of the data in a view. next is TableView.Next, or a filter in
// front of it. Checksum holds no lock while it hashes. It calls pause between small steps, and stops
// at the first error.
//
// The hash covers each key with its database, kind, version, expiry and value. It leaves out the
// keys and hash fields that have expired at the log time now. It does not depend on the order of
// the keys, or on whether a collection is packed or a tree, because it is the sum of one term for
// each key and element. It detects accidents, not forgery.
//
// Replicas compare the results, so a change of this function needs a new cluster version.
func Checksum(next func([]Entry) []Entry, now int64, pause func() error) (uint64, error) {
	c := checksum{now: now, pause: pause}
	for batch := next(nil); len(batch) > 0; batch = next(batch) {
		for i := range batch {
			if err := c.addEntry(&batch[i]); err != nil {
				return 0, err
			}
		}
		if err := pause(); err != nil {
			return 0, err
		}
	}
	return c.sum, nil
}

type checksum struct {
	now   int64
	pause func() error
	sum   uint64
	seed  uint64 // ties the next element to its key and, where order matters, to its position
}

func (c *checksum) expired(at int64) bool { return at != 0 && at <= c.now }

func (c *checksum) addEntry(e *Entry) error {
	if c.expired(e.ExpireAt) {
		return nil
	}
	if e.Part != NextPart {
		c.addKey(e)
	}
	switch {
	case IsBlob(e.Kind):
		for chunk := range slices.Chunk(e.Value, partBytes) {
			c.addElement(e.Kind, chunk)
			if len(chunk) < partBytes {
				break
			}
			if err := c.pause(); err != nil {
				return err
			}
		}
	case e.Part == Whole:
		elements := packed(e.Value)
		for i := range elements.len() {
			c.addElement(e.Kind, elements.elem(i))
		}
	default:
		for d := (varint.Reader{Unread: e.Value}); len(d.Unread) > 0; {
			c.addElement(e.Kind, d.Bytes())
		}
	}
	return nil
}

func (c *checksum) addKey(e *Entry) {
	header := [17]byte{e.Kind}
	le.PutUint64(header[1:], e.Version)
	le.PutUint64(header[9:], uint64(e.ExpireAt))
	c.seed = xxh3.HashSeed(e.Key, xxh3.Hash(header[:]))
	if e.Kind != KindHash { // a hash whose fields have all expired counts as absent
		c.sum += c.seed
	}
}

// addElement adds an element in its stored form, which is the same in packed values and trees.
func (c *checksum) addElement(kind uint8, element []byte) {
	if kind == KindHash && c.expired(expiryOf(element)) {
		return
	}
	term := xxh3.HashSeed(element, c.seed)
	c.sum += term
	if kind != KindHash && kind != KindSet { // only these two have an order that depends on the form
		c.seed = term
	}
}
