package strings

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Type returns the type of strings, which also hold bitmaps and HyperLogLogs.
func Type() *command.Type {
	return &command.Type{
		Kind:       store.KindString,
		Name:       "string",
		EventClass: '$',
		StoreEvent: "set",
		Family: command.Family{
			Groups: []command.Group{
				{Name: "string", Title: "Strings", Category: "string"},
				{Name: "bitmap", Title: "Bits of strings", Category: "bitmap"},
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

// embeddedBytes is the length up to which Redis uses the encoding embstr.
const embeddedBytes = 44

func encoding(e *store.Entry) string {
	if _, ok := resp.ParseInt(e.Value); ok {
		return "int"
	}
	if e.Bytes() <= embeddedBytes {
		return "embstr"
	}
	return "raw"
}
