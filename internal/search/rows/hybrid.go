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

// fusion is the part of FT.HYBRID that comes before the steps of FT.AGGREGATE.
type fusion struct {
	text, similar side
	window        int // the most rows of each side

	// The VSIM clause.
	field, blob, filter string
	vector              query.Vector
	isRange             bool
	distance            int // a column

	// The COMBINE clause. Unless it is linear, it is reciprocal rank fusion (Cormack, Clarke and Büttcher, SIGIR 2009).
	isLinear bool
	constant float64
	name     string // of the combined score
	score    int    // its column
}

// side is one of the two searches of FT.HYBRID.
type side struct {
	query  *query.Query
	stage  stage   // keeps the best rows
	score  int     // a column, which is absent in the rows of the other side
	name   string  // of the score, if it is yielded
	weight float64 // in a linear combination
}

const (
	yieldOption = "YIELD_SCORE_AS"
	scoreName   = "__score"
)

// parseHybrid reads the clauses SEARCH, VSIM and COMBINE. The defaults are those of Redis.
func (p *parser) parseHybrid() {
	f := &fusion{
		text: side{weight: 0.3}, similar: side{weight: 0.7}, window: 20, constant: 60, name: scoreName,
		filter: "*", vector: query.Vector{K: 10, Radius: -1, As: "distance"},
	}
	p.fusion = f
	p.Dialect = 2
	p.Accept("2") // the number of searches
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

// parseCounted reads a count and that many words, which are options with their values. parse reads the value of an
// option, and returns false if the option is unknown.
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

func (p *parser) parseSimilar() {
	f := p.fusion
	f.field = strings.TrimPrefix(p.Next("VSIM"), "@")
	f.blob = p.Next("VSIM")
	f.isRange = p.Accept("RANGE")
	if f.isRange || p.Accept("KNN") {
		p.parseCounted("KNN or RANGE", f.parseVectorOption)
	}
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

// parseVectorFilter reads a query and its hints. The number of these words may come first.
func (p *parser) parseVectorFilter() {
	f := p.fusion
	f.filter = p.Next("FILTER")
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
	case option == "EPSILON", option == "SHARD_K_RATIO": // these only allow a less exact answer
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
	if p.More() && strings.Trim(p.Unread[0], "0123456789") == "" { // without options, redis-py sends no count
		p.parseCounted("COMBINE", f.parseCombineOption)
	}
	if p.Accept(yieldOption) {
		f.name = p.Next(yieldOption)
	}
}

func (f *fusion) parseCombineOption(option string, a *schema.Arguments) bool {
	const most = math.MaxFloat32
	switch {
	case option == "WINDOW":
		f.window = a.Int(option, 1, maxLimit)
	case option == "CONSTANT" && !f.isLinear:
		f.constant = a.Float(option, 0, most)
	case option == "ALPHA" && f.isLinear:
		f.text.weight = a.Float(option, -most, most)
	case option == "BETA" && f.isLinear:
		f.similar.weight = a.Float(option, -most, most)
	case option == yieldOption:
		f.name = a.Next(option)
	default:
		return false
	}
	return true
}

// columnOf returns the column of the score with a name, or 0.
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

// planFusion plans both sides, and a first stage that sorts the fused rows.
func (p *parser) planFusion() {
	f := p.fusion
	if len(p.Query.Distances) > 0 {
		p.Failf("the query of SEARCH cannot have KNN or yield a distance: use VSIM")
	}
	f.text.query = p.Query
	f.text.score = p.use(p.addColumn(p.scoreColumn()))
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
		p.show(name, column{copyOf: f.columnOf(name)})
	}
	if p.lastLimit == nil && !p.hasSort {
		p.addLimit(0, defaultLimit)
	}
}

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
			p.Failf("No such parameter `%.100s`", name) // other bytes are a vector that happens to start with $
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

// sides returns the requests for the best rows of both sides. A document that both find has two rows.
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

// fuse ranks the rows of each side, which come from all nodes, and returns one row for each document among the best.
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
			share := 1 / (f.constant + float64(i+1))
			if f.isLinear {
				share = s.weight * r.values[s.score].number
			}
			values := byKey[r.key]
			values[s.score] = r.values[s.score]
			values[f.score] = numberOf(values[f.score].number + share)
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

// similarity turns a distance into a score that is 1 for the distance 0, and falls from there.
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
