package rows

import (
	"cmp"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/query"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file implements FT.AGGREGATE WITHCURSOR, which returns its rows one page at a time. A row
// has one value per column. Every node runs the first stage of the compiled command (a Request) on
// its own documents, and the client's node merges their rows.
//
// The query runs only once, but only the rows on the first page are fully loaded. FirstPage returns
// the other rows in a compact saved form, which holds just their keys, scores and distances. For
// each later page, the caller runs the request returned by Reloading to read that page's documents,
// and NextPage recomputes the rows from them. For example, with 2,500 matches and COUNT 1000,
// FirstPage returns 1,000 complete rows and 1,500 saved ones, which supply two more pages.
//
// Rows that represent groups cannot be recomputed, so they are saved in full. Request.complete is 0
// in that case. Otherwise, it is the index of a column that marks the fully loaded rows.

// CursorOptions holds the options of WITHCURSOR.
type CursorOptions struct {
	Count   int // rows per page, or 0 if there is no cursor
	MaxIdle time.Duration
}

// These are the default page size and the maximum idle time of a cursor. Both match Redis.
const (
	defaultPageRows = 1000
	maxIdle         = 5 * time.Minute
)

func (p *parser) parseCursor() {
	p.withCursor = true
	var count int
	var idle time.Duration
	for {
		if p.Accept("COUNT") {
			count = p.Int("COUNT", 0, unlimited)
		} else if p.Accept("MAXIDLE") {
			idle = time.Duration(p.Int("MAXIDLE", 0, unlimited)) * time.Millisecond
		} else {
			break
		}
	}
	switch p.command {
	case Aggregate:
		p.Cursor = CursorOptions{cmp.Or(count, defaultPageRows), min(cmp.Or(idle, maxIdle), maxIdle)}
	case Hybrid:
		p.Fail(schema.Unsupported("WITHCURSOR in FT.HYBRID"))
	}
}

// planPages sets up the request to load rows one page at a time. It marks as merged the columns
// that every row must carry to the client's node: the sort keys, and the scores and distances
// (fromQuery), which cannot be read from a document. Those columns are also marked as early, which
// means that they are read for every match. Run omits the other values, which are read from the
// documents when their page is requested.
func (p *parser) planPages() {
	for _, key := range p.stages[0].order.keys {
		p.columns[key.column].merged = true
	}
	for i := range p.columns {
		c := &p.columns[i]
		c.merged = c.merged || c.fromQuery
		c.early = c.early || c.merged
	}
	p.complete = p.addColumn(column{})
}

// trim clears the values in the current row that are not needed until its page is returned. It does
// nothing unless rows are loaded one page at a time.
func (e *execution) trim() {
	if e.complete == 0 {
		return
	}
	for i := range e.columns {
		if !e.columns[i].merged {
			e.row.values[i] = value{}
		}
	}
}

// completeFirstPage fully loads this node's rows that are likely to appear on the first page, as
// well as any rows requested through Preloading.
func (e *execution) completeFirstPage(rows []row) {
	first := e.stages[0]
	slices.SortFunc(rows, first.order.compare)
	for i := 0; i < len(rows) && e.Work(1); i++ {
		if i < e.Cursor.Count || e.preload[rows[i].key] {
			e.row = &rows[i]
			// Read the columns that the formulas need, evaluate the formulas, and then read the
			// remaining columns.
			e.read(true)
			e.evaluate(first.formulas)
			e.read(false)
			// Any value other than absent marks the row as fully loaded.
			e.row.values[e.complete] = value{kind: null}
		}
	}
}

// Preloading returns a copy of r that also fully loads the documents with the given keys. r must be
// a request with a cursor.
func (r *Request) Preloading(keys []string) *Request {
	preloading := *r
	preloading.preload = map[string]bool{}
	for _, key := range keys {
		preloading.preload[key] = true
	}
	return &preloading
}

// A Page holds the rows of a single reply.
type Page struct {
	total int
	rows  []row
}

// Len returns the number of rows.
func (p Page) Len() int { return len(p.rows) }

// FirstPage merges the nodes' results for a request with a cursor. It returns the first page, along
// with the remaining rows in their saved form. The caller must check scope.Flush for errors.
//
// An offset or a later stage can move rows onto the first page that their nodes did not fully load.
// In that case FirstPage returns only preload, and the caller must pass those keys to Preloading
// and run the query again. preload includes some keys beyond the first page, in case concurrent
// writes change the order in the meantime.
func (r *Request) FirstPage(results []*Result, scope *index.Scope) (page Page, saved, preload []string) {
	e := &execution{Request: r, Scope: scope}
	total, rows := e.merge(results)
	n := min(r.Cursor.Count, len(rows))
	isTrimmed := func(x row) bool { return x.values[r.complete].kind == absent }
	if r.complete != 0 && slices.ContainsFunc(rows[:n], isTrimmed) {
		for _, row := range rows[:min(2*n, len(rows))] {
			preload = append(preload, row.key)
		}
		return Page{}, nil, preload
	}
	var encoded []byte
	for i := n; i < len(rows) && e.Hold(len(encoded)); i++ {
		encoded = varint.AppendBytes(encoded[:0], rows[i].key)
		for j, v := range rows[i].values {
			if !r.isSaved(j) {
				v = value{}
			}
			encoded = appendValues(encoded, v)
		}
		saved = append(saved, string(encoded))
	}
	return Page{total, rows[:n]}, saved, nil
}

// isSaved reports whether the values in column i are stored in a cursor's saved rows.
func (r *Request) isSaved(i int) bool {
	if isGroup := r.complete == 0; isGroup {
		return r.visible[r.columns[i].name] == i
	}
	return r.columns[i].fromQuery
}

// KeysOf returns the keys of saved rows.
func KeysOf(saved []string) (keys []string) {
	for _, encoded := range saved {
		in := varint.Reader{Unread: []byte(encoded)}
		keys = append(keys, string(in.Bytes()))
	}
	return keys
}

// Reloading returns a request that reads the documents for a later page. The caller passes its
// results to NextPage.
func (r *Request) Reloading(keys []string) *Request {
	// An empty InKeys matches no documents, whereas nil would match all of them. It stays empty for
	// groups, which are saved in full.
	q := &query.Query{Root: &query.Node{Op: query.All}, InKeys: []string{}}
	if r.complete != 0 {
		q.InKeys = append(q.InKeys, keys...)
	}
	return r.derive(q, &stage{limit: unlimited})
}

// NextPage builds a page from saved rows, using the current values of their documents. Rows whose
// documents no longer exist are omitted. The caller must check scope.Flush for errors.
func (r *Request) NextPage(saved []string, results []*Result, scope *index.Scope) (page Page) {
	e := &execution{Request: r, Scope: scope}
	current := map[string][]value{}
	for _, result := range results {
		for _, row := range result.rows {
			current[row.key] = row.values
		}
	}
	for i := 0; i < len(saved) && e.workOnRow(); i++ {
		in := &varint.Reader{Unread: []byte(saved[i])}
		e.row = &row{key: string(in.Bytes()), values: e.decodeValues(in, len(r.columns), 0)}
		if in.Failed || len(in.Unread) > 0 {
			e.Failf("the cursor's rows no longer match its index; run the query again")
		} else if r.complete == 0 || e.refresh(current[e.row.key]) {
			page.rows = append(page.rows, *e.row)
		}
	}
	page.total = len(page.rows)
	return page
}

// refresh fills in the current row from its document's values and recomputes the formulas. It
// reports false if values is nil, which means that the document no longer exists. A row that no
// longer passes a FILTER is still returned, but without the values that are computed after that
// FILTER.
func (e *execution) refresh(values []value) bool {
	if values == nil {
		return false
	}
	for i, v := range values {
		if !e.isSaved(i) {
			e.row.values[i] = v
		}
	}
	for _, s := range e.stages {
		if !e.evaluate(s.formulas) {
			break
		}
	}
	return true
}
