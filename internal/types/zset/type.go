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
//   - ElementBytes estimates the size of one element for MEMORY USAGE, as its data plus a small
//     overhead.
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
		ElementBytes:      elementBytes,
		Preview:           command.Preview{Size: "ZCARD", Unit: "element", Units: "elements"},
	}
}

// encoding returns the encoding that Redis would choose for the sorted set, which is "listpack" if
// it is small and "skiplist" otherwise.
func encoding(e *store.Entry) string {
	return collection.Encoding(e, collection.ListpackElements, "skiplist")
}

// elementBytes estimates the memory that one member uses. large is true if the set is stored as two
// trees, one ordered by member and one by score, rather than as a packed value.
func elementBytes(e *store.Element, large bool) int {
	// A score is a float64. The constants 4 and 2 below are estimates of the per-element overhead.
	const score = 8
	if large && len(e.Key) > store.LongMemberBytes { // one tree stores only a stub of a long member
		const stub = 22
		return len(e.Key) + score + 4 + stub
	}
	if large { // both trees store the member
		return 2 * (len(e.Key) + score + 4)
	}
	return len(e.Key) + score + 2
}
