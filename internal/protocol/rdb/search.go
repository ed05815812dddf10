package rdb

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// This file handles search index definitions in snapshot files. VegaDB saves and restores its own
// definitions in auxiliary fields. It cannot load the definitions that Redis saves, so it only
// extracts their names in order to tell the user which indexes to recreate.

// searchModule is the module type name of the section in which Redis stores its search index
// definitions.
const searchModule = "ft_index0"

// indexesAux, followed by a database number, is the name of the auxiliary field in which VegaDB
// stores its own index definitions. Redis and Valkey ignore auxiliary fields that they do not know.
const indexesAux = "vegadb-indexes-"

// AddIndexes writes a database's search index definitions, in the encoding of package definitions.
// Any error is reported by Close.
func (w *Writer) AddIndexes(db int, definitions []byte) {
	name := strconv.AppendInt([]byte(indexesAux), int64(db), 10)
	w.write(appendText(appendText([]byte{opAux}, name), definitions))
}

// readIndexes stores an auxiliary field in r.metadata.Indexes if it was written by AddIndexes.
func (r *Reader) readIndexes(name, value string) {
	number, found := strings.CutPrefix(name, indexesAux)
	if !found {
		return
	}
	db, err := strconv.ParseUint(number, 10, 16)
	if err != nil || !strings.HasPrefix(value, database.DefinitionsMark) {
		r.leaveOut("search indexes in an unknown format")
		return
	}
	if r.metadata.Indexes == nil {
		r.metadata.Indexes = map[int][]byte{}
	}
	r.metadata.Indexes[int(db)] = []byte(value)
}

// describeIndexes returns a line for Metadata.LeftOut for each index in the items of the searchModule
// section.
//
// The section starts with two numbers: whether it precedes or follows the keys, and how many
// indexes there are. The encoding of an index changes with almost every Redis release, so instead
// of parsing it, describeIndexes searches for the pattern with which an index starts: its name,
// nonzero flags, a nonzero field count, the first field's name, and another number.
//
// The pattern does not match anywhere else. Wherever else two numbers appear between two strings,
// the first number is 0, except at the end of an index, where a synonym group or stop word is
// followed by the timeout and the alias count. In that case either the alias count is 0, or the
// first alias is not followed by a number.
func describeIndexes(items []Item) (lines []string) {
	start := []ItemKind{ItemText, ItemUnsigned, ItemUnsigned, ItemText, ItemUnsigned}
	hasKind := func(item Item, kind ItemKind) bool { return item.Kind == kind }
	for i := 0; i+len(start) <= len(items); i++ {
		hasFlagsAndFields := items[i+1].Number != 0 && items[i+2].Number != 0
		if hasFlagsAndFields && slices.EqualFunc(items[i:i+len(start)], start, hasKind) {
			lines = append(lines, DescribeIndex(bytes.TrimSuffix(items[i].Text, []byte{0})))
		}
	}
	// items[1] is the number of indexes. Report any that the search did not find.
	if len(items) > 1 && items[1].Number > uint64(len(lines)) {
		unnamed := items[1].Number - uint64(len(lines))
		lines = append(lines, fmt.Sprintf("search indexes in an unknown format (%d): FT._LIST lists them", unnamed))
	}
	return lines
}

// DescribeIndex returns the message that tells the user about a Redis search index that was not
// copied.
func DescribeIndex(name []byte) string {
	return fmt.Sprintf("the search index %.100q: send its FT.CREATE to VegaDB", name)
}
