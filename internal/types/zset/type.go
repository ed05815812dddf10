package zset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"slices"
)

// Type returns the descriptor that registers the sorted set data type, including the geospatial
// commands, with the server. Besides listing the commands, it tells the type-independent code how
// to handle a value:
//   - Encoding produces the reply to OBJECT ENCODING.
//   - Format and the Dump and Restore functions convert the value to and from Redis's RDB format.
//   - EventClass is the type's letter in notify-keyspace-events, and StoreEvent is the notification
//     sent when a whole value arrives from another partition (shard).
//   - Preview tells the web console which command returns the value's size.
func Type() *command.Type {
	return &command.Type{
		Kind:       store.KindSorted,
		Name:       "zset",
		EventClass: 'z',
		StoreEvent: "zadd",
		Family: command.Family{
			Groups: []command.Group{
				{Name: "sorted-set", Title: "Sorted sets", Category: "sortedset"},
				{Name: "geo", Title: "Geospatial", Category: "geo"},
			},
			Commands: slices.Concat(addCommands(), memberCommands(), rangeCommands(), popCommands(),
				combineCommands(), blockingCommands(), geoCommands()),
		},
		Encoding:          encoding,
		Format:            rdb.Sorted,
		Dump:              collection.Dump(rdb.Sorted),
		DumpParts:         collection.DumpParts(rdb.Sorted),
		RestoreCollection: collection.Restore,
		Preview:           command.Preview{Label: "sorted set", Size: "ZCARD", Unit: "element", Units: "elements"},
	}
}

// encoding returns the encoding that Redis would choose for the sorted set, which is "listpack" if
// it is small and "skiplist" otherwise.
func encoding(e *store.Entry) string {
	return collection.Encoding(e, collection.ListpackElements, "skiplist")
}
