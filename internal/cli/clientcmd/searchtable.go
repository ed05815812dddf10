package clientcmd

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// maxSearchColumns is the number of columns beyond which a table is harder to read than the nested
// reply.
const maxSearchColumns = 32

// searchTable formats a RESP3 reply to FT.SEARCH, FT.AGGREGATE or FT.HYBRID as a table, with one
// row per result and one column per field. For example, the reply
//
//	{total_results: 2, results: [
//	    {id: "a", extra_attributes: {name: "Ann"}},
//	    {id: "b", extra_attributes: {city: "Oslo"}}]}
//
// becomes
//
//	id  name  city
//	a   Ann
//	b         Oslo
//	(2 results)
//
// It returns false if the reply is not suitable for a table, for example because it contains a
// cursor or a warning. A value's Kind is its RESP type byte: '%' for a map and ':' for an integer.
func (l layout) searchTable(reply *resp.Value) (text string, ok bool) {
	results := reply.Field("results").Elements
	total := reply.Field("total_results")
	if reply.Kind != '%' || total.Kind != ':' || len(reply.Field("warning").Elements) > 0 {
		return "", false
	}
	// A missing field has Kind 0. Only FT.HYBRID reports "execution_time", and it puts the
	// document's fields directly in each result rather than under "extra_attributes".
	isHybrid := reply.Field("execution_time").Kind != 0
	var columns []column
	rows := make([][]cell, len(results))
	for i, result := range results {
		// These columns describe the result itself. If a document also has a field named "id" or
		// "score", that field gets a separate column.
		var resultColumns []column
		for _, name := range []string{"id", "score", "sortkey"} {
			if v := result.Field(name); v.Kind != 0 && !isHybrid {
				resultColumns = append(resultColumns, leftAligned(name))
				rows[i] = append(rows[i], cell{text: cellText(v)})
			}
		}
		if i == 0 {
			columns = resultColumns
		}
		if !isHybrid {
			result = result.Field("extra_attributes")
		}
		// The elements alternate between field names and values. A name that has not been seen yet
		// adds a column, which may be truncated to 8 characters on a narrow terminal.
		for pair := range slices.Chunk(result.Elements, 2) {
			c := flexible(cellText(pair[0]), 8)
			at := slices.Index(columns, c)
			if at < 0 {
				at = len(columns)
				columns = append(columns, c)
			}
			if at >= maxSearchColumns {
				return "", false
			}
			rows[i] = padded(rows[i], at+1)
			rows[i][at].text = cellText(pair[1])
		}
	}
	for i := range rows {
		rows[i] = padded(rows[i], len(columns))[:len(columns)]
	}
	if len(columns) > 0 {
		text = l.table(columns, rows)
	}
	count := countOf(total.N, "result")
	if int64(len(rows)) != total.N {
		count = fmt.Sprintf("%d of %s", len(rows), count)
	}
	return text + l.dim("("+count+")") + "\n", true
}

// padded extends row with empty cells until it has at least the given length.
func padded(row []cell, length int) []cell {
	return append(row, make([]cell, max(0, length-len(row)))...)
}

func cellText(v resp.Value) string {
	if v.Null {
		return ""
	}
	return resp.OneLine(appendRaw(nil, &v, ", "))
}
