package undo

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A Filter selects the change feed commands that modify a key, or any key with a given prefix. This
// includes flushes and swaps of the key's database. It excludes commands that only read the key,
// such as a COPY that has the key as its source.
type Filter struct {
	Key
	IsPrefix bool
}

// Selects reports whether the filter matches the command args, which was executed in database db.
// db may be database.All.
func (f *Filter) Selects(db int, args [][]byte) bool {
	spec, err := types.Table().Resolve(args)
	if err != nil {
		return true // a command from a newer server, which may have changed the key
	}
	// Commands such as SWAPDB and MOVE take database numbers as arguments.
	mentionsDB := spec.FindDatabases != nil && slices.ContainsFunc(spec.FindDatabases(args), func(arg []byte) bool {
		return string(arg) == strconv.Itoa(f.Database)
	})
	if !spec.Keyed() { // a flush or a swap
		flushesAll := db == database.All && spec.FindDatabases == nil
		return db == f.Database || mentionsDB || flushesAll
	}
	// A command such as COPY may write to a database other than the one that it ran in.
	if spec.TargetDatabase != nil {
		if target, ok := spec.TargetDatabase(args); ok {
			db = target
		}
	}
	movesIntoDB := spec.Tag == command.TagMove && mentionsDB
	if db != f.Database && !movesIntoDB {
		return false
	}
	return slices.ContainsFunc(redo.AppendAccesses(nil, spec, args), func(a redo.Access) bool {
		matches := string(a.Key) == f.Name || (f.IsPrefix && strings.HasPrefix(string(a.Key), f.Name))
		return a.Writes && matches
	})
}
