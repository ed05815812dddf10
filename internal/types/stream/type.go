package stream

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// Type returns the definition of the stream data type, including its commands.
func Type() *command.Type {
	return &command.Type{
		Kind:       store.KindStream,
		Name:       "stream",
		EventClass: 't',
		StoreEvent: "xadd",
		Family: command.Family{
			Groups: []command.Group{
				{Name: "stream", Title: "Streams", Category: "stream"},
			},
			Commands: streamCommands(),
		},
		Encoding:          func(*store.Entry) string { return "stream" },
		Format:            rdb.StreamType,
		Dump:              dump,
		DumpParts:         dumpParts,
		RestoreCollection: restore,
		RestoredBytes:     restoredBytes,
		ElementBytes:      func(e *store.Element, _ bool) int { return len(e.Key) + len(e.Value) + 6 },
		Preview:           command.Preview{Size: "XLEN", Unit: "entry", Units: "entries"},
	}
}

func dump(e *store.Entry) rdb.Value {
	return rdb.Value{Type: rdb.StreamType, Stream: streamOf(collection.View(e)).dump()}
}

// restore implements Type.RestoreCollection. It fills an empty collection with the stream in v,
// which was decoded from Redis's RDB format.
func restore(to *store.Collection, v *rdb.Value, now int64, scratch *store.StreamElements) {
	s := streamOf(to)
	s.restore(v.Stream, scratch)
	if v.Stream.Producers != nil { // the payload uses a format from Redis 8.6 or later
		s.restoreRecent(v.Stream, now)
	}
}

// restoredBytes estimates the memory that the stream in v will use once restored.
func restoredBytes(v *rdb.Value) int {
	return bytesOfEntries(v.Stream.Entries) + bytesOfRequests(v.Stream.Producers)
}
