package rows

import (
	"math"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file plans and executes GROUPBY. FT.AGGREGATE runs as a pipeline of stages over rows, each
// of which has one value per column. The parser builds the stages, and an execution runs them. In
// an execution e, e.row is the current row, and e.Hold and e.Work count memory and work toward the
// command's budgets. They return false once the command has failed.

// grouping is the plan for a GROUPBY step of FT.AGGREGATE. Each reducer is split into one or more
// folds, which accumulate the rows of a group, and a formula that computes the final result in the
// next stage of the pipeline. For example, AVG folds a sum and a count, and its formula divides the
// sum by the count. This split allows each node to group its own documents before the results are
// merged.
type grouping struct {
	keys  []groupKey
	folds []fold
}

// groupKey describes one property to group by. Its value is copied from a column of the input row
// to a column of the group's row.
type groupKey struct{ from, to int }

// A fold accumulates one value from each row into a column of the row's group. That column is the
// fold's state, and it is absent until the first value arrives. Because an input has the same form
// as the state, combine can also merge the states computed by two nodes.
type fold struct {
	column  int
	input   expression
	combine combiner
}

// A combiner updates the state of a fold with one input.
type combiner func(e *execution, state *value, input value)

// reduction is a REDUCE clause that has been parsed but not yet planned.
type reduction struct {
	function, name string
	args           []string
}

func (p *parser) parseReduction() reduction {
	r := reduction{function: p.Keyword("REDUCE"), args: p.Strings("REDUCE")}
	generated := strings.ReplaceAll(r.function+strings.Join(r.args, ","), "@", "")
	r.name = p.parseAlias("__generated_alias" + strings.ToLower(generated))
	return r
}

// planGroups ends the stage under construction (p.open) with a GROUPBY, and starts a stage that
// computes the results of the reducers. Later steps can refer only to the group keys and those
// results.
func (p *parser) planGroups(keys []string, reductions []reduction) {
	g := &grouping{}
	p.open.group = g
	for _, name := range keys {
		if !strings.HasPrefix(name, "@") {
			p.Failf("Bad arguments for GROUPBY: Unknown property `%.100s`. Did you mean `@%.100[1]s`?", name)
		}
		if p.Err != nil {
			return
		}
		g.keys = append(g.keys, groupKey{from: p.property(name), to: p.addColumn(column{name: name[1:]})})
	}
	var formulas []formula
	for _, r := range reductions {
		if p.Err != nil {
			return
		}
		formulas = append(formulas, formula{expression: p.planReducer(r)})
	}
	p.endStage(0, unlimited)

	clear(p.visible)
	for _, key := range g.keys {
		p.visible[p.columns[key.to].name] = key.to
	}
	for i, r := range reductions {
		formulas[i].column = p.addVisibleColumn(r.name, column{})
	}
	p.open = &stage{formulas: formulas}
	p.isGrouped = true
	p.sorted = nil
	p.endsWithRange = false
	p.sortLimit = defaultLimit
}

// addFold adds a fold to the open GROUPBY. It returns an expression that evaluates to the fold's
// final state, or to ifEmpty if no row supplied a value.
func (p *parser) addFold(input expression, combine combiner, ifEmpty value) expression {
	i := p.addColumn(column{})
	p.open.group.folds = append(p.open.group.folds, fold{i, input, combine})
	return func(e *execution) value {
		if state := e.row.values[i]; state.kind != absent {
			return state
		}
		return ifEmpty
	}
}

// planReducer adds the folds that a reducer needs and returns the expression that computes its
// result.
func (p *parser) planReducer(r reduction) expression {
	if r.function == "COUNT" && len(r.args) == 0 {
		return p.addFold(constant(numberOf(1)), addNumber, value{})
	}
	a := &schema.Arguments{Unread: r.args}
	defer func() {
		if a.More() || a.Err != nil {
			p.Failf("Bad arguments for %.100s", r.function)
		}
	}()
	i := p.property(a.Next(""))
	asIs := func(e *execution) value { return e.row.values[i] }
	asNumber := func(e *execution) value { return optional(e.row.values[i].asNumber()) }
	nan := numberOf(math.NaN())

	// collect plans a reducer that needs all of a group's values. The values are sorted so that the
	// result does not depend on the order in which the rows arrived.
	collect := func(input expression, reduce func(sorted []value) value) expression {
		all := p.addFold(input, appendValue, value{})
		return func(e *execution) value {
			values := all(e).list
			e.Work(len(values))
			slices.SortFunc(values, compareValues)
			return reduce(values)
		}
	}
	switch r.function {
	case "SUM":
		return p.addFold(asNumber, addNumber, nan)
	case "AVG":
		isNumber := func(e *execution) value { return truthOf(asNumber(e).kind == number) }
		return binaryOp("/", p.addFold(asNumber, addNumber, nan), p.addFold(isNumber, addNumber, nan))
	case "MIN":
		return p.addFold(asNumber, keepExtreme(-1), numberOf(math.Inf(1)))
	case "MAX":
		return p.addFold(asNumber, keepExtreme(1), numberOf(math.Inf(-1)))
	case "STDDEV":
		return collect(asNumber, standardDeviation)
	case "QUANTILE":
		quantile := a.Float("", 0, 1)
		return collect(asNumber, func(sorted []value) value {
			if len(sorted) == 0 {
				return nan
			}
			// Use the nearest-rank method, in which ranks start at 1.
			return sorted[max(0, int(math.Ceil(quantile*float64(len(sorted))))-1)]
		})
	case "TOLIST":
		return collect(asIs, func(sorted []value) value { return listOf(distinct(sorted)...) })
	case "COUNT_DISTINCT", "COUNT_DISTINCTISH":
		return collect(asIs, func(sorted []value) value { return numberOf(float64(len(distinct(sorted)))) })
	case "RANDOM_SAMPLE":
		size := a.Int("", 0, unlimited)
		return collect(asIs, func(sorted []value) value { return sample(sorted, size) })
	case "FIRST_VALUE":
		by := p.open.order
		if a.Accept("BY") {
			by = order{keys: []sortKey{{p.property(a.Next("")), parseDirection(a)}}}
		}
		return p.planFirstValue(i, by)
	}
	p.Failf("No such reducer: %.100s", r.function)
	return nil
}

// planFirstValue plans the FIRST_VALUE reducer. The state of its fold is the group's first row in
// the given order, stored as a list of the row's values followed by its key.
func (p *parser) planFirstValue(column int, by order) expression {
	width := len(p.columns)
	asRow := func(state value) row { return row{key: state.list[width].text, values: state.list} }
	input := func(e *execution) value {
		if !e.workOnRow() {
			return value{}
		}
		return listOf(append(e.row.values[:width:width], textOf(e.key()))...)
	}
	first := p.addFold(input, func(e *execution, state *value, input value) {
		// The input may be a state that another node sent, so its length must be checked.
		if len(input.list) != width+1 {
			e.Failf("received a malformed search result from another node")
		} else if state.kind == absent || by.compare(asRow(input), asRow(*state)) < 0 {
			e.Hold(sizeOf(input) - sizeOf(*state))
			*state = input
		}
	}, value{})
	return func(e *execution) value {
		if values := first(e).list; len(values) > column && values[column].kind != absent {
			return values[column]
		}
		return value{kind: null}
	}
}

// addNumber is the combiner that sums its inputs.
func addNumber(_ *execution, state *value, input value) {
	state.kind = number
	state.number += input.number
}

// keepExtreme returns a combiner that keeps the largest value if sign is 1, or the smallest value
// if sign is -1.
func keepExtreme(sign int) combiner {
	return func(_ *execution, state *value, input value) {
		if state.kind == absent || compareValues(input, *state) == sign {
			*state = input
		}
	}
}

// appendValue is the combiner that collects its inputs in a list. An input that is itself a list is
// flattened.
func appendValue(e *execution, state *value, input value) {
	if e.Hold(sizeOf(input)) {
		*state = listOf(append(state.list, elements(input)...)...)
	}
}

// elements returns the elements of v if it is a list, and otherwise a slice that contains only v.
func elements(v value) []value {
	if v.kind == list {
		return v.list
	}
	return []value{v}
}

func distinct(sorted []value) []value {
	return slices.CompactFunc(sorted, func(a, b value) bool { return compareValues(a, b) == 0 })
}

// sample picks up to size values with a partial Fisher-Yates shuffle. The random number generator
// (Knuth's MMIX) is seeded deterministically, so that every node returns the same reply.
func sample(values []value, size int) value {
	size = min(size, len(values))
	random := uint64(len(values))
	for i := range size {
		random = random*6364136223846793005 + 1442695040888963407
		// Use the high bits, because the low bits of a linear congruential generator have short
		// periods.
		j := i + int(random>>33)%(len(values)-i)
		values[i], values[j] = values[j], values[i]
	}
	return listOf(values[:size]...)
}

// standardDeviation computes the sample standard deviation of values using Welford's algorithm.
func standardDeviation(values []value) value {
	var mean, squares float64
	for i, v := range values {
		delta := v.number - mean
		mean += delta / float64(i+1)
		squares += delta * (v.number - mean)
	}
	return numberOf(math.Sqrt(squares / float64(max(1, len(values)-1))))
}

// groupTable accumulates the groups while a GROUPBY runs.
type groupTable struct {
	*grouping
	rows  []row
	byKey map[string]int // encoded group key to index in rows
	key   []byte         // scratch buffer
}

// add folds the current row into its group.
func (t *groupTable) add(e *execution) { t.expand(e, 0, t.key[:0]) }

// expand adds the current row to every group that it belongs to. A row whose property is a list
// belongs to one group per element, so expand recurses over the properties and visits every
// combination. For example, a row with the properties [a b] and x belongs to the groups (a, x) and
// (b, x). key is the encoding of the values chosen for the first n properties.
func (t *groupTable) expand(e *execution, n int, key []byte) {
	if n == len(t.keys) {
		t.key = key
		group := t.find(e, key)
		for _, f := range t.folds {
			if input := f.input(e); !input.isEmpty() {
				f.combine(e, &group[f.column], input)
			}
		}
		return
	}
	for _, v := range elements(e.row.values[t.keys[n].from]) {
		// Rows without the property are grouped under null.
		v.kind = max(v.kind, null)
		e.row.values[t.keys[n].to] = v
		if e.Work(1 + len(t.folds)/16 + len(v.text)/bytesPerWork) {
			t.expand(e, n+1, appendValues(key, v))
		}
	}
}

// merge merges the current row, which is a partial group computed by one node, into the table's
// group with the same key.
func (t *groupTable) merge(e *execution) {
	group := t.find(e, []byte(e.row.key))
	for _, f := range t.folds {
		if state := e.row.values[f.column]; !state.isEmpty() {
			f.combine(e, &group[f.column], state)
		}
	}
}

// find returns the values of the group with the given key. If the group does not exist yet, find
// creates it and copies its properties from the current row.
func (t *groupTable) find(e *execution, key []byte) []value {
	if i, ok := t.byKey[string(key)]; ok {
		return t.rows[i].values
	}
	group := row{key: string(key), values: make([]value, len(e.columns))}
	for _, k := range t.keys {
		group.values[k.to] = e.row.values[k.to]
	}
	e.Hold(rowBytes + group.size())
	t.byKey[group.key] = len(t.rows)
	t.rows = append(t.rows, group)
	return group.values
}
