package strings

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Type returns the [command.Type] of strings, including bitmaps and HyperLogLogs.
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
