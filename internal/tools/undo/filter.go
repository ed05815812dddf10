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

// Filter selects the commands of the change feed that change a key, or the keys with a prefix. That includes the
// flushes and swaps of its database, but not the commands that only read it, such as COPY from the key.
type Filter struct {
	Key
	IsPrefix bool
}

// Selects reports whether the filter selects a command that was executed in a database, or in database.All.
func (f *Filter) Selects(db int, args [][]byte) bool {
	spec, err := types.Table().Resolve(args)
	if err != nil {
		return true // a newer server has this command, and it may have changed the key
	}
	namesDatabase := spec.FindDatabases != nil && slices.ContainsFunc(spec.FindDatabases(args), func(arg []byte) bool {
		return string(arg) == strconv.Itoa(f.Database)
	})
	if !spec.Keyed() { // a flush or a swap
		flushesAll := db == database.All && spec.FindDatabases == nil
		return db == f.Database || namesDatabase || flushesAll
	}
	if spec.TargetDatabase != nil {
		if target, ok := spec.TargetDatabase(args); ok {
			db = target
		}
	}
	movesHere := spec.Tag == command.TagMove && namesDatabase
	if db != f.Database && !movesHere {
		return false
	}
	return slices.ContainsFunc(redo.AppendAccesses(nil, spec, args), func(a redo.Access) bool {
		matches := string(a.Key) == f.Name || (f.IsPrefix && strings.HasPrefix(string(a.Key), f.Name))
		return a.Writes && matches
	})
}
