package bloom

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

const (
	kind     = store.KindBloom
	typeName = rdb.BloomType
)

// Type returns the [command.Type] of Bloom filters. A filter consists of layers, each a fixed-capacity
// Bloom filter, and gains a new layer when it is full.
func Type() *command.Type {
	return &command.Type{
		Kind:       kind,
		Name:       typeName,
		EventClass: 'd', // Redis's class for module types
		StoreEvent: "restore",
		Family: command.Family{
			Groups:   []command.Group{{Name: "bf", Title: "Bloom filters", Category: "bloom"}},
			Commands: slices.Concat(writes(), reads()),
		},
		Encoding:    func(*store.Entry) string { return "raw" },
		Format:      rdb.Module,
		Dump:        dump,
		RestoreBlob: restore,
		Preview: command.Preview{
			Label: "Bloom filter", Size: "BF.CARD", Unit: "item", Units: "items", Summary: "BF.INFO",
		},
	}
}

const (
	perItem  = "O(K), where K is the number of hashes in all layers"
	perItems = "O(N*K), where N is the number of items and K is the number of hashes in all layers"
)

// writes returns the specs of the commands that modify filters. Do executes a command. A short
// request can allocate a large layer, so Growth estimates in advance how many bytes it will add.
// The cost also depends on the filter rather than on the request, so Unbounded subjects every
// request to the limits on work and memory.
func writes() []*command.Spec {
	specs := []*command.Spec{
		{
			Name: "bf.reserve", Flags: command.FlagFast, Complexity: "O(N), where N is the capacity",
			Syntax:  "key error_rate:double capacity:integer [EXPANSION expansion:integer] [NONSCALING]",
			Summary: "Creates an empty Bloom filter.",
			Do:      doReserve,
			Costs:   command.Costs{Growth: reserveGrowth},
		},
		{
			Name: "bf.add", Complexity: perItem, Syntax: "key item",
			Summary: "Adds an item to a Bloom filter and returns whether it was new. If the filter does " +
				"not exist, it is created with a capacity of 100 and an error rate of 0.01.",
			Do:    doAdd,
			Costs: command.Costs{Growth: insertGrowth(parseAdd)},
		},
		{
			Name: "bf.madd", Complexity: perItems, Syntax: "key item...",
			Summary: "Adds items to a Bloom filter and returns whether each one was new.",
			Do:      doInsert(parseAdd),
			Costs:   command.Costs{Growth: insertGrowth(parseAdd)},
		},
		{
			Name: "bf.insert", Complexity: perItems,
			Syntax: "key [CAPACITY capacity:integer] [ERROR error:double] [EXPANSION expansion:integer] " +
				"[NOCREATE] [NONSCALING] ITEMS item...",
			Summary: "Adds items like BF.MADD, with options that control how a missing filter is created.",
			Do:      doInsert(parseInsert),
			Costs:   command.Costs{Growth: insertGrowth(parseInsert)},
		},
		{
			Name: "bf.loadchunk", Complexity: "O(N), where N is the size of the chunk or the filter",
			Syntax:  "key iterator:integer data",
			Summary: "Restores a chunk of a Bloom filter that was exported with BF.SCANDUMP.",
			Do:      doLoadChunk,
			Costs:   command.Costs{Growth: loadChunkGrowth},
		},
	}
	for _, s := range specs {
		s.Flags |= command.GrowingWrite
		s.KeyFlags = "RW access update"
		s.Since = "8.0.0"
		s.Unbounded = command.AlwaysUnbounded
		s.Event = command.Silent // no keyspace events, as in Redis
	}
	return specs
}

// reads returns the specs of the read-only commands.
func reads() []*command.Spec {
	const perLayer = "O(N), where N is the number of layers"
	specs := []*command.Spec{
		{
			Name: "bf.exists", Complexity: perItem, Syntax: "key item",
			Summary: "Returns whether an item was probably added to a Bloom filter.",
			Do:      doExists,
		},
		{
			Name: "bf.mexists", Complexity: perItems, Syntax: "key item...",
			Summary: "Returns whether each item was probably added to a Bloom filter.",
			Do:      doMExists,
		},
		{
			Name: "bf.card", Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the number of items added to a Bloom filter, counting only those detected as new.",
			Do:      doCard,
		},
		{
			Name: "bf.info", Complexity: perLayer,
			Syntax:  "key single_value:[CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]",
			Summary: "Returns a Bloom filter's capacity, size and other properties.",
			Do:      doInfo,
		},
		{
			Name: "bf.debug", Complexity: perLayer, Syntax: "key",
			Summary: "Returns the parameters of each layer of a Bloom filter.",
			Do:      doDebug,
		},
		{
			Name: "bf.scandump", Complexity: "O(N), where N is the size of the chunk",
			Syntax: "key iterator:integer",
			Summary: "Exports the next chunk of a Bloom filter for BF.LOADCHUNK. Start with iterator 0 and " +
				"continue until the returned iterator is 0.",
			Do: doScanDump,
		},
	}
	for _, s := range specs {
		s.Flags = command.FastRead
		s.Since = "8.0.0"
		s.Unbounded = command.AlwaysUnbounded
	}
	return specs
}
