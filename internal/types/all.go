package types

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/catalog"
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

// all lists the data types, in the order of the documentation.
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

// Table returns the table of all commands and types. Each call returns the same table.
func Table() *command.Table { return table() }

var table = sync.OnceValue(NewTable)

// NewTable builds a separate table, whose specs a test may change.
func NewTable() *command.Table {
	t, err := command.NewTable(all(), keys.Commands(), catalog.Commands())
	if err != nil {
		panic(err) // a programming error, which every test finds
	}
	return t
}
