// Package types lists the data types, and builds the table of all commands from them.
package types

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
)

// Table returns the table of all commands. Each call returns the same table.
func Table() *command.Table { return table() }

var table = sync.OnceValue(func() *command.Table { return command.NewTable(command.AllCommands()...) })
