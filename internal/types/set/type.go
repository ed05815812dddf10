package set

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// Type returns the type of sets.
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
		ElementBytes:      func(e *store.Element, _ bool) int { return len(e.Key) + 4 },
		Preview:           command.Preview{Size: "SCARD", Unit: "element", Units: "elements"},
	}
}

// intSetElements is Redis's default limit for the encoding intset.
const intSetElements = 512

func encoding(e *store.Entry) string {
	if members := collection.View(e); members.Len() <= intSetElements && allIntegers(members) {
		return "intset"
	}
	return collection.Encoding(e, collection.ListpackElements, "hashtable")
}

func allIntegers(members *store.Collection) bool {
	for _, e := range members.From(0) {
		if _, ok := resp.ParseInt(e.Key); !ok {
			return false
		}
	}
	return true
}
