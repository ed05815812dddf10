package zset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"slices"
)

// Type returns the type of sorted sets, which also hold geospatial indexes.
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
			Commands: slices.Concat(sortedAdditions(), sortedMembers(), sortedRanges(), sortedPops(),
				sortedCombinations(), waitingSortedCommands(), geoCommands()),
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

func encoding(e *store.Entry) string {
	return collection.Encoding(e, collection.ListpackElements, "skiplist")
}

func elementBytes(e *store.Element, large bool) int {
	const score = 8
	if large && len(e.Key) > store.LongMemberBytes { // the second tree has only a stub
		const stub = 22
		return len(e.Key) + score + 4 + stub
	}
	if large { // the member is in two trees
		return 2 * (len(e.Key) + score + 4)
	}
	return len(e.Key) + score + 2
}
