package rows

import (
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/index"
)

// This file writes the replies to search commands. A Request is a compiled command. Each node runs
// it on its own documents and returns a Result that holds rows, one per document or group. A row
// has one value per column, and fields such as r.score and r.sortKey are column indexes. A column
// is visible if it appears in the reply under its name.
//
// For example, FT.SEARCH with WITHSCORES and one match produces:
//
//	RESP2  [1, key, score, [field, value]]
//	RESP3  {results: [{id: key, score: score, extra_attributes: {field: value}, values: []}], ...}

// Reply merges the results from all nodes, runs the rest of the pipeline and writes the reply to w.
// If it returns an error, nothing has been written. elapsed is the time that the command has taken
// so far, which FT.HYBRID includes in its reply.
//
// Reply modifies the results, so they cannot be reused. If Cursor.Count is set, use FirstPage
// instead.
func (r *Request) Reply(w *resp.Writer, results []*Result, scope *index.Scope, elapsed time.Duration) error {
	e := &execution{Request: r, Scope: scope}
	total, rows := e.merge(results)
	if err := e.Flush(); err != nil {
		return err
	}
	switch r.command {
	case Hybrid:
		r.writeHybrid(w, total, rows, elapsed)
	case TagValues:
		writeTags(w, rows)
	default:
		r.WritePage(w, Page{total, rows}, 0)
	}
	return nil
}

// WritePage writes page as the reply to FT.SEARCH, FT.AGGREGATE or FT.CURSOR READ. cursor is the
// cursor's ID, or 0 if this is the last page.
//
// In RESP3, the reply is a map, and so is each row. In RESP2, it is a flat array that holds the
// total followed by the elements of every row.
func (r *Request) WritePage(w *resp.Writer, page Page, cursor int64) {
	total, rows := page.total, page.rows
	if r.withCursor {
		w.Array(2)
		// With a cursor, the reply is a pair of the page and the cursor ID, so the ID is written
		// last.
		defer w.Int(cursor)
	}
	if w.Proto == 3 {
		w.Map(5)
		w.Simple("attributes")
		w.Array(0)
		w.Simple("format")
		w.Simple("STRING")
		w.Simple("results")
		w.Array(len(rows))
		r.writeRows(w, rows)
		w.Simple("total_results")
		w.Count(total)
		w.Simple("warning")
		w.Array(0)
		return
	}
	w.Array(1 + len(rows)*len(r.parts()))
	w.Count(total)
	r.writeRows(w, rows)
}

// parts returns the RESP3 names of the elements that the reply contains for each row.
func (r *Request) parts() []string {
	return namesIf(
		flag{"id", r.command == Search},
		flag{"score", r.withScores},
		flag{"sortkey", r.withSortKeys},
		flag{"extra_attributes", !r.noContent})
}

// flag is a name that namesIf includes only if isSet is true.
type flag struct {
	name  string
	isSet bool
}

// namesIf returns the names of the flags that are set.
func namesIf(flags ...flag) (names []string) {
	for _, f := range flags {
		if f.isSet {
			names = append(names, f.name)
		}
	}
	return names
}

func (r *Request) writeRows(w *resp.Writer, rows []row) {
	parts := r.parts()
	if w.Proto == 3 {
		parts = append(parts, "values")
	}
	var fields []value
	for i := 0; i < len(rows) && !w.Exceeded(); i++ {
		row := &rows[i]
		if w.Proto == 3 {
			w.Map(len(parts))
		}
		for _, part := range parts {
			if w.Proto == 3 {
				w.Simple(part)
			}
			switch part {
			case "id":
				w.BulkString(row.key)
			case "score":
				w.Double(row.values[r.score].number)
			case "sortkey":
				writeSortKey(w, row.values[r.sortKey])
			case "extra_attributes":
				fields = r.appendFields(fields[:0], row)
				w.Map(len(fields) / 2)
				writeValues(w, fields)
			case "values":
				w.Array(0)
			}
		}
	}
}

// appendFields appends the names and values of the row's visible fields to fields. A visible column
// takes precedence over a document field with the same name.
func (r *Request) appendFields(fields []value, row *row) []value {
	for i, v := range row.values {
		// Skip hidden columns, and columns that a later one with the same name has shadowed.
		if name := r.columns[i].name; v.kind != absent && r.visible[name] == i {
			fields = append(fields, textOf(name), v)
		}
	}
	for field := range slices.Chunk(row.values[r.document].list, 2) {
		if len(field) == 2 && r.visible[field[0].text] == 0 {
			fields = append(fields, field...)
		}
	}
	return fields
}

func writeValues(w *resp.Writer, values []value) {
	for _, v := range values {
		switch v.kind {
		case number, text:
			w.BulkString(v.String())
		case list:
			w.Array(len(v.list))
			writeValues(w, v.list)
		default:
			w.Null()
		}
	}
}

// writeSortKey writes the value for WITHSORTKEYS, which has the prefix "#" for a number and "$" for
// a string.
func writeSortKey(w *resp.Writer, v value) {
	switch v.kind {
	case number:
		w.BulkString("#" + strconv.FormatFloat(v.number, 'g', 17, 64))
	case text:
		w.BulkString("$" + v.text)
	default:
		w.Null()
	}
}
