package query

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// parser is a recursive descent parser that builds the tree for a search query. The grammar is in
// the package documentation, and the methods are named after its rules. It supports both query
// dialects that Redis clients use, which differ mainly in operator precedence.
//
// The methods return nil for a clause that should be omitted, such as a stop word. They do not
// return errors. Instead, the embedded scanner records the first error and skips to the end of the
// text.
type parser struct {
	scanner
	schema  *schema.Schema
	stemmer schema.Stemmer
	query   *Query

	fields  []*schema.Field // the TEXT fields that words currently apply to
	inField bool            // inside a clause such as @title:(…)
	depth   int
	clauses int
}

// Parse parses a query for an index with the schema s. If it returns an error, the error is a
// *resp.Error and the Query must not be used.
func Parse(text string, s *schema.Schema, options Options) (*Query, error) {
	stemmer, err := schema.StemmerOf(cmp.Or(options.Language, s.Language))
	if err != nil {
		return nil, err
	}
	q := &Query{InKeys: options.InKeys}
	p := &parser{schema: s, stemmer: stemmer, query: q}
	p.scanner = scanner{Options: options, text: text, dialect1: options.Dialect < 2}
	p.charge(0, len(text))
	for i := range s.Fields {
		f := &s.Fields[i]
		if f.Kind == schema.Text && (len(options.InFields) == 0 || slices.Contains(options.InFields, f.Name)) {
			p.fields = append(p.fields, f)
		}
	}
	if p.peek() != end {
		q.Root = p.expression()
	}
	if p.accept("=>") {
		p.nearest()
	}
	if p.peek() != end {
		p.fail("unexpected character")
	}
	clauses := []*Node{cmp.Or(q.Root, p.uncountedNode(Nothing))}
	for _, filter := range options.Filters {
		f := p.field(0, filter[0], schema.Numeric, schema.Geo)
		clauses = append(clauses, p.bracketClause(0, f, filter[1:]))
	}
	q.Root = p.combine(And, clauses...)
	return q, p.err
}

// node returns a new node and counts it toward MaxClauses.
func (p *parser) node(op Op, fields ...*schema.Field) *Node {
	p.countClause()
	return p.uncountedNode(op, fields...)
}

func (p *parser) uncountedNode(op Op, fields ...*schema.Field) *Node {
	const nodeBytes = 176 // including the parent's pointer
	p.query.Bytes += nodeBytes
	return &Node{Op: op, Fields: fields, Weight: 1}
}

// countClause counts a clause toward MaxClauses, and reports whether it is within that limit.
func (p *parser) countClause() bool {
	p.clauses++
	if p.clauses > MaxClauses {
		p.failAtLimit(p.pos, "the query has too many clauses", MaxClauses)
	}
	return p.clauses <= MaxClauses
}

// combine applies op to the non-nil clauses, and sorts them into evaluation order (see Op). It
// returns nil if no clauses remain.
func (p *parser) combine(op Op, clauses ...*Node) *Node {
	clauses = slices.DeleteFunc(clauses, func(n *Node) bool { return n == nil })
	if len(clauses) == 0 {
		return nil
	}
	if len(clauses) == 1 && (op == And || op == Or) {
		return clauses[0]
	}
	slices.SortStableFunc(clauses, func(a, b *Node) int { return cmp.Compare(a.Op, b.Op) })
	n := p.node(op)
	n.Children = clauses
	return n
}

// expression parses unions and intersections. In dialect 1, "|" binds more tightly than a sequence
// of clauses, and in dialect 2 it binds less tightly.
func (p *parser) expression() *Node {
	if p.dialect1 {
		return p.sequence(p.unionOfClauses, "")
	}
	return p.union(func() *Node { return p.sequence(p.clause, "") })
}

func (p *parser) unionOfClauses() *Node { return p.union(p.clause) }

func (p *parser) union(operand func() *Node) *Node {
	clauses := []*Node{operand()}
	for p.accept("|") {
		clauses = append(clauses, operand())
	}
	return p.combine(Or, clauses...)
}

// sequence parses the operands of an intersection until it reaches the end of the expression or one
// of the bytes in stops.
func (p *parser) sequence(operand func() *Node, stops string) *Node {
	clauses := []*Node{operand()}
	// The "=" is the start of "=>", which introduces a KNN clause.
	for p.peek() != end && !strings.Contains(")|="+stops, p.rest()[:1]) {
		clauses = append(clauses, operand())
	}
	return p.combine(And, clauses...)
}

// clause parses an atom with its attributes, or a negated ("-") or optional ("~") clause.
func (p *parser) clause() *Node {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > MaxDepth {
		p.failAtLimit(p.pos, "the query is nested too deeply", MaxDepth)
	}
	p.peek()
	switch {
	// The minus sign of a number such as -5 is part of the word and does not negate it.
	case !p.atWord() && p.take("-"):
		return p.unary(Not)
	case p.take("~"):
		return p.unary(Optional)
	}
	n := p.atom()
	p.attributes(n)
	return n
}

// unary parses the operand of "-" or "~". In dialect 1, the operand extends to the next "-", "~" or
// phrase.
func (p *parser) unary(op Op) *Node {
	if p.dialect1 {
		return p.combine(op, p.sequence(p.unionOfClauses, `-~"`))
	}
	return p.combine(op, p.clause())
}

func (p *parser) atom() *Node {
	start := p.pos
	switch {
	case p.take("("):
		n := p.expression()
		p.expect(")")
		return n
	case p.take("@"):
		return p.fieldClause(start)
	case !p.dialect1 && p.take("ismissing("):
		return p.missing()
	case p.takeWildcard():
		return p.node(All)
	}
	isWord := p.atWord()
	clauses := []*Node{p.words()}
	for p.dialect1 && isWord && p.peek() != end && p.atWord() {
		clauses = append(clauses, p.words())
	}
	return p.combine(And, clauses...)
}

// takeWildcard consumes a "*" if it forms an entire expression, and reports whether it did.
func (p *parser) takeWildcard() bool {
	after, found := strings.CutPrefix(p.rest(), "*")
	if !found {
		return false
	}
	before := strings.TrimRight(p.text[:p.pos], spaces)
	after = strings.TrimLeft(after, spaces)
	isFirst := before == "" || strings.HasSuffix(before, "(")
	isLast := after == "" || after[0] == ')' || after[0] == '='
	return isFirst && isLast && p.take("*")
}

// missing parses the rest of a clause that began with "ismissing(".
func (p *parser) missing() *Node {
	p.expect("@")
	start := p.pos
	f := p.schema.Field(p.name())
	if f == nil || !f.IndexMissing {
		p.failAt(start, "ismissing requires a field with INDEXMISSING")
	}
	p.expect(")")
	return p.node(Missing, f)
}

// field looks up the named field, which must be of one of the given kinds. If there is no such
// field, it returns nil and, in dialect 2, records an error.
func (p *parser) field(offset int, name string, kinds ...schema.Kind) *schema.Field {
	f := p.schema.Field(name)
	switch {
	case f != nil && slices.Contains(kinds, f.Kind):
		return f
	case p.dialect1:
	case f == nil:
		p.failAt(offset, "Unknown field `"+name+"`")
	default:
		p.failAt(offset, "Expected a "+string(kinds[0])+" field")
	}
	return nil
}

// fieldClause parses the rest of a clause that began with the "@" at offset start.
func (p *parser) fieldClause(start int) *Node {
	if p.inField && !p.dialect1 {
		p.failAt(start, "a clause on a TEXT field cannot name another field")
	}
	name := p.name()
	p.skip(spaces)
	if n := p.comparison(start, name); n != nil {
		return n
	}
	names := []string{name}
	for len(names) < schema.MaxFields && p.accept("|") {
		p.peek()
		names = append(names, p.name())
	}
	if !p.take(":") {
		// Only the first error is kept, so this lookup lets "Unknown field" take precedence over
		// the missing colon.
		p.field(start, name, schema.Text, schema.Tag, schema.Numeric, schema.Geo, schema.Vector)
		p.fail("expected :")
	}
	var n *Node
	switch {
	case len(names) == 1 && p.accept("{"):
		n = p.tags(p.field(start, name, schema.Tag))
	case len(names) == 1 && p.accept("["):
		n = p.bracketClause(start, p.field(start, name, schema.Numeric, schema.Geo, schema.Vector), p.bracket())
	default:
		return p.textClause(start, names)
	}
	// Dialect 1 ignores a tag or range clause on an unknown field. In dialect 2, an error has
	// already been recorded.
	if p.schema.Field(name) == nil {
		return nil
	}
	return n
}

// textClause parses the clause after a prefix such as "@title|body:", restricting its words to the
// named TEXT fields.
func (p *parser) textClause(start int, names []string) *Node {
	outer := p.fields
	wasInField := p.inField
	defer func() { p.fields, p.inField = outer, wasInField }()
	p.fields = nil
	p.inField = true
	p.clauses += len(names)
	for _, name := range names {
		if f := p.field(start, name, schema.Text); slices.Contains(outer, f) {
			p.fields = append(p.fields, f)
		}
	}
	if p.dialect1 {
		return p.unionOfClauses()
	}
	return p.clause()
}

// attributes parses an optional "=>{$name: value; …}" suffix and applies it to n.
func (p *parser) attributes(n *Node) {
	p.peek()
	start := p.pos
	if !p.take("=>") || !p.accept("{") {
		p.pos = start
		return
	}
	if n == nil {
		n = p.node(Nothing)
	}
	for p.accept("$") {
		start = p.pos - 1
		name := strings.ToUpper(p.name())
		p.expect(":")
		value := &schema.Arguments{Unread: []string{p.value()}}
		switch {
		case name == "WEIGHT":
			n.Weight *= value.Float(name, 0, 1e9)
		case n.Vector != nil:
			p.vectorOption(n.Vector, name, value)
		default:
			value.Fail(schema.Unsupported("the attribute $" + strings.ToLower(name)))
		}
		p.finish(start, value)
	}
	p.expect("}")
}
