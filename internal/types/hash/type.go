package hash

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// Type returns the [command.Type] of hashes.
func Type() *command.Type {
	return &command.Type{
		Kind:       store.KindHash,
		Name:       "hash",
		EventClass: 'h',
		StoreEvent: "hset",
		Family: command.Family{
			Groups: []command.Group{
				{Name: "hash", Title: "Hashes", Category: "hash"},
			},
			Commands: slices.Concat(hashCommands(), hashExpiryCommands()),
		},
		Encoding:          encoding,
		Format:            rdb.Hash,
		Dump:              collection.Dump(rdb.Hash),
		DumpParts:         collection.DumpParts(rdb.Hash),
		RestoreCollection: collection.Restore,
		Preview:           command.Preview{Size: "HLEN", Unit: "element", Units: "elements"},
	}
}

// encoding returns the reply to OBJECT ENCODING, which is the name of the encoding that Redis would
// use for the hash. Redis calls a small hash "listpackex" if any field has an expiry. Counting the
// fields that have expired at the latest possible time finds all such fields.
func encoding(e *store.Entry) string {
	name := collection.Encoding(e, collection.ListpackFields, "hashtable")
	if name == "listpack" && collection.View(e).Expired(command.MaxFieldExpiry) > 0 {
		return "listpackex"
	}
	return name
}
