package loader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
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
	return selectedEntries(ctx, db, func([]byte) bool { return true }, options...)
}

// EntriesWithPrefix is like Entries for the keys of all databases whose names start with prefix. It
// returns the keys in their stored form.
func EntriesWithPrefix(ctx context.Context, db *client.Client, prefix string) iter.Seq2[client.Entry, error] {
	if prefix == "" {
		return Entries(ctx, db, client.WithAllDatabases())
	}
	// The server matches a prefix against stored keys, which works only in database 0. One more scan
	// covers the other databases, however many there are.
	plain := selectedEntries(ctx, db, database.Plain, client.WithAllDatabases(), client.WithPrefix(prefix))
	others := selectedEntries(ctx, db, func(stored []byte) bool {
		_, key := database.Split(stored)
		return !database.Plain(stored) && bytes.HasPrefix(key, []byte(prefix))
	}, client.WithAllDatabases(), client.WithPrefix(database.Mark))
	return func(yield func(client.Entry, error) bool) {
		for _, scan := range []iter.Seq2[client.Entry, error]{plain, others} {
			for e, err := range scan {
				if !yield(e, err) || err != nil {
					return
				}
			}
		}
	}
}

// selectedEntries is like Entries, but skips the keys for which keep returns false.
func selectedEntries(
	ctx context.Context, db *client.Client, keep func(key []byte) bool, options ...client.Option,
) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		for e, err := range db.Scan(ctx,
			append(slices.Clip(options), client.WithAllTypes(), client.WithoutLargeValues())...) {
			if err == nil && !keep([]byte(e.Key)) {
				continue
			}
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
	v, isCollection := k.collection(string(k.read("TYPE").Bulk))
	if !isCollection {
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

// ReadValue reads the value of a key from VegaDB, Redis or Valkey with the commands that an
// application would use, so that the result does not depend on the RDB decoder. It returns nil if
// the key does not exist. If the value changes in the meantime, the result may mix its states.
//
// A stream has no Producers. A Bloom filter has one item, which joins the chunks of BF.SCANDUMP,
// and the values of unknown modules have no items.
func ReadValue(call Caller, key string) (*rdb.Value, error) {
	k := &remoteKey{call: call, key: []byte(key)}
	kind := string(k.read("TYPE").Bulk)
	v, isCollection := k.collection(kind)
	switch {
	case kind == "none", v.Type == rdb.StreamType && v.Stream == nil:
		return nil, k.err
	case isCollection:
	case kind == "string":
		v.Text = k.read("GET").Bulk
	case kind == rdb.JSONType:
		v = rdb.JSON(k.read("JSON.GET").Bulk)
	default:
		v = rdb.Value{Type: rdb.Module, Module: &rdb.ModuleValue{Name: kind}}
		if kind == rdb.BloomType {
			v.Module.Items = []rdb.Item{{Kind: rdb.ItemText, Text: k.bloomChunks()}}
		}
	}
	return &v, k.err
}

// collection reads a value in pieces if kind, which is the reply to TYPE, names a collection.
func (k *remoteKey) collection(kind string) (v rdb.Value, ok bool) {
	switch kind {
	case "list":
		return rdb.Value{Type: rdb.List, Elements: k.list()}, true
	case "set":
		return k.scan(rdb.Set, "SSCAN", 1), true
	case "zset":
		return k.scan(rdb.Sorted, "ZSCAN", 2), true
	case "hash":
		v = k.scan(rdb.Hash, "HSCAN", 2)
		v.Elements = k.withExpiries(v.Elements)
		return v, true
	case "stream":
		return rdb.Value{Type: rdb.StreamType, Stream: k.stream()}, true
	}
	return v, false
}

// bloomChunks returns the chunks of a Bloom filter, joined because their sizes vary among servers.
func (k *remoteKey) bloomChunks() (all []byte) {
	for cursor := int64(0); ; {
		reply := k.read("BF.SCANDUMP", decimal(cursor))
		all = append(all, nth(reply, 1).Bulk...)
		if cursor = nth(reply, 0).N; cursor == 0 {
			return all
		}
	}
}

// nextCount returns the number of elements to request next, given that the previous request for
// count elements returned parts. It aims for replies of about pieceBytes.
func nextCount(count int, parts []resp.Value) int {
	// At most double the count, because later elements may be larger than the ones seen so far.
	return max(1, min(2*count, pieceElements, count*pieceBytes/(1+BulkBytes(parts))))
}

// BulkBytes returns the total length of the strings in parts, including strings in nested arrays.
func BulkBytes(parts []resp.Value) (size int) {
	for i := range parts {
		size += len(parts[i].Bulk) + BulkBytes(parts[i].Elements)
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
			e := rdb.Element{Key: p[0].Bulk}
			switch t {
			case rdb.Hash:
				e.Value = p[1].Bulk
			case rdb.Sorted:
				e.Score, k.err = strconv.ParseFloat(string(p[1].Bulk), 64)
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
		if k.ignore("ERR unknown command") { // fields cannot expire before Redis 7.4 and Valkey 9
			return fields
		}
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
// key does not exist or the server is reached through a Caller.
func (k *remoteKey) version() uint64 {
	if k.call != nil {
		return 0
	}
	var r client.Receipt
	// TTL is called only for its receipt, which reports the version without transferring the value.
	_, err := k.db.TTL(k.ctx, string(k.key), client.WithReceipt(&r))
	if k.err == nil && !errors.Is(err, client.ErrNotFound) {
		k.err = err
	}
	return r.Version
}
