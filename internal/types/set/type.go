package set

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// Type returns the [command.Type] of sets.
func Type() *command.Type {
	return &command.Type{
		Kind:       store.KindSet,
		Name:       "set",
		EventClass: 's',
		StoreEvent: "sadd",
		Family: command.Family{
			Groups: []command.Group{
				{Name: "set", Title: "Sets", Category: "set"},
			},
			Commands: slices.Concat(setCommands(), setCombinations()),
		},
		Encoding:          encoding,
		Format:            rdb.Set,
		Dump:              collection.Dump(rdb.Set),
		DumpParts:         collection.DumpParts(rdb.Set),
		RestoreCollection: collection.Restore,
		Preview:           command.Preview{Size: "SCARD", Unit: "element", Units: "elements"},
	}
}

// encoding returns the reply to OBJECT ENCODING. VegaDB does not use Redis's encodings, so it
// reports the one that Redis would choose: "intset" for a small set of integers, "listpack" for any
// other small set, and otherwise "hashtable".
func encoding(e *store.Entry) string {
	if collection.IsIntSet(collection.View(e)) {
		return "intset"
	}
	return collection.Encoding(e, collection.ListpackElements, "hashtable")
}
