package list

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"slices"
)

// Type returns the [command.Type] of lists.
func Type() *command.Type {
	return &command.Type{
		Kind:       store.KindList,
		Name:       "list",
		EventClass: 'l',
		StoreEvent: "rpush",
		Family: command.Family{
			Groups: []command.Group{
				{Name: "list", Title: "Lists", Category: "list"},
			},
			Commands: slices.Concat(listCommands(), blockingCommands()),
		},
		Encoding:          encoding,
		Format:            rdb.List,
		Dump:              collection.Dump(rdb.List),
		DumpParts:         collection.DumpParts(rdb.List),
		RestoreCollection: collection.Restore,
		Preview:           command.Preview{Size: "LLEN", Unit: "element", Units: "elements"},
	}
}

// maxListpackBytes is the size up to which Redis, by default, stores a list as a listpack, its
// compact encoding for small collections.
const maxListpackBytes = 8 << 10

// encoding returns the reply to OBJECT ENCODING. To find out which encoding Redis would use, it
// computes the size that the list would have as a listpack.
func encoding(entry *store.Entry) string {
	// A listpack has a 6-byte header and a 1-byte terminator.
	const header = 7
	size := header
	for _, e := range collection.View(entry).From(0) {
		size += listpackBytes(e.Value)
		if size > maxListpackBytes {
			return "quicklist"
		}
	}
	return "listpack"
}

// listpackBytes returns the size of an element in a listpack. An element consists of a header, the
// value, and a trailing length that allows backward traversal.
func listpackBytes(value []byte) int {
	if v, ok := resp.ParseInt(value); ok {
		return listpackIntBytes(v)
	}
	// A string's header takes 1 byte for a 6-bit length, 2 bytes for a 12-bit length, and otherwise 5.
	n := len(value)
	switch {
	case n < 1<<6:
		n++
	case n < 1<<12:
		n += 2
	default:
		n += 5
	}
	// The trailing length holds 7 bits per byte. Two bytes suffice for any element that fits in
	// maxListpackBytes.
	if n < 1<<7 {
		return n + 1
	}
	return n + 2
}

// listpackIntBytes returns the size of an integer element in a listpack.
func listpackIntBytes(v int64) int {
	if v >= 0 && v < 1<<7 {
		return 2
	}
	for i, bits := range [...]int{13, 16, 24, 32} { // each width needs one more byte
		if limit := int64(1) << (bits - 1); v >= -limit && v < limit {
			return 3 + i
		}
	}
	return 10
}
