package rows

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/query"
	"github.com/prakashpandey/vegadb/internal/search/schema"
	"github.com/prakashpandey/vegadb/internal/search/vector"
)

// fusion is the plan for the first part of FT.HYBRID, which runs a text search and a vector search
// and combines their rankings into one:
//
//	FT.HYBRID index SEARCH query VSIM @field vector [COMBINE RRF|LINEAR ...]
//
// Every node runs both searches and returns its best rows for each. The node that the client is
// connected to ranks each search's rows across all nodes, and then fuses the two rankings. The
// fused rows pass through the same steps as in FT.AGGREGATE.
type fusion struct {
	text, similar side
	window        int // maximum number of rows from each side

	// These fields describe the VSIM clause.
	field, blob, filter string
	vector              query.Vector
	isRange             bool
	distance            int // column index

	// These fields describe the COMBINE clause. If isLinear is false, the scores are combined by
	// reciprocal rank fusion (Cormack, Clarke and Büttcher, SIGIR 2009).
	isLinear bool
	constant float64
	name     string // name of the combined score
	score    int    // column of the combined score
}

// A side is one of the two searches in FT.HYBRID, either the text search or the vector search.
type side struct {
	query  *query.Query
	stage  stage   // selects the best rows
	score  int     // score column; absent in the other side's rows
	name   string  // name given by YIELD_SCORE_AS, if any
	weight float64 // weight in a linear combination
}

const (
	yieldOption = "YIELD_SCORE_AS"
	scoreName   = "__score"
)

// parseHybrid parses the SEARCH, VSIM and COMBINE clauses, using the same defaults as Redis.
func (p *parser) parseHybrid() {
	f := &fusion{
		text: side{weight: 0.3}, similar: side{weight: 0.7}, window: 20, constant: 60, name: scoreName,
		filter: "*", vector: query.Vector{K: 10, Radius: -1, As: "distance"},
	}
	p.fusion = f
	p.Dialect = 2
	p.Accept("2") // optional number of searches
	if !p.Accept("SEARCH") {
		p.Failf("FT.HYBRID needs SEARCH and a query after the index")
	}
	p.text = p.Next("SEARCH")
	for p.Err == nil && !p.Accept("VSIM") {
		switch option := p.Keyword("VSIM"); option {
		case "SCORER":
			p.parseCommonOption(option)
		case yieldOption:
			f.text.name = p.Next(option)
		default:
			p.Failf("Unknown argument `%.100s` in SEARCH", option)
		}
	}
	p.parseSimilar()
	if p.Accept("COMBINE") {
		p.parseCombine()
	}
}

// parseCounted parses a count followed by that many arguments, which are options and their values.
// It calls parse for each option. parse must consume the option's value, or return false if the
// option is unknown.
func (p *parser) parseCounted(clause string, parse func(option string, a *schema.Arguments) bool) {
	a := &schema.Arguments{Unread: p.Strings(clause)}
	for a.More() {
		if option := a.Keyword(clause); !parse(option, a) {
			a.Failf("Unknown argument `%.100s` in %s", option, clause)
		}
	}
	if a.Err != nil {
		p.Fail(a.Err)
	}
}

// parseSimilar parses the VSIM clause, which describes the vector search.
func (p *parser) parseSimilar() {
	f := p.fusion
	f.field = strings.TrimPrefix(p.Next("VSIM"), "@")
	f.blob = p.Next("VSIM")
	f.isRange = p.Accept("RANGE")
	if f.isRange || p.Accept("KNN") {
		p.parseCounted("KNN or RANGE", f.parseVectorOption)
	}
	// Radius is still -1 if the option was not given.
	if f.isRange && f.vector.Radius < 0 {
		p.Failf("RANGE needs a RADIUS")
	}
	if p.Accept("FILTER") {
		p.parseVectorFilter()
	}
	if p.Accept(yieldOption) {
		f.similar.name = p.Next(yieldOption)
	}
}

// parseVectorFilter parses the FILTER of a VSIM clause, which consists of a query and optional
// execution hints. They may be preceded by an argument count.
func (p *parser) parseVectorFilter() {
	f := p.fusion
	f.filter = p.Next("FILTER")
	// The count covers the query and up to two hints with their values.
	if slices.Contains([]string{"1", "3", "5"}, f.filter) {
		f.filter = p.Next("FILTER")
	}
	for p.Accept("POLICY") || p.Accept("BATCH_SIZE") {
		if strings.HasPrefix(p.Keyword("FILTER"), "ADHOC") {
			f.vector.EFRuntime = unlimited // compare all candidates
		}
	}
}

func (f *fusion) parseVectorOption(option string, a *schema.Arguments) bool {
	switch {
	case option == "K" && !f.isRange:
		f.vector.K = a.Int(option, 1, unlimited)
	case option == "RADIUS" && f.isRange:
		f.vector.Radius = a.Float(option, 0, math.Inf(1))
	case option == "EF_RUNTIME": // RedisVL also sends it for a FLAT field
		f.vector.EFRuntime = a.Int(option, 1, unlimited)
	case option == "EPSILON", option == "SHARD_K_RATIO":
		// These options only permit a less accurate result, so they can be ignored.
		a.Float(option, 0, math.Inf(1))
	case option == yieldOption:
		f.similar.name = a.Next(option)
	default:
		return false
	}
	return true
}

func (p *parser) parseCombine() {
	f := p.fusion
	f.isLinear = p.Accept("LINEAR")
	if !f.isLinear && !p.Accept("RRF") {
		p.Failf("COMBINE needs RRF or LINEAR")
	}
	// The count is optional, because redis-py omits it when there are no options.
	if p.More() && strings.Trim(p.Unread[0], "0123456789") == "" {
		p.parseCounted("COMBINE", f.parseCombineOption)
	}
	if p.Accept(yieldOption) {
		f.name = p.Next(yieldOption)
	}
}

func (f *fusion) parseCombineOption(option string, a *schema.Arguments) bool {
	const maxValue = math.MaxFloat32
	switch {
	case option == "WINDOW":
		f.window = a.Int(option, 1, maxLimit)
	case option == "CONSTANT" && !f.isLinear:
		f.constant = a.Float(option, 0, maxValue)
	case option == "ALPHA" && f.isLinear:
		f.text.weight = a.Float(option, -maxValue, maxValue)
	case option == "BETA" && f.isLinear:
		f.similar.weight = a.Float(option, -maxValue, maxValue)
	case option == yieldOption:
		f.name = a.Next(option)
	default:
		return false
	}
	return true
}

// columnOf returns the column that holds the score with the given name, or 0 if there is no such
// score.
func (f *fusion) columnOf(name string) int {
	switch name {
	case "":
	case f.text.name:
		return f.text.score
	case f.similar.name:
		return f.similar.score
	case f.name, scoreName:
		return f.score
	}
	return 0
}

// planFusion plans the two searches, followed by a first stage that sorts the fused rows by their
// combined score.
//
// A row holds one value per column. addColumn adds a column and returns its index, and use marks it
// as an input of the current stage. A stage sorts the rows and keeps a range of them, and
// endStage(offset, limit) completes it. Only visible columns appear in the reply.
func (p *parser) planFusion() {
	f := p.fusion
	if len(p.Query.Distances) > 0 {
		p.Failf("the SEARCH query cannot use KNN or yield a distance; use VSIM instead")
	}
	f.text.query = p.Query
	f.text.score = p.use(p.addColumn(p.scoreColumn()))
	// Keep the window's worth of rows with the highest scores (true means descending).
	f.text.stage = stage{order: order{keys: []sortKey{{f.text.score, true}}}, limit: f.window}
	p.planSimilar()
	f.score = p.addColumn(column{})
	p.open.order.keys = []sortKey{{f.score, true}}
	p.endStage(0, unlimited)

	if !p.hasLoad {
		p.load([]string{"__key"})
	}
	for _, name := range []string{f.text.name, f.similar.name, f.name} {
		if name == "" || (name == scoreName && p.hasLoad) {
			continue
		}
		if p.visible[name] != 0 || p.schema.Field(name) != nil {
			p.Failf("Property `%.100s` already exists", name)
		}
		p.addVisibleColumn(name, column{copyOf: f.columnOf(name)})
	}
	if p.lastLimit == nil && !p.hasSort {
		p.addLimit(0, defaultLimit)
	}
}

// planSimilar builds the query and the stage for the vector search.
func (p *parser) planSimilar() {
	f := p.fusion
	v := &f.vector
	v.Field = p.schema.Field(f.field)
	if v.Field == nil || v.Field.Kind != schema.Vector {
		p.Failf("VSIM needs a VECTOR field, and `%.100s` is not one", f.field)
		return
	}
	v.Blob = []byte(f.blob)
	if name, isParameter := strings.CutPrefix(f.blob, "$"); isParameter {
		if blob, found := p.Params[name]; found {
			v.Blob = []byte(blob)
		} else if !strings.ContainsFunc(name, func(c rune) bool { return c < '0' || c > 'z' }) {
			// The argument looks like a parameter name. If it contained other bytes, it would be a
			// vector whose first byte happens to be '$'.
			p.Failf("No such parameter `%.100s`", name)
		}
	}
	if f.isRange || v.K > f.window {
		v.K = f.window
	}
	var err error
	f.similar.query, err = query.ParseSimilar(f.filter, *v, f.isRange, p.schema, p.Options)
	if err != nil {
		p.Fail(err)
	}
	read := func(e *execution) value { return optional(e.matches.Distance(v.As, e.doc())) }
	f.distance = p.use(p.addColumn(column{read: read}))
	f.similar.score = p.addColumn(column{})
	f.similar.stage = stage{order: order{keys: []sortKey{{column: f.distance}}}, limit: v.K}
}

// sides returns two requests, which find the best rows of the text search and the vector search. A
// document that matches both searches produces two rows.
func (r *Request) sides() (parts []*Request) {
	f := r.fusion
	for _, s := range []*side{&f.text, &f.similar} {
		part := r.derive(s.query, &s.stage)
		if s == &f.text {
			part.score = r.score
			part.columns[r.score] = r.columns[r.score]
		}
		parts = append(parts, part)
	}
	return parts
}

// fuse takes the rows from all nodes, ranks them separately for each side, and combines the two
// rankings. It returns one row for each document that is among the best on either side.
//
// For example, with reciprocal rank fusion and the default constant of 60, a document that ranks
// first in the text search and third in the vector search scores 1/61 + 1/63. A document that only
// one search found receives only that search's contribution.
func (e *execution) fuse(rows []row) (fused []row) {
	f := e.fusion
	for _, r := range rows {
		if distance := r.values[f.distance]; distance.kind == number {
			r.values[f.similar.score] = numberOf(f.similarity(distance.number))
		}
	}
	byKey := map[string][]value{}
	for _, s := range []*side{&f.text, &f.similar} {
		ranked := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.values[s.score].isEmpty() })
		slices.SortFunc(ranked, s.stage.order.compare)
		for i, r := range ranked[:min(len(ranked), s.stage.limit)] {
			if byKey[r.key] == nil {
				byKey[r.key] = r.values
				fused = append(fused, r)
			}
			// In reciprocal rank fusion, a row contributes 1/(constant+rank), where the best row
			// has rank 1.
			contribution := 1 / (f.constant + float64(i+1))
			if f.isLinear {
				contribution = s.weight * r.values[s.score].number
			}
			values := byKey[r.key]
			values[s.score] = r.values[s.score]
			values[f.score] = numberOf(values[f.score].number + contribution)
		}
	}
	for _, r := range fused {
		for i := range e.columns {
			if from := e.columns[i].copyOf; from != 0 {
				r.values[i] = r.values[from]
			}
		}
	}
	return fused
}

// similarity converts a distance to a score. The score is 1 at distance 0 and decreases as the
// distance grows.
func (f *fusion) similarity(distance float64) float64 {
	if f.vector.Field.Vector.Metric == vector.L2 {
		return 1 / (1 + distance)
	}
	return 1 - distance/2
}

func (r *Request) writeHybrid(w *resp.Writer, total int, rows []row, elapsed time.Duration) {
	w.Map(4)
	w.Simple("total_results")
	w.Count(total)
	w.Simple("results")
	w.Array(len(rows))
	var fields []value
	for i := 0; i < len(rows) && !w.Exceeded(); i++ {
		fields = r.appendFields(fields[:0], &rows[i])
		w.Map(len(fields) / 2)
		writeValues(w, fields)
	}
	w.Simple("warnings")
	w.Array(0)
	w.Simple("execution_time")
	w.Double(float64(elapsed) / float64(time.Millisecond))
}
