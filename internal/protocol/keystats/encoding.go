package keystats

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"strings"
	"unicode"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// Slots is the number of hash slots.
	Slots = 16384
	// CursorEnd is above all cursors. A cursor's share of it is the share of the partition that has been scanned.
	CursorEnd = 1 << 48

	maxRequestBytes = 2 << 20
	maxSeparators   = 16
	maxRules        = 4
)

// DefaultSeparators are the characters that commonly end a prefix, as in user:1, celery-task-meta-…,
// views/home, app.cache.1, session_7 and tenant|7. The console's memory page has the same default.
const DefaultSeparators = ":-/._|"

// Request is the body of MEMORY, as JSON.
type Request struct {
	Slot uint16 `json:"slot"` // the first one of a partition
	// Table and Cursor are those of the partition's previous page, or 0.
	Table      uint32 `json:"table"`
	Cursor     uint64 `json:"cursor"`
	Limit      uint32 `json:"limit"`      // about how many keys to visit; 0: the server decides
	Prefix     []byte `json:"prefix"`     // count only the keys that start with it
	Separators string `json:"separators"` // each of these characters ends a prefix
	// Rules narrow the sender's rights to those of its own client: see auth.User.Delegation.
	Rules [][]byte `json:"rules"`
}

// Encode returns the body.
func (r *Request) Encode() []byte {
	body, _ := json.Marshal(r) // cannot fail for these types
	return body
}

// Decode reads and validates the body. r keeps no reference to it.
func (r *Request) Decode(body []byte) error {
	if len(body) > maxRequestBytes || json.Unmarshal(body, r) != nil || r.Slot >= Slots || len(r.Rules) > maxRules {
		return wire.NewError(wire.InvalidArgument, "the body is not a valid request for a memory scan")
	}
	notASCII := func(c rune) bool { return c > unicode.MaxASCII }
	if len(r.Separators) > maxSeparators || strings.ContainsFunc(r.Separators, notASCII) {
		return wire.Errorf(wire.InvalidArgument, "the separators must be at most %d ASCII characters", maxSeparators)
	}
	return nil
}

// Page is the start of the reply to MEMORY. An encoded Tally follows.
type Page struct {
	LastSlot uint16 // of the partition
	// Table identifies the replica and its slots. If the request had another one, the partition has started again.
	Table  uint32
	Cursor uint64 // 0: the partition is complete
}

// Append appends the page.
func (p Page) Append(dst []byte) []byte {
	return appendNumbers(dst, int64(p.LastSlot), int64(p.Table), int64(p.Cursor))
}

// DecodePage splits a reply.
func DecodePage(body []byte) (p Page, tally []byte, err error) {
	r := reader{varint.Reader{Unread: body}}
	p.LastSlot = uint16(r.AtMost(Slots - 1))
	p.Table = uint32(r.AtMost(math.MaxUint32))
	p.Cursor = r.AtMost(CursorEnd - 1)
	return p, r.Unread, r.err()
}

// sums returns the exact sums in the order of their encoding.
func (t *Tally) sums() (all []*Usage) {
	for i := range t.Databases {
		all = append(all, &t.Databases[i])
	}
	for i := range t.Kinds {
		all = append(all, &t.Kinds[i])
	}
	return append(all, &t.Expiring)
}

// Append appends the encoded tally.
func (t *Tally) Append(dst []byte) []byte {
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
	return dst
}

// Merge adds an encoded tally of other keys. After an error, t has a part of it.
func (t *Tally) Merge(encoded []byte) error {
	r := reader{varint.Reader{Unread: encoded}}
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
		t.addPrefix(depth, db, name, r.usage())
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

type reader struct{ varint.Reader }

func (r *reader) name() (db int, name []byte) { return int(r.AtMost(database.Count - 1)), r.Bytes() }

func (r *reader) usage() Usage { return Usage{Keys: int64(r.Number()), Bytes: int64(r.Number())} }

func (r *reader) err() error {
	if r.Failed {
		return wire.ErrTruncated
	}
	return nil
}
