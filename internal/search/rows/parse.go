package rows

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/search/query"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// This file parses the arguments of the search commands into a Request, which is a plan that
// consists of columns and stages. Each matching document becomes a row with one value per column. A
// stage evaluates formulas (APPLY and FILTER) on each row, and then either groups the rows or sorts
// them and keeps a range.
//
// The parser type is declared in plan.go. p.open is the stage under construction, and
// p.endStage(offset, limit) completes it and opens the next. For example, "FILTER @n>0 SORTBY 1 @n
// LIMIT 0 5 APPLY @n*2 AS d" yields one stage that filters, sorts and keeps five rows, and a second
// that computes d.
//
// The parser reads arguments with the methods of schema.Arguments, such as Next, Accept and Int.
// They record the first error in p.Err instead of returning it.

const (
	defaultScorer = "BM25STD"
	scorers       = "BM25STD BM25STD.NORM BM25STD.TANH BM25 TFIDF TFIDF.DOCNORM DISMAX DOCSCORE HAMMING"
	maxOptions    = 4096
)

// Command identifies the command that a Request was parsed from. Its numeric values are part of the
// peer protocol and must not change.
type Command int

// The supported commands.
const (
	Search Command = iota
	// Obsolete identified FT.AGGREGATE in cluster version 2, which planned LIMIT differently. It
	// must not be passed to Parse.
	Obsolete
	Aggregate
	Hybrid
	TagValues
)

// Parse compiles a search command into a Request. args holds the arguments that follow the index
// name. Any error is of type *resp.Error.
//
// Parse works in three phases. It reads the options, then parses the query text, which depends on
// options such as PARAMS and DIALECT, and finally plans the columns and stages of the pipeline.
func Parse(command Command, args []string, s *schema.Schema) (*Request, error) {
	p := parseOptions(command, args)
	p.schema = s
	if command == TagValues {
		return planTagValues(s.Field(p.text))
	}
	if s.JSON && p.Dialect > 2 {
		// Dialects 3 and 4 differ from dialect 2 in that they return JSON values as arrays.
		p.Fail(schema.Unsupported("DIALECT 3 or 4 with an index on JSON"))
	}
	if p.Err == nil {
		p.Query, p.Err = query.Parse(p.text, s, p.Options)
	}
	if p.Err == nil {
		p.plan()
	}
	if p.Err != nil {
		return nil, p.Err
	}
	return &p.Request, nil
}

// Timeout returns the value of the TIMEOUT option in args, or 0 if there is none. args is the same
// as for Parse. TIMEOUT 0 yields a very long duration. Unlike Parse, Timeout works without the
// schema, because the timeout also covers the time spent looking up the index.
func Timeout(command Command, args []string) time.Duration {
	if !slices.ContainsFunc(args, func(arg string) bool { return strings.EqualFold(arg, "timeout") }) {
		return 0 // fast path that avoids parsing twice
	}
	return parseOptions(command, args).timeout
}

// parseOptions performs the part of Parse that does not depend on the schema.
func parseOptions(command Command, args []string) *parser {
	p := &parser{
		Request:   Request{command: command, columns: make([]column, 1, 4), visible: map[string]int{}},
		Arguments: schema.Arguments{Unread: args},
		scorer:    defaultScorer,
		open:      &stage{},
		sortLimit: defaultLimit,
		limit:     defaultLimit,
	}
	if command == Hybrid {
		p.parseHybrid()
	} else {
		p.text = p.Next("the query")
	}
	for n := 0; p.More(); n++ {
		if n == maxOptions {
			p.FailAtLimit("a query can have at most %d options", maxOptions)
		}
		if option := p.Keyword(""); command != Search {
			p.parseAggregateOption(option)
		} else {
			p.parseSearchOption(option)
		}
	}
	return p
}

// parseCommonOption parses an option that FT.SEARCH, FT.AGGREGATE and FT.HYBRID all accept.
func (p *parser) parseCommonOption(option string) {
	switch option {
	case "DIALECT":
		p.Dialect = p.Int(option, 1, 4)
	case "PARAMS":
		p.parseParameters()
	case "VERBATIM":
		p.Verbatim = true
	case "NOSTOPWORDS":
		p.NoStopWords = true
	case "LANGUAGE":
		p.Language = strings.ToLower(p.Next(option))
	case "INFIELDS":
		p.InFields = p.Strings(option)
	case "INKEYS":
		p.InKeys = p.Strings(option)
	case "TIMEOUT":
		p.timeout = time.Duration(cmp.Or(p.Int(option, 0, unlimited), unlimited)) * time.Millisecond
	case "SCORER":
		p.scorer = p.Next(option)
		if !slices.Contains(strings.Fields(scorers), p.scorer) {
			p.Failf("No such scorer %.100s", p.scorer)
		}
	case "WITHCOUNT", "WITHOUTCOUNT": // the count is always exact
	case "SLOP", "INORDER", "HIGHLIGHT", "SUMMARIZE", "PAYLOAD", "WITHPAYLOADS", "EXPANDER",
		"EXPLAINSCORE", "FORMAT":
		p.Fail(schema.Unsupported(option))
	default:
		p.Failf("Unknown argument `%.100s`", option)
	}
}

func (p *parser) parseParameters() {
	pairs := p.Strings("PARAMS")
	if len(pairs)%2 != 0 || p.Params != nil {
		p.Failf("PARAMS must be given once, with pairs of a name and a value")
		return
	}
	p.Params = map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		if _, exists := p.Params[pair[0]]; exists {
			p.Failf("Duplicate parameter `%.100s`", pair[0])
		}
		p.Params[pair[0]] = pair[1]
	}
}

func (p *parser) parseLimit(maxValue int) (offset, limit int) {
	offset = p.Int("LIMIT", 0, maxValue)
	limit = p.Int("LIMIT", 0, maxValue)
	if offset > 0 && limit == 0 {
		p.Failf("The `offset` of the LIMIT must be 0 when `num` is 0")
	}
	return offset, limit
}

// parseDirection consumes an optional ASC or DESC and reports whether it was DESC.
func parseDirection(a *schema.Arguments) (descending bool) {
	return !a.Accept("ASC") && a.Accept("DESC")
}

func (p *parser) parseSearchOption(option string) {
	switch option {
	case "NOCONTENT":
		p.noContent = true
	case "WITHSCORES":
		p.withScores = true
	case "WITHSORTKEYS":
		p.withSortKeys = true
	case "RETURN":
		p.returned = p.Strings(option)
		p.noContent = p.noContent || len(p.returned) == 0
	case "LIMIT":
		p.offset, p.limit = p.parseLimit(maxLimit)
	case "SORTBY":
		if p.sortBy != nil {
			p.Failf("Multiple SORTBY steps are not allowed")
		}
		p.sortBy = []string{p.Next(option)}
		p.descending = parseDirection(&p.Arguments)
	case "FILTER", "GEOFILTER":
		// FILTER takes a field, a minimum and a maximum. GEOFILTER takes a field, a longitude, a
		// latitude, a radius and a unit.
		filter := []string{p.Next(option), p.Next(option), p.Next(option)}
		if option == "GEOFILTER" {
			filter = append(filter, p.Next(option), p.Next(option))
		}
		p.Filters = append(p.Filters, filter)
	default:
		p.parseCommonOption(option)
	}
}

// parseAggregateOption parses an option or a pipeline step of FT.AGGREGATE or FT.HYBRID. A step
// cannot be planned until the query has been parsed, so it is queued as a function in p.steps.
func (p *parser) parseAggregateOption(option string) {
	queueStep := func(step func()) { p.steps = append(p.steps, step) }
	switch option {
	case "NOSORT":
		// NOSORT allows FT.HYBRID to return rows in any order, so it can be ignored.
		if p.command != Hybrid {
			p.parseCommonOption(option)
		}
	case "ADDSCORES":
		p.addScores = true
	case "WITHCURSOR":
		p.parseCursor()
	case "LOAD":
		p.hasLoad = true
		var names []string
		all := p.Accept("*")
		if !all {
			names = p.Strings(option)
		}
		queueStep(func() {
			if p.isGrouped {
				p.Failf("LOAD cannot be applied after GROUPBY")
			}
			p.loadsAll = p.loadsAll || all
			p.load(names)
		})
	case "APPLY":
		source := p.Next(option)
		name := p.parseAlias(source)
		queueStep(func() {
			f := p.parseFormula(source)
			f.column = p.addVisibleColumn(name, column{})
			p.open.formulas = append(p.open.formulas, f)
		})
	case "FILTER":
		source := p.Next(option)
		queueStep(func() { p.open.formulas = append(p.open.formulas, p.parseFormula(source)) })
	case "SORTBY":
		p.parseSort()
	case "LIMIT":
		p.addLimit(p.parseLimit(unlimited))
	case "GROUPBY":
		p.lastLimit = nil
		p.hasSort = false
		keys := p.Strings(option)
		var reductions []reduction
		for p.Accept("REDUCE") {
			reductions = append(reductions, p.parseReduction())
		}
		queueStep(func() { p.planGroups(keys, reductions) })
	default:
		p.parseCommonOption(option)
	}
}

// limitStep records a LIMIT step of FT.AGGREGATE and its position in parser.steps.
type limitStep struct{ position, offset, limit int }

// addLimit appends a LIMIT step. As in Redis, the step replaces an earlier LIMIT that applies to
// the same rows.
func (p *parser) addLimit(offset, limit int) {
	if p.lastLimit != nil {
		p.steps[p.lastLimit.position] = func() {}
	}
	p.lastLimit = &limitStep{len(p.steps), offset, limit}
	p.steps = append(p.steps, func() { p.planLimit(offset, limit) })
}

// parseSort parses a SORTBY step. As in Redis, a LIMIT that precedes the SORTBY is applied after
// it, so LIMIT 0 3 SORTBY 1 @n sorts all rows and then keeps three.
func (p *parser) parseSort() {
	keys := p.Strings("SORTBY")
	limit := 0
	if p.Accept("MAX") {
		limit = p.Int("MAX", 0, unlimited)
	}
	p.steps = append(p.steps, func() {
		p.open.order = p.parseOrder(keys)
		p.sorted = p.endStage(0, cmp.Or(limit, p.sortLimit))
		p.endsWithRange = true
	})
	if p.hasSort {
		p.lastLimit = nil // the LIMIT belongs to the earlier SORTBY
	} else if p.lastLimit != nil {
		p.addLimit(p.lastLimit.offset, cmp.Or(limit, p.lastLimit.limit))
	}
	p.hasSort = true
}

// parseAlias parses an optional "AS name" and returns the name. Without AS, it returns defaultName.
func (p *parser) parseAlias(defaultName string) string {
	if p.Accept("AS") {
		return p.Next("AS")
	}
	return defaultName
}

// parseOrder parses a list of properties to sort by, each followed by an optional direction.
func (p *parser) parseOrder(args []string) (o order) {
	for a := (schema.Arguments{Unread: args}); a.More() && p.Err == nil; {
		name := a.Next("")
		if !strings.HasPrefix(name, "@") || len(o.keys) == maxSortKeys {
			p.Failf("SORTBY needs up to %d properties, each with an @ and an optional ASC or DESC", maxSortKeys)
		}
		// The direction of the last property also decides the order of ties.
		o.reversesTies = parseDirection(&a)
		o.keys = append(o.keys, sortKey{p.property(name), o.reversesTies})
	}
	return o
}

// planLimit adds a LIMIT to the plan. As in Redis, it overrides the number of rows that the
// preceding SORTBY keeps.
func (p *parser) planLimit(offset, limit int) {
	// A LIMIT directly after a SORTBY becomes that stage's range. If an APPLY or FILTER comes
	// between them, the sort must keep every row, and the LIMIT ends a stage of its own.
	if p.sorted != nil && len(p.open.formulas) == 0 {
		p.sorted.offset = offset
		p.sorted.limit = limit
	} else {
		if p.sorted != nil {
			p.sorted.limit = unlimited
		}
		p.endStage(offset, limit)
	}
	p.sorted = nil
	p.sortLimit = unlimited
	p.endsWithRange = true
}
