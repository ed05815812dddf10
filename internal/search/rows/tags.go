package rows

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file implements FT.TAGVALS on top of the row pipeline that all search commands share. A
// command is compiled into a Request. Each node runs the Request on its own documents and returns
// rows, and the client's node merges them, sorts them by key and writes the reply.
//
// For example, if one node has the tags {blue, red} and another has {green, red}, the merged rows
// are blue, green, red, red, and the reply is blue, green, red.

// planTagValues returns the Request for FT.TAGVALS, which lists the distinct values of the TAG
// field f. A nil f means that the field does not exist. The request produces one row per tag, with
// the tag as the row's key, so that the usual merge step sorts the tags from all nodes.
func planTagValues(f *schema.Field) (*Request, error) {
	switch {
	case f == nil:
		return nil, resp.Err("No such field")
	case f.Kind != schema.Tag:
		return nil, resp.Err("Not a tag field")
	}
	// The plan is the smallest possible. It has only column 0, which every plan reserves as an
	// empty placeholder, and one stage that keeps all rows.
	return &Request{command: TagValues, tags: f, columns: make([]column, 1), stages: []*stage{{limit: unlimited}}}, nil
}

// listTags implements Run for FT.TAGVALS. The rows have no values of their own, so they all share
// one slice.
func (r *Request) listTags(x *index.Index, scope *index.Scope) (*Result, error) {
	result := &Result{}
	values := make([]value, len(r.columns))
	for _, tag := range x.Tags(r.tags, scope) {
		result.rows = append(result.rows, row{key: tag, values: values})
	}
	return result, scope.Flush()
}

// writeTags writes the reply to FT.TAGVALS. It removes duplicates, because several nodes may report
// the same tag.
func writeTags(w *resp.Writer, sorted []row) {
	sorted = slices.CompactFunc(sorted, func(a, b row) bool { return a.key == b.key })
	w.Set(len(sorted))
	for _, row := range sorted {
		w.BulkString(row.key)
	}
}
