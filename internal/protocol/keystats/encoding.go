package keystats

import (
	"encoding/binary"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file encodes the native protocol's MEMORY operation, which scans one partition a page at a
// time and reports how much memory its keys use. The request is JSON. The reply is a sequence of
// varints and names: a Page, followed by a Tally's totals, its biggest keys, a bitmap of the depths
// whose prefix tables overflowed, and finally its prefixes.

const (
	// Slots is the number of hash slots.
	Slots = 16384
	// CursorEnd is greater than every cursor. Dividing a cursor by CursorEnd gives the fraction of
	// the partition that has been scanned.
	CursorEnd = 1 << 48

	maxRequestBytes = 2 << 20
	maxSeparators   = 16
	maxRules        = 4
)

// DefaultSeparators are the characters that commonly end a key prefix, as in user:1,
// celery-task-meta-…, views/home, app.cache.1, session_7 and tenant|7. The console's memory page
// uses the same default.
const DefaultSeparators = ":-/._|"

// Request is the JSON body of a MEMORY request.
type Request struct {
	Slot uint16 `json:"slot"` // first slot of the partition to scan
	// Table and Cursor are copied from the partition's previous Page. They are 0 for the first
	// page.
	Table      uint32 `json:"table"`
	Cursor     uint64 `json:"cursor"`
	Limit      uint32 `json:"limit"`      // approximate number of keys to visit; 0 lets the server decide
	Prefix     []byte `json:"prefix"`     // only keys with this prefix are counted
	Separators string `json:"separators"` // each of these characters ends a prefix
	// Rules restrict the request to the permissions of the client on whose behalf the sender is
	// acting. See auth.User.Delegation.
	Rules [][]byte `json:"rules"`
}

// Encode returns the encoded request body.
func (r *Request) Encode() []byte {
	body, _ := json.Marshal(r) // cannot fail for these types
	return body
}

// Decode parses and validates a request body. It does not retain body.
func (r *Request) Decode(body []byte) error {
	if len(body) > maxRequestBytes || json.Unmarshal(body, r) != nil || r.Slot >= Slots || len(r.Rules) > maxRules {
		return wire.NewError(wire.InvalidArgument, "invalid request body for a memory scan")
	}
	notASCII := func(c rune) bool { return c > unicode.MaxASCII }
	if len(r.Separators) > maxSeparators || strings.ContainsFunc(r.Separators, notASCII) {
		return wire.Errorf(wire.InvalidArgument, "the separators must be at most %d ASCII characters", maxSeparators)
	}
	return nil
}

// Page is the header of a MEMORY reply. It is followed by an encoded Tally.
type Page struct {
	LastSlot uint16 // last slot of the partition
	// Table identifies the replica and its slot range. If it differs from the request's Table, the
	// scan of the partition has restarted from the beginning.
	Table  uint32
	Cursor uint64 // 0 when the scan of the partition is complete
}

// Append appends the encoding of p to dst.
func (p Page) Append(dst []byte) []byte {
	return appendNumbers(dst, int64(p.LastSlot), int64(p.Table), int64(p.Cursor))
}

// DecodePage splits a reply body into its Page and the encoded tally that follows.
func DecodePage(body []byte) (p Page, tally []byte, err error) {
	r := reader{varint.Reader{Unread: body}}
	p.LastSlot = uint16(r.AtMost(Slots - 1))
	p.Table = uint32(r.AtMost(math.MaxUint32))
	p.Cursor = r.AtMost(CursorEnd - 1)
	return p, r.Unread, r.err()
}

// sums returns pointers to the totals that follow those of the first 16 databases in the encoding.
func (t *Tally) sums() (all []*Usage) {
	for i := range t.Kinds {
		all = append(all, &t.Kinds[i])
	}
	return append(all, &t.Expiring)
}

// Append appends the encoding of t to dst.
func (t *Tally) Append(dst []byte) []byte {
	for db := range database.Low {
		dst = appendNumbers(dst, t.Databases[db].Keys, t.Databases[db].Bytes)
	}
	for _, u := range t.sums() {
		dst = appendNumbers(dst, u.Keys, u.Bytes)
	}
	dst = appendNumbers(dst, int64(len(t.Biggest)))
	for _, k := range t.Biggest {
		dst = appendName(dst, k.Database, k.Name)
		dst = appendNumbers(dst, int64(k.NameBytes), int64(k.Kind), k.ExpireAt, k.Bytes)
	}
	var overflowed int64
	for depth := range t.depths {
		if t.depths[depth].overflowed {
			overflowed |= 1 << depth
		}
	}
	dst = appendNumbers(dst, overflowed)
	for depth := range t.depths {
		t.EachPrefix(depth, func(p Prefix) {
			dst = appendName(dst, p.Database, p.Name)
			dst = appendNumbers(dst, int64(depth), p.Keys, p.Bytes)
		})
	}
	// The total of a high database is encoded as its empty prefix, which is never counted otherwise.
	for _, db := range slices.Sorted(maps.Keys(t.Databases)) {
		if db >= database.Low {
			dst = appendNumbers(appendName(dst, db, nil), 0, t.Databases[db].Keys, t.Databases[db].Bytes)
		}
	}
	return dst
}

// Merge adds an encoded tally, which must cover different keys, to t. If it returns an error, t may
// have been partially updated.
func (t *Tally) Merge(encoded []byte) error {
	r := reader{varint.Reader{Unread: encoded}}
	for db := range database.Low {
		t.addDatabase(db, r.usage())
	}
	for _, u := range t.sums() {
		u.Add(r.usage())
	}
	for range r.AtMost(MaxBiggest) {
		var k Key
		k.Database, k.Name = r.name()
		k.NameBytes = int(r.AtMost(math.MaxInt32))
		k.Kind = uint8(r.AtMost(maxKinds - 1))
		k.ExpireAt = int64(r.Number())
		k.Bytes = int64(r.Number())
		t.rank(k)
	}
	overflowed := r.Number()
	for depth := range t.depths {
		if overflowed&(1<<depth) != 0 {
			t.depths[depth].overflowed = true
		}
	}
	for len(r.Unread) > 0 && !r.Failed {
		db, name := r.name()
		depth := int(r.AtMost(MaxDepth - 1))
		if len(name) == 0 {
			t.addDatabase(db, r.usage())
		} else {
			t.addPrefix(depth, db, name, r.usage())
		}
	}
	return r.err()
}

func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

func appendName(dst []byte, db int, name []byte) []byte {
	return append(appendNumbers(dst, int64(db), int64(len(name))), name...)
}

// reader decodes a reply. Errors are sticky, and are reported by err.
type reader struct{ varint.Reader }

func (r *reader) name() (db int, name []byte) { return int(r.AtMost(database.Max - 1)), r.Bytes() }

func (r *reader) usage() Usage { return Usage{Keys: int64(r.Number()), Bytes: int64(r.Number())} }

func (r *reader) err() error {
	if r.Failed {
		return wire.ErrTruncated
	}
	return nil
}
