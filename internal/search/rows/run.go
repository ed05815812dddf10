package rows

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/index"
)

// This file executes a Request. On every node, Run finds the matching documents and passes them
// through the first stage of the pipeline, which filters them and then either groups them or keeps
// the best rows. The node that the client is connected to then merges these Results and runs the
// remaining stages.
//
// To avoid loading documents needlessly, columns are read in two passes. The early columns, which
// the first stage needs, are read for every match. The others are read only for the rows that the
// stage keeps.

// A Result holds the rows that the first stage of a Request produced on one node.
type Result struct {
	total int // the number of rows that passed the stage's filters
	rows  []row
}

// Add merges other into r. Both must come from the same request, run on different documents.
func (r *Result) Add(other *Result) {
	r.total += other.total
	r.rows = append(r.rows, other.rows...)
}

// A row represents a document or a group.
type row struct {
	key    string  // document key, or the group's encoded properties
	values []value // one per column
	match  int     // index of the document in execution.docs
}

func (r *row) size() int { return rowBytes + len(r.key) + sizeOf(r.values...) }

// NeedsStatistics reports whether the reply depends on scores. If it does, every node must run the
// request with the combined statistics of all nodes, so that their scores are comparable.
func (r *Request) NeedsStatistics() bool { return r.score != 0 }

// Run executes the query and the first stage on one index. The Result remains valid even if the
// index or the documents change afterward.
func (r *Request) Run(x *index.Index, scope *index.Scope) (*Result, error) {
	parts := []*Request{r}
	switch r.command {
	case Hybrid:
		parts = r.sides()
	case TagValues:
		return r.listTags(x, scope)
	}
	// Find the matches for every part before running any stage, so that all parts can detach from
	// the index at the same time.
	executions := make([]*execution, len(parts))
	for i, part := range parts {
		executions[i] = &execution{Request: part, Scope: scope}
		executions[i].match(x)
		if scope.Err != nil {
			return nil, scope.Err
		}
	}
	yield := newYield(scope, executions)
	result := &Result{}
	for _, e := range executions {
		e.yield = yield
		total, rows := e.runFirstStage()
		result.total += total
		result.rows = append(rows, result.rows...)
	}
	return result, scope.Flush()
}

// rowsNeeded returns the number of leading rows that the stage needs, which is offset+limit capped
// at unlimited.
func (s *stage) rowsNeeded() int { return min(s.offset, unlimited-s.limit) + s.limit }

// match finds and scores the documents that the first stage must visit.
func (e *execution) match(x *index.Index) {
	r := e.Request
	matches, err := x.Match(r.Query, e.Scope)
	if err != nil {
		return
	}
	e.matches = matches
	e.matched = matches.Len()
	first := r.stages[0]
	needed := first.rowsNeeded()
	isUnfiltered := len(first.formulas) == 0
	// With LIMIT 0 0 and no filter, the number of matches is all that the reply needs.
	if isUnfiltered && needed == 0 {
		return
	}
	if r.NeedsStatistics() {
		e.scores, e.Err = matches.Scores()
	}
	// If the stage has no sort key, by refers to column 0, whose field is nil.
	var by sortKey
	if len(first.order.keys) > 0 && first.group == nil {
		by = first.order.keys[0]
	}
	// Without filters, a stage that sorts by a NUMERIC field or by score needs only the best
	// matches.
	if numeric := r.columns[by.column].field; numeric != nil && isUnfiltered && !r.NeedsStatistics() {
		e.docs = matches.Ordered(numeric, by.descending, needed)
	} else {
		e.docs = matches.Docs()
	}
	if by == (sortKey{column: r.score, descending: true}) && isUnfiltered && r.NeedsStatistics() {
		e.docs, e.scores = bestScored(e.docs, e.scores, needed)
	}
}

// runFirstStage runs the first stage on the matches and returns the contents of the Result.
func (e *execution) runFirstStage() (total int, rows []row) {
	first := e.stages[0]
	total = e.matched
	best := topRows{order: &first.order, needed: first.rowsNeeded()}
	groups := groupTable{grouping: first.group, byKey: map[string]int{}}
	e.row = &row{values: make([]value, len(e.columns))}
	for i := 0; i < len(e.docs) && e.workOnRow(); i++ {
		e.row.match = i
		used := e.Used
		e.read(true)
		passes := e.evaluate(first.formulas)
		e.Used = used // the row is charged again if it is retained
		switch {
		case !passes:
			total--
		case first.group != nil:
			groups.add(e)
		default:
			e.trim()
			best.add(e)
		}
	}

	rows = groups.rows
	if first.group == nil {
		best.prune(e)
		rows = best.rows
		clear(best.rows[len(best.rows):cap(best.rows)]) // release pruned rows, which are no longer charged
		if e.complete != 0 {
			e.completeFirstPage(best.rows)
			return total, rows
		}
		for i := 0; i < len(best.rows) && e.Work(1); i++ {
			e.row = &best.rows[i]
			e.read(false)
		}
	}
	return total, rows
}

// execution holds the state of a single call to Run, DecodeResult or Reply.
type execution struct {
	*Request
	*index.Scope
	row *row // the current row

	// The remaining fields are set only by Run.
	matches *index.Matches
	docs    []uint32
	scores  []float64 // parallel to docs

	matched  int
	yield    func()    // offers to detach the search from the index
	detached *detached // nil until the caller accepts that offer
}

// workOnRow accounts for the work of processing one row, and reports whether the command may
// continue.
func (e *execution) workOnRow() bool { return e.Work(1 + len(e.columns)/16) }

// bytesPerWork is the number of bytes of text that count as one unit of work. Processing that much
// text takes about as long as processing one row.
const bytesPerWork = 1024

// copyText returns b as a string and charges the command for its memory. Copying a large value is
// also charged as work.
func (e *execution) copyText(b []byte) string {
	if !e.Hold(len(b)) || !e.Work(len(b)/bytesPerWork) {
		return ""
	}
	return string(b)
}

// key returns the key of the current row. Run looks up keys only on demand, because each lookup
// causes a cache miss.
func (e *execution) key() string {
	if e.detached != nil {
		return e.detached.keys[e.row.match]
	}
	if e.matches != nil {
		return e.matches.Key(e.doc())
	}
	return e.row.key
}

func (e *execution) doc() uint32 { return e.docs[e.row.match] }

// read fills in the current row's early columns if early is true, and its other columns otherwise.
// It loads the document only if a value is not available from the index.
func (e *execution) read(early bool) {
	e.yield()
	needsDocument := !early && e.document != 0
	for i := range e.columns {
		c := &e.columns[i]
		v := &e.row.values[i]
		switch {
		case c.early != early:
			continue
		case c.read != nil:
			*v = c.read(e)
		case c.path != "":
			*v = value{}
		}
		needsDocument = needsDocument || (c.path != "" && v.kind == absent)
	}
	if needsDocument {
		e.Load(e.key(), func(d index.Document) { e.readDocument(d, early) })
	}
}

func (e *execution) readDocument(d index.Document, early bool) {
	for i := range e.columns {
		c := &e.columns[i]
		v := &e.row.values[i]
		if c.early == early && c.path != "" && v.kind == absent && e.Work(1) {
			d.Values(c.path, func(found index.Value) {
				if v.kind == absent { // use only the first match of a JSONPath
					*v = e.convert(found, c)
				}
			})
			if c.field != nil {
				*v = optional(v.asNumber())
			}
		}
	}
	if early || e.document == 0 {
		return
	}
	fields := make([]value, 0, 16)
	d.Fields(func(name, content []byte) {
		if !e.isHidden(string(name)) && e.Hold(2*valueBytes) {
			fields = append(fields, textOf(e.copyText(name)), textOf(e.copyText(content)))
		}
	})
	e.row.values[e.document] = listOf(fields...)
}

// convert copies a value out of a document. Arrays and objects become JSON text. An integer that is
// returned to the client but never computed with is also kept as text, because converting it to
// float64 would round a 64-bit ID.
func (e *execution) convert(v index.Value, c *column) value {
	switch v.Kind {
	case index.Null:
		return value{kind: null}
	case index.Bool:
		return truthOf(string(v.Bytes) == "true")
	case index.Number:
		if c.isOperand || bytes.ContainsAny(v.Bytes, ".eE") {
			return optional(resp.ParseDouble(v.Bytes))
		}
	}
	return textOf(e.copyText(v.Bytes))
}

// evaluate runs formulas on the current row and reports whether the row passes all filters.
func (e *execution) evaluate(formulas []formula) bool {
	for _, f := range formulas {
		used := e.Used
		v := f.expression(e)
		e.Used = used
		if f.column != 0 {
			e.row.values[f.column] = v
			e.Hold(sizeOf(v))
		}
		if !e.Work(f.work) || (f.column == 0 && !v.isTrue()) {
			return false
		}
	}
	return true
}

// merge completes the first stage by combining the results from all nodes, and then runs the
// remaining stages. total is the number of rows in the last stage before its LIMIT is applied.
func (e *execution) merge(results []*Result) (total int, rows []row) {
	for _, result := range results {
		total += result.total
		rows = append(rows, result.rows...)
	}
	if e.fusion != nil {
		rows = e.fuse(rows)
	}
	for i, s := range e.stages {
		groups := groupTable{grouping: s.group, byKey: map[string]int{}}
		passed := rows[:0]
		for j := 0; j < len(rows) && e.workOnRow(); j++ {
			e.row = &rows[j]
			switch {
			// The nodes have already evaluated the first stage's formulas and formed its groups, so
			// only merging remains. In later stages, a row that fails a filter is discarded.
			case i == 0 && s.group != nil:
				groups.merge(e)
			case i > 0 && !e.evaluate(s.formulas):
			case s.group != nil:
				groups.add(e)
			default:
				passed = append(passed, *e.row)
			}
		}
		if s.group != nil {
			rows = groups.rows
			continue
		}
		if i > 0 && !s.keepsTotal {
			total = len(passed)
		}
		slices.SortFunc(passed, s.order.compare)
		rows = passed[min(s.offset, len(passed)):]
		rows = rows[:min(s.limit, len(rows))]
	}
	return total, rows
}

// Append appends the wire encoding of r to dst. DecodeResult decodes it.
func (r *Result) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(r.total), uint64(len(r.rows)))
	for _, row := range r.rows {
		dst = appendValues(varint.AppendBytes(dst, row.key), row.values...)
	}
	return dst
}

// DecodeResult decodes a result that another node computed from the same arguments. The Result does
// not share memory with message. The caller must check scope.Err.
func (r *Request) DecodeResult(message []byte, scope *index.Scope) *Result {
	e := &execution{Scope: scope}
	reader := &varint.Reader{Unread: message}
	result := &Result{total: int(reader.AtMost(unlimited))}
	for n := reader.Count(len(r.columns)); n > 0 && e.Hold(rowBytes); n-- {
		key := e.copyText(reader.Bytes())
		result.rows = append(result.rows, row{key: key, values: e.decodeValues(reader, len(r.columns), 0)})
	}
	if reader.Failed || len(reader.Unread) > 0 {
		e.Failf("received a malformed search result from another node")
	}
	return result
}
