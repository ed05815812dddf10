package rows

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/search/query"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

const (
	maxColumns   = 4096
	maxLimit     = 1_000_000 // of each number of LIMIT in FT.SEARCH, as in Redis
	defaultLimit = 10        // of FT.SEARCH, and of SORTBY in FT.AGGREGATE
	unlimited    = math.MaxInt32
)

// Request is a parsed command. It never changes, so goroutines may share it.
type Request struct {
	Query  *query.Query
	Cursor CursorOptions

	command Command
	schema  *schema.Schema
	columns []column
	indexed []*schema.Field // the fields whose values the columns take from the index
	stages  []*stage
	visible map[string]int // the columns that later steps can name, and that the reply shows

	// These are positions in columns. Column 0 is always absent, so 0 means that there is none.
	score    int // BM25
	sortKey  int // SORTBY of FT.SEARCH
	document int // the names and values of all fields, as a list
	complete int // if rows are loaded page by page: present in the rows that have all their values

	fusion  *fusion         // of FT.HYBRID
	tags    *schema.Field   // of FT.TAGVALS
	preload map[string]bool // see Preloading

	noContent, withScores, withSortKeys, withCursor bool
}

// derive returns a request for the same columns, with another query and one stage. The scores and distances of the
// original query stay absent.
func (r *Request) derive(q *query.Query, only *stage) *Request {
	columns := slices.Clone(r.columns)
	for i := range columns {
		if columns[i].ofQuery {
			columns[i] = column{}
		}
	}
	return &Request{
		Query: q, command: Aggregate, schema: r.schema, columns: columns, document: r.document, stages: []*stage{only},
		indexed: r.indexed,
	}
}

// column describes one value of each row. A column is written once: if APPLY reuses a name, the name
// gets a new column. A column with neither read nor path is computed by a stage.
type column struct {
	name  string
	read  expression    // takes the value from the index
	path  string        // the value's place in the document, if read is nil or finds nothing
	field *schema.Field // the NUMERIC field, if the value is its number
	early bool          // the first stage needs the value, so it is read for every match

	ofQuery bool // the value is a score or a distance, so it cannot be read from the document
	merged  bool // the client's node needs the value to choose and order the rows
	copyOf  int  // the column with the score of FT.HYBRID that this one shows

	isOperand bool // a stage sorts, groups or computes with the value
}

// stage runs its formulas on each row. Then it groups the rows, or sorts them and keeps a range.
type stage struct {
	formulas      []formula
	group         *grouping
	order         order
	offset, limit int
	keepsTotal    bool // the reply counts the rows of the stage before this one
}

// formula is an APPLY, or a FILTER if column is 0.
type formula struct {
	column     int
	expression expression
	work       int
}

// parser builds a Request.
type parser struct {
	Request
	schema.Arguments
	query.Options

	text    string // of the query
	scorer  string
	timeout time.Duration

	expressionBytes int // of all expressions so far

	// steps build the pipeline. They run after the query is parsed, because they can name its
	// distances, and the query needs options that come last, such as PARAMS.
	steps []func()

	open          *stage // gets the next formulas. It keeps the order of the stage before it
	sorted        *stage // the last SORTBY, if no LIMIT or GROUPBY has followed it
	sortLimit     int    // the number of rows that a SORTBY without MAX keeps
	endsWithRange bool   // the last stage is a SORTBY or LIMIT, so it can be the end of the plan
	isGrouped     bool   // rows are groups, and no longer documents

	// The options of FT.SEARCH, which may come in any order.
	returned      []string // nil: the whole document
	sortBy        []string // the field, if there is a SORTBY
	descending    bool
	offset, limit int

	// These describe the steps that were read since the last GROUPBY.
	lastLimit *limitStep
	hasSort   bool

	addScores, hasLoad, loadsAll bool
}

// addColumn adds a column that is not visible.
func (p *parser) addColumn(c column) int {
	if len(p.columns) == maxColumns {
		p.Failf("a query can have at most %d properties", maxColumns)
		return 0
	}
	p.columns = append(p.columns, c)
	return len(p.columns) - 1
}

// show adds a visible column. It hides an earlier column of the same name.
func (p *parser) show(name string, c column) int {
	c.name = name
	p.visible[name] = p.addColumn(c)
	return p.visible[name]
}

// use notes that the open stage reads a column.
func (p *parser) use(i int) int {
	p.columns[i].isOperand = true
	if len(p.stages) == 0 {
		p.columns[i].early = true
	} else {
		p.columns[i].merged = true
	}
	return i
}

// source returns the column for a name that the index knows, or else for a hash field or JSONPath.
// With asStored, it has the value of the document. Otherwise a SORTABLE field has its sort value,
// which is usually in lower case.
func (p *parser) source(name string, asStored bool) (c column, isKnown bool) {
	f := p.schema.Field(name)
	switch {
	case name == "__key":
		c.read = func(e *execution) value { return textOf(e.key()) }
	case p.fusion != nil && p.fusion.columnOf(name) != 0:
		c.copyOf = p.fusion.columnOf(name)
	case slices.Contains(p.Query.Distances, name):
		c.ofQuery = true
		c.read = func(e *execution) value { return optional(e.matches.Distance(name, e.doc())) }
	case f == nil && p.isHidden(name):
		return c, false
	case f == nil && p.schema.JSON:
		return column{path: schema.StandardPath(name)}, false
	case f == nil:
		return column{path: name}, false
	case f.Kind == schema.Numeric && !(asStored && p.schema.JSON): // JSON can have an array there
		c.field = f
		c.read = func(e *execution) value { return optional(e.indexedNumber(f)) }
		if f.NoIndex && !f.Sortable {
			c.path = f.Path
		}
	case f.Sortable && !asStored:
		c.read = func(e *execution) value {
			if s, ok := e.indexedText(f); ok {
				return textOf(s)
			}
			return value{}
		}
		fallthrough
	default:
		c.path = f.Path
	}
	if f != nil && c.read != nil && !slices.Contains(p.indexed, f) {
		p.indexed = append(p.indexed, f)
	}
	return c, true
}

// isHidden reports whether replies leave out a field of the documents. Redis hides the SCORE_FIELD.
func (r *Request) isHidden(name string) bool { return name != "" && name == r.schema.ScoreField }

func optional(n float64, ok bool) value {
	if ok {
		return numberOf(n)
	}
	return value{}
}

// property returns the column that a step of FT.AGGREGATE names. It loads a field of the schema if
// no LOAD has.
func (p *parser) property(name string) int {
	name = strings.TrimPrefix(name, "@")
	if i, ok := p.visible[name]; ok {
		return p.use(i)
	}
	c, isKnown := p.source(name, p.loadsAll)
	if p.isGrouped || !(isKnown || p.loadsAll) {
		p.Failf("Property `%.100s` not loaded nor in pipeline", name)
		return 0
	}
	return p.use(p.show(name, c))
}

// load shows the fields of RETURN or LOAD: names, each with an optional "AS name".
func (p *parser) load(names []string) {
	for len(names) > 0 && p.Err == nil {
		name := names[0]
		names = names[1:]
		if p.command != Search {
			name = strings.TrimPrefix(name, "@")
		}
		c, _ := p.source(name, true)
		if len(names) > 1 && strings.EqualFold(names[0], "AS") {
			name = names[1]
			names = names[2:]
		}
		p.show(name, c)
	}
}

// scoreColumn returns the column of the scores. Other scorers than BM25 are refused only here, because
// clients also name them in commands that use no score.
func (p *parser) scoreColumn() column {
	if p.scorer != defaultScorer {
		p.Fail(schema.Unsupported("SCORER " + p.scorer))
	}
	p.score = len(p.columns)
	return column{ofQuery: true, read: func(e *execution) value { return numberOf(e.scores[e.row.match]) }}
}

// endStage ends the open stage with a range of rows, and starts the next one.
func (p *parser) endStage(offset, limit int) *stage {
	s := p.open
	s.offset = offset
	s.limit = limit
	p.stages = append(p.stages, s)
	p.open = &stage{order: s.order}
	return s
}

// plan builds the columns and stages, after the options and the query are parsed.
func (p *parser) plan() {
	if knn := p.Query.KNN; knn != nil {
		distance, _ := p.source(knn.As, false)
		p.open.order.keys = []sortKey{{column: p.use(p.addColumn(distance))}}
		p.endStage(0, min(knn.K, unlimited))
	}
	if p.command == Search {
		p.planSearch()
		return
	}
	if p.command == Hybrid {
		p.planFusion()
	} else if p.addScores {
		p.show("__score", p.scoreColumn())
	}
	p.load(p.Query.Distances)
	for _, step := range p.steps {
		if p.Err == nil {
			step()
		}
	}
	if !p.endsWithRange || len(p.open.formulas) > 0 {
		p.open.keepsTotal = p.command == Hybrid && p.lastLimit != nil
		p.endStage(0, unlimited)
	}
	if p.loadsAll && !p.isGrouped {
		p.document = p.addColumn(column{})
	}
	if p.Cursor.Count > 0 && !p.isGrouped {
		p.planPages()
	}
}

func (p *parser) planSearch() {
	isRanked := p.sortBy == nil && p.Query.KNN == nil
	if p.limit > 0 && (isRanked || p.withScores) {
		p.addColumn(p.scoreColumn())
	}
	if isRanked {
		p.open.order.keys = []sortKey{{column: p.use(p.score), descending: true}}
	}
	for _, name := range p.sortBy {
		c, isKnown := p.source(name, false)
		if !isKnown {
			p.Failf("Property `%.100s` not loaded nor in schema", name)
		}
		p.sortKey = p.use(p.addColumn(c))
		p.open.order = order{keys: []sortKey{{p.sortKey, p.descending}}, reversesTies: p.descending}
	}
	p.endStage(p.offset, p.limit)

	switch {
	case p.noContent:
	case p.returned != nil:
		p.load(p.returned)
	default:
		// As in Redis, distances and the sort field come first, and a hash's field keeps its text.
		p.load(p.Query.Distances)
		for _, name := range p.sortBy {
			c, _ := p.source(name, true)
			if c.field != nil && c.field.Path == name {
				c = column{path: name}
			}
			p.show(name, c)
		}
		p.document = p.addColumn(column{})
	}
}
