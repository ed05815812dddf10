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
	maxLimit     = 1_000_000 // for offset and count in FT.SEARCH, as in Redis
	defaultLimit = 10        // for FT.SEARCH, and for SORTBY in FT.AGGREGATE
	unlimited    = math.MaxInt32
)

// A Request is a search command compiled into a plan, which consists of a list of columns and a
// pipeline of stages. Each matching document becomes a row with one value per column. Every node
// runs the first stage on its own documents. The node that the client is connected to then merges
// their rows and runs the remaining stages.
//
// A Request is immutable, and therefore safe for concurrent use.
type Request struct {
	Query  *query.Query
	Cursor CursorOptions

	command Command
	schema  *schema.Schema
	columns []column
	indexed []*schema.Field // fields whose values are read from the index
	stages  []*stage
	// visible maps names to the columns that later steps can refer to and that appear in the reply.
	visible map[string]int

	// The following fields are indexes into columns. Zero means that there is no such column. The
	// value in column 0 is always absent.
	score    int // BM25 score
	sortKey  int // SORTBY value in FT.SEARCH
	document int // list of all field names and values
	complete int // with paged loading, marks the rows that are fully loaded

	fusion  *fusion         // FT.HYBRID only
	tags    *schema.Field   // FT.TAGVALS only
	preload map[string]bool // see Preloading

	noContent, withScores, withSortKeys, withCursor bool
}

// derive returns a request that has the same columns as r, but runs the query q and a single stage.
// The columns for the original query's scores and distances are left absent.
func (r *Request) derive(q *query.Query, onlyStage *stage) *Request {
	columns := slices.Clone(r.columns)
	for i := range columns {
		if columns[i].fromQuery {
			columns[i] = column{}
		}
	}
	return &Request{
		Query: q, command: Aggregate, schema: r.schema, columns: columns, document: r.document,
		stages:  []*stage{onlyStage},
		indexed: r.indexed,
	}
}

// A column describes one value in each row. Each column is written only once, so an APPLY that
// reuses a name creates a new column. If neither read nor path is set, the value is computed by a
// stage.
type column struct {
	name  string
	read  expression    // reads the value from the index
	path  string        // location in the document, used if read supplies no value
	field *schema.Field // the NUMERIC field that the value comes from, if any
	early bool          // needed by the first stage, and so read for every match

	fromQuery bool // a score or distance, which cannot be read from the document
	merged    bool // needed by the client's node to select and order the rows
	copyOf    int  // the FT.HYBRID score column that this column is an alias for

	isOperand bool // used by a stage to sort, group or compute
}

// A stage is one step of the pipeline. It evaluates its formulas on each row, and then either
// groups the rows or sorts them and keeps a range.
type stage struct {
	formulas      []formula
	group         *grouping
	order         order
	offset, limit int
	keepsTotal    bool // the reply reports the previous stage's row count
}

// A formula is an APPLY step that stores its result in column, or a FILTER step if column is 0.
type formula struct {
	column     int
	expression expression
	work       int
}

// parser holds the state needed to compile a command's arguments into a Request.
type parser struct {
	Request
	schema.Arguments
	query.Options

	text    string // query text
	scorer  string
	timeout time.Duration

	expressionBytes int // total length of the expressions parsed so far

	// steps holds the functions that build the pipeline. They are deferred until the query has been
	// parsed, because they can refer to the distances that it yields. The query in turn cannot be
	// parsed until the end, because it depends on trailing options such as PARAMS.
	steps []func()

	open          *stage // stage under construction; inherits the previous stage's order
	sorted        *stage // the last SORTBY, unless a LIMIT or GROUPBY has followed it
	sortLimit     int    // number of rows kept by a SORTBY without MAX
	endsWithRange bool   // the last stage is a SORTBY or LIMIT, so the plan may end there
	isGrouped     bool   // rows now represent groups rather than documents

	// These fields hold the FT.SEARCH options, which may appear in any order.
	returned      []string // RETURN arguments, or nil for the whole document
	sortBy        []string // the SORTBY field, if any
	descending    bool
	offset, limit int

	// These fields describe the steps parsed since the last GROUPBY.
	lastLimit *limitStep
	hasSort   bool

	addScores, hasLoad, loadsAll bool
}

// addColumn adds a hidden column and returns its index.
func (p *parser) addColumn(c column) int {
	if len(p.columns) == maxColumns {
		p.FailAtLimit("a query can have at most %d properties", maxColumns)
		return 0
	}
	p.columns = append(p.columns, c)
	return len(p.columns) - 1
}

// addVisibleColumn adds a column that later steps can refer to by name, and returns its index. The
// new column shadows any earlier column with the same name.
func (p *parser) addVisibleColumn(name string, c column) int {
	c.name = name
	p.visible[name] = p.addColumn(c)
	return p.visible[name]
}

// use records that the open stage reads column i, and returns i.
func (p *parser) use(i int) int {
	p.columns[i].isOperand = true
	if len(p.stages) == 0 {
		p.columns[i].early = true
	} else {
		p.columns[i].merged = true
	}
	return i
}

// source returns a column that supplies the value of name, and reports whether the index knows that
// name. An unknown name is treated as a hash field or a JSONPath.
//
// If asStored is true, the column yields the value as it is stored in the document. Otherwise, a
// SORTABLE field yields its sort value, which is usually lowercased.
func (p *parser) source(name string, asStored bool) (c column, isKnown bool) {
	f := p.schema.Field(name)
	switch {
	case name == "__key":
		c.read = func(e *execution) value { return textOf(e.key()) }
	case p.fusion != nil && p.fusion.columnOf(name) != 0:
		c.copyOf = p.fusion.columnOf(name)
	case slices.Contains(p.Query.Distances, name):
		c.fromQuery = true
		c.read = func(e *execution) value { return optional(e.matches.Distance(name, e.doc())) }
	case f == nil && p.isHidden(name):
		return c, false
	case f == nil && p.schema.JSON:
		return column{path: schema.StandardPath(name)}, false
	case f == nil:
		return column{path: name}, false
	case f.Kind == schema.Numeric && !(asStored && p.schema.JSON):
		// A JSON document may store an array in a NUMERIC field, so its stored value cannot be
		// taken from the index.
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

// isHidden reports whether the named document field is omitted from replies. As in Redis, this
// applies to the SCORE_FIELD.
func (r *Request) isHidden(name string) bool { return name != "" && name == r.schema.ScoreField }

// optional returns n as a value if ok is true, and an absent value otherwise.
func optional(n float64, ok bool) value {
	if ok {
		return numberOf(n)
	}
	return value{}
}

// property returns the column for a property that an FT.AGGREGATE step refers to. A schema field
// that no LOAD has requested is loaded implicitly.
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
	return p.use(p.addVisibleColumn(name, c))
}

// load adds a visible column for each field listed in RETURN or LOAD. Each name may be followed by
// "AS name".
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
		p.addVisibleColumn(name, c)
	}
}

// scoreColumn returns the score column, which the caller must add next. Scorers other than BM25 are
// rejected here rather than during parsing, because clients also specify them in commands that
// never use a score.
func (p *parser) scoreColumn() column {
	if p.scorer != defaultScorer {
		p.Fail(schema.Unsupported("SCORER " + p.scorer))
	}
	p.score = len(p.columns)
	return column{fromQuery: true, read: func(e *execution) value { return numberOf(e.scores[e.row.match]) }}
}

// endStage completes the open stage, which keeps the given range of rows, and opens the next one.
// It returns the completed stage.
func (p *parser) endStage(offset, limit int) *stage {
	s := p.open
	s.offset = offset
	s.limit = limit
	p.stages = append(p.stages, s)
	p.open = &stage{order: s.order}
	return s
}

// plan builds the columns and stages once the options and the query have been parsed.
func (p *parser) plan() {
	// Each node finds its own K nearest documents, so a first stage keeps the K nearest across all
	// nodes.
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
		p.addVisibleColumn("__score", p.scoreColumn())
	}
	p.load(p.Query.Distances)
	for _, step := range p.steps {
		if p.Err == nil {
			step()
		}
	}
	if !p.endsWithRange || len(p.open.formulas) > 0 {
		// In FT.HYBRID, steps that follow a LIMIT must not reduce the reported total to the number
		// of rows that the LIMIT kept.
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

// planSearch plans FT.SEARCH, which sorts by SORTBY if it is given, and otherwise by distance for a
// KNN query or by score for any other query.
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
		// As in Redis, the distances and the sort field come first, and a numeric hash field is
		// returned with its original text.
		p.load(p.Query.Distances)
		for _, name := range p.sortBy {
			c, _ := p.source(name, true)
			if c.field != nil && c.field.Path == name {
				c = column{path: name}
			}
			p.addVisibleColumn(name, c)
		}
		p.document = p.addColumn(column{})
	}
}
