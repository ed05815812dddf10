package zset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"slices"
)

// Type returns the [command.Type] of sorted sets, including the geospatial commands.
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
