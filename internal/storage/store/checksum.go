package store

import (
	"github.com/zeebo/xxh3"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// Checksum returns a 64-bit hash of the data in a view, which replicas compare to detect
// divergence. It is designed to detect accidental differences, not tampering. Any change to the
// result requires a new cluster version.
//
// next is TableView.Next, or a filter that wraps it. Checksum does not hold any locks while it
// hashes. It calls pause between small units of work, and stops if pause returns an error.
//
// The hash covers each key along with its database, kind, version, expiry time and value. It
// excludes keys and hash fields that have expired as of now. now is a time taken from the log
// rather than from the local clock, so that all replicas exclude the same data. The result is a sum
// with one term per key and per element, so it does not depend on the order of the keys or on
// whether a collection is packed or stored as a tree.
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

// checksum holds the running state of one call to Checksum.
type checksum struct {
	now   int64
	pause func() error
	sum   uint64
	seed  uint64 // ties the next element to its key, and to its position if order matters
	chunk []byte // buffer for a part of a blob
}

func (c *checksum) expired(at int64) bool { return at != 0 && at <= c.now }

// addEntry adds an entry to the sum. A view returns a large collection as several consecutive
// parts, and the key is hashed only for the first of them.
func (c *checksum) addEntry(e *Entry) error {
	if c.expired(e.ExpireAt) {
		return nil
	}
	if e.Part != NextPart {
		c.addKey(e)
	}
	switch {
	case IsBlob(e.Kind):
		blob := e.Blob()
		for at := 0; at < blob.Len(); at += partBytes {
			c.chunk = blob.AppendTo(c.chunk[:0], at, min(at+partBytes, blob.Len()))
			c.addElement(e.Kind, c.chunk)
			if len(c.chunk) < partBytes {
				break
			}
			if err := c.pause(); err != nil {
				return err
			}
		}
	// A small collection arrives as one packed value. In the default case, a part of a large one is
	// a sequence of length-prefixed elements.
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

// addKey hashes an entry's key and metadata, and makes the result the seed for its elements.
func (c *checksum) addKey(e *Entry) {
	// The header is the kind (1 byte), the version (8) and the expiry time (8).
	header := [17]byte{e.Kind}
	le.PutUint64(header[1:], e.Version)
	le.PutUint64(header[9:], uint64(e.ExpireAt))
	c.seed = xxh3.HashSeed(e.Key, xxh3.Hash(header[:]))
	if e.Kind != KindHash { // a hash with only expired fields must count as absent
		c.sum += c.seed
	}
}

// addElement adds one element to the sum. It hashes the element's encoding, which is the same in
// packed values and in trees.
func (c *checksum) addElement(kind uint8, element []byte) {
	if kind == KindHash && c.expired(expiryOf(element)) {
		return
	}
	term := xxh3.HashSeed(element, c.seed)
	c.sum += term
	// Chain the terms to capture the order of the elements, except for hashes and sets, whose order
	// differs between the packed and tree forms.
	if kind != KindHash && kind != KindSet {
		c.seed = term
	}
}
