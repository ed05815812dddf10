package stream

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// Type returns the [command.Type] of streams.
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
		Preview:           command.Preview{Size: "XLEN", Unit: "entry", Units: "entries"},
	}
}

// dump converts the stream stored in e, including its consumer groups, to its RDB representation.
func dump(e *store.Entry) rdb.Value {
	return rdb.Value{Type: rdb.StreamType, Stream: streamOf(collection.View(e)).dump()}
}

// restore implements Type.RestoreCollection. It fills an empty collection with the stream in v,
// which was decoded from Redis's RDB format.
func restore(to *store.Collection, v *rdb.Value, now int64, scratch *store.StreamElements) {
	s := streamOf(to)
	s.restore(v.Stream, scratch)
	// Only payloads from Redis 8.6 or later can carry the state of idempotent XADD requests and of
	// entries released by XNACK, which restoreRecent loads.
	if v.Stream.Producers != nil {
		s.restoreRecent(v.Stream, now)
	}
}

// restoredBytes estimates the memory that the stream in v will use once restored.
func restoredBytes(v *rdb.Value) int {
	return bytesOfEntries(v.Stream.Entries) + bytesOfRequests(v.Stream.Producers)
}
