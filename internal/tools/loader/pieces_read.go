package loader

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A large collection is read with several commands, so that no single reply has to hold all of it.
// Each piece holds roughly pieceElements elements or pieceBytes bytes, whichever is reached first.
const (
	pieceElements = 4096
	pieceBytes    = 256 << 10
)

// Entries iterates over all keys in db and their values. Strings are returned as they are, and
// other types (Typed) as DUMP payloads. It is like Client.Scan with WithAllTypes, except that it
// reads large collections in pieces.
//
// A collection that is read in pieces is not a point-in-time snapshot. As with HSCAN, a hash, set
// or sorted set includes every element that existed throughout the read. A list is reread if it
// changed during the read. A stream includes the entries that existed when the read began and were
// not deleted during it.
func Entries(ctx context.Context, db *client.Client, options ...client.Option) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		for e, err := range db.Scan(ctx,
			append(slices.Clip(options), client.WithAllTypes(), client.WithoutLargeValues())...) {
			// The scan returns a large collection without its value.
			if err == nil && e.Typed && len(e.Value) == 0 {
				e.Value, err = readInPieces(ctx, db, e.Key)
				if err == nil && e.Value == nil {
					continue // deleted since the scan saw it
				}
			}
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// readInPieces reads a large value with several commands and returns it as a DUMP payload. It
// returns nil if the key does not exist.
func readInPieces(ctx context.Context, db *client.Client, key string) (payload []byte, err error) {
	// k runs commands against the key. It records the first error in k.err and returns empty
	// replies from then on, so the error is checked only once, at the end.
	k := &remoteKey{ctx: ctx, db: db, key: []byte(key)}
	var v rdb.Value
	switch kind := k.read("TYPE"); string(kind.Bulk) {
	case "list":
		v = rdb.Value{Type: rdb.List, Elements: k.list()}
	case "set":
		v = k.scan(rdb.Set, "SSCAN", 1)
	case "zset":
		v = k.scan(rdb.Sorted, "ZSCAN", 2)
	case "hash":
		v = k.scan(rdb.Hash, "HSCAN", 2)
		v.Elements = k.withExpiries(v.Elements)
	case "stream":
		v = rdb.Value{Type: rdb.StreamType, Stream: k.stream()}
	default:
		payload = k.read("DUMP").Bulk
	}
	if k.err != nil {
		return nil, fmt.Errorf("read the large key %.64q: %w", key, k.err)
	}
	if len(v.Elements) > 0 || v.Stream != nil {
		payload = rdb.Dump(&v)
	}
	return payload, nil
}

// nextCount returns the number of elements to request next, given that the previous request for
// count elements returned parts. It aims for replies of about pieceBytes.
func nextCount(count int, parts []resp.Value) int {
	// At most double the count, because later elements may be larger than the ones seen so far.
	return max(1, min(2*count, pieceElements, count*pieceBytes/(1+bulkBytes(parts))))
}

// bulkBytes returns the total length of the strings in parts, including strings in nested arrays.
func bulkBytes(parts []resp.Value) (size int) {
	for i := range parts {
		size += len(parts[i].Bulk) + bulkBytes(parts[i].Elements)
	}
	return size
}

// scan reads all elements using a cursor command such as HSCAN. itemsPerElement is the number of
// reply items that make up one element.
func (k *remoteKey) scan(t rdb.Type, command string, itemsPerElement int) rdb.Value {
	v := rdb.Value{Type: t}
	seen := map[string]struct{}{}
	for cursor, count := []byte("0"), 1; ; {
		page := k.read(command, cursor, []byte("COUNT"), decimal(count)).Elements
		// A reply is [next cursor, items]. After an error, it is empty.
		if len(page) != 2 {
			return v
		}
		for p := page[1].Elements; len(p) >= itemsPerElement && k.err == nil; p = p[itemsPerElement:] {
			e := rdb.Element{Key: p[0].Bulk, Value: p[itemsPerElement-1].Bulk}
			if t == rdb.Sorted {
				e.Score, k.err = strconv.ParseFloat(string(e.Value), 64)
			}
			seen[string(e.Key)] = struct{}{}
			if len(seen) > len(v.Elements) { // skip duplicates, which Redis rejects in a file
				v.Elements = append(v.Elements, e)
			}
		}
		if cursor, count = page[0].Bulk, nextCount(count, page[1].Elements); string(cursor) == "0" {
			return v
		}
	}
}

// withExpiries fills in the expiration time of each hash field, and removes the fields that no
// longer exist.
func (k *remoteKey) withExpiries(fields []rdb.Element) []rdb.Element {
	// HPEXPIRETIME returns -2 for a missing field, and -1 for a field that does not expire.
	const absent = -2
	kept := fields[:0]
	for len(fields) > 0 && k.err == nil {
		var names [][]byte
		for size := 0; len(names) < min(len(fields), pieceElements) && size < pieceBytes; {
			name := fields[len(names)].Key
			names = append(names, name)
			size += len(name)
		}
		reply := k.read("HPEXPIRETIME", append([][]byte{[]byte("FIELDS"), decimal(len(names))}, names...)...)
		for i, at := range reply.Elements {
			if at.N != absent {
				fields[i].ExpireAt = max(at.N, 0)
				kept = append(kept, fields[i])
			}
		}
		fields = fields[len(names):]
	}
	return kept
}

var errListChanges = errors.New("the list changes faster than it can be read: stop its writers, or take a backup")

// list reads all elements of a list. A concurrent write could shift their positions, so list starts
// over unless the key has the same version before and after the read. It gives up after five
// attempts.
func (k *remoteKey) list() (all []rdb.Element) {
	for range 5 {
		all = all[:0]
		before := k.version()
		for count := 1; ; {
			page := k.read("LRANGE", decimal(len(all)), decimal(len(all)+count-1)).Elements
			for i := range page {
				all = append(all, rdb.Element{Value: page[i].Bulk})
			}
			if len(page) < count {
				break
			}
			count = nextCount(count, page)
		}
		if k.version() == before || k.err != nil {
			return all
		}
	}
	k.err = errListChanges
	return nil
}

// version returns the key's version, a number that increases with every write to it, or 0 if the
// key does not exist.
func (k *remoteKey) version() uint64 {
	var r client.Receipt
	// TTL is called only for its receipt, which reports the version without transferring the value.
	_, err := k.db.TTL(k.ctx, string(k.key), client.WithReceipt(&r))
	if k.err == nil && !errors.Is(err, client.ErrNotFound) {
		k.err = err
	}
	return r.Version
}
