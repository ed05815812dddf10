package hash

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// Type returns the definition of the hash type, through which the server finds its commands and
// handles its values generically.
//
// EventClass is the type's letter in notify-keyspace-events, and StoreEvent is the event emitted
// when a whole hash arrives from another partition. Format, Dump, DumpParts and RestoreCollection
// convert to and from Redis's RDB format. Preview tells the web console how to obtain and label a
// hash's size.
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
