package strings

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Type returns the descriptor that registers the string data type, including bitmaps and
// HyperLogLogs, with the server. Besides listing the commands, it tells the type-independent code
// how to handle a value:
//   - Encoding produces the reply to OBJECT ENCODING.
//   - Format and the Dump and Restore functions convert the value to and from Redis's RDB format.
//   - EventClass is the type's letter in notify-keyspace-events, and StoreEvent is the notification
//     sent when a whole value arrives from another partition (shard).
//   - Preview tells the web console which command returns the value's size.
func Type() *command.Type {
	return &command.Type{
		Kind:       store.KindString,
		Name:       "string",
		EventClass: '$',
		StoreEvent: "set",
		Family: command.Family{
			Groups: []command.Group{
				{Name: "string", Title: "Strings", Category: "string"},
				{Name: "bitmap", Title: "Bitmaps", Category: "bitmap"},
				{Name: "hyperloglog", Title: "HyperLogLog", Category: "hyperloglog"},
			},
			Commands: slices.Concat(
				stringCommands(), moreStringCommands(), comparingCommands(), bitCommands(), hyperloglogCommands()),
		},
		Encoding:    encoding,
		Format:      rdb.String,
		Dump:        func(e *store.Entry) rdb.Value { return rdb.Value{Text: e.Value} },
		RestoreBlob: func(v *rdb.Value) ([]byte, error) { return v.Text, nil },
		Preview:     command.Preview{Size: "STRLEN"},
	}
}

// embeddedBytes is the maximum length of a string that Redis stores with the embstr encoding.
const embeddedBytes = 44

// encoding returns the encoding that Redis would use for the string, for OBJECT ENCODING.
func encoding(e *store.Entry) string {
	if _, ok := resp.ParseInt(e.Value); ok {
		return "int"
	}
	if e.Bytes() <= embeddedBytes {
		return "embstr"
	}
	return "raw"
}
