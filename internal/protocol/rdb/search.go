package rdb

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// searchModule is the type of the section in which Redis stores the definitions of its search indexes.
const searchModule = "ft_index0"

// indexesFact, followed by the number of a database, names the auxiliary field in which VegaDB
// stores its own index definitions. Redis and Valkey ignore auxiliary fields that they do not know.
const indexesFact = "vegadb-indexes-"

// AddIndexes writes the index definitions of a database, in the encoding of package definitions.
// Close reports any error.
func (w *Writer) AddIndexes(db int, definitions []byte) {
	name := strconv.AppendInt([]byte(indexesFact), int64(db), 10)
	w.write(appendText(appendText([]byte{opFact}, name), definitions))
}

// readIndexes stores an auxiliary field in r.Indexes if AddIndexes wrote it.
func (r *Reader) readIndexes(name, value string) {
	number, ours := strings.CutPrefix(name, indexesFact)
	if !ours {
		return
	}
	db, err := strconv.ParseUint(number, 10, 8)
	if err != nil || db >= database.Count || !strings.HasPrefix(value, database.DefinitionsMark) {
		r.leaveOut("search indexes in an unknown format")
		return
	}
	r.Indexes[db] = []byte(value)
}

// describeIndexes names each index in the items of that section, for Reader.LeftOut.
//
// The section starts with its position in the file and the number of indexes. The format of an index changes with
// almost every release, so only its start is recognized: the name, the flags, the number of fields, and the first
// field's name with a number after it. Elsewhere, the first of two numbers between two strings is 0, except at the
// end of an index: a synonym group or stop word, the timeout, and the number of aliases. There, either that number
// is 0, or no number follows the first alias.
func describeIndexes(items []Item) (lines []string) {
	start := []ItemKind{ItemText, ItemUnsigned, ItemUnsigned, ItemText, ItemUnsigned}
	hasKind := func(item Item, kind ItemKind) bool { return item.Kind == kind }
	for i := 0; i+len(start) <= len(items); i++ {
		hasFlagsAndFields := items[i+1].Number != 0 && items[i+2].Number != 0
		if hasFlagsAndFields && slices.EqualFunc(items[i:i+len(start)], start, hasKind) {
			lines = append(lines, DescribeIndex(bytes.TrimSuffix(items[i].Text, []byte{0})))
		}
	}
	if len(items) > 1 && items[1].Number > uint64(len(lines)) {
		unnamed := items[1].Number - uint64(len(lines))
		lines = append(lines, fmt.Sprintf("search indexes in an unknown format (%d): FT._LIST names them", unnamed))
	}
	return lines
}

// DescribeIndex returns the words for a search index of Redis that was not copied.
func DescribeIndex(name []byte) string {
	return fmt.Sprintf("the search index %.100q: send its FT.CREATE to VegaDB", name)
}
