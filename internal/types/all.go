package types

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/builtin"
	"github.com/prakashpandey/vegadb/internal/types/bloom"
	"github.com/prakashpandey/vegadb/internal/types/hash"
	"github.com/prakashpandey/vegadb/internal/types/json"
	"github.com/prakashpandey/vegadb/internal/types/keys"
	"github.com/prakashpandey/vegadb/internal/types/list"
	"github.com/prakashpandey/vegadb/internal/types/set"
	"github.com/prakashpandey/vegadb/internal/types/stream"
	"github.com/prakashpandey/vegadb/internal/types/strings"
	"github.com/prakashpandey/vegadb/internal/types/zset"
)

// all returns the data types in the order in which they are documented.
func all() []*command.Type {
	return []*command.Type{
		strings.Type(),
		hash.Type(),
		list.Type(),
		set.Type(),
		zset.Type(),
		stream.Type(),
		json.Type(),
		bloom.Type(),
	}
}

// Table returns the command table, the registry in which the server and the tools look up a
// command's syntax, flags and implementation. It holds the commands of every data type, the
// commands for keys of any type (package keys), and the remaining server commands (package
// catalog). The table is built once and is shared by all callers.
func Table() *command.Table { return table() }

var table = sync.OnceValue(NewTable)

// NewTable builds a private copy of the table, for tests that need to modify its specs.
func NewTable() *command.Table {
	t, err := command.NewTable(all(), keys.Commands(), builtin.Commands())
	if err != nil {
		panic(err) // a programming error that any test would catch
	}
	return t
}
