package rows

import (
	"slices"
	"strings"
	"unicode"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// Limits on expressions.
const (
	// maxExpressionDepth limits the nesting of parentheses, calls and prefix operators.
	maxExpressionDepth = 128
	// maxExpressionBytes limits the combined source length of all expressions in a request. A
	// compiled expression is 50 times as large as its source.
	maxExpressionBytes = 64 << 10
)

// operators lists the binary operators in order of increasing precedence. The precedence of "!" is
// between "&&" and the comparisons, so "!@a < 1" means "!(@a < 1)". Unary plus and minus have the
// highest precedence, so "-2^2" is 4.
var operators = [][]string{
	{"||"}, {"&&"}, {"==", "!=", "<=", ">=", "<", ">"}, {"+", "-"}, {"*", "/", "%"}, {"^"},
}

// comparisonLevel is the index of the comparison operators in operators.
const comparisonLevel = 2

// expressionParser is a recursive descent parser that compiles the source of an APPLY or FILTER
// expression, such as "floor(@price) > 2", to a tree of closures. rest is the part of source that
// has not been consumed yet. Errors are recorded in the embedded parser, and the resulting
// expression must then not be evaluated.
type expressionParser struct {
	*parser
	source, rest string
	depth        int
}

// parseFormula compiles the source of one APPLY or FILTER step. The cost of evaluating it for a row
// is estimated from the length of the source.
func (p *parser) parseFormula(source string) formula {
	p.expressionBytes += len(source)
	if p.expressionBytes > maxExpressionBytes {
		p.FailAtLimit("the expressions of a query can have at most %d bytes together", maxExpressionBytes)
		return formula{}
	}
	x := &expressionParser{parser: p, source: source, rest: source}
	f := formula{expression: x.parseNested(0), work: 1 + len(source)/64}
	if strings.TrimSpace(x.rest) != "" {
		x.syntaxError()
	}
	return f
}

func (x *expressionParser) syntaxError() {
	x.Failf("Syntax error at offset %d near '%.20s'", len(x.source)-len(x.rest), x.rest)
	x.rest = ""
}

// take skips white space, consumes symbol if it comes next, and reports whether it did.
func (x *expressionParser) take(symbol string) (found bool) {
	x.rest, found = strings.CutPrefix(strings.TrimLeft(x.rest, " \t\r\n"), symbol)
	return found
}

func (x *expressionParser) expect(symbol string) {
	if !x.take(symbol) {
		x.syntaxError()
	}
}

// parseNested is like parseLevel, but enforces maxExpressionDepth. It must be used wherever the
// input could otherwise cause unbounded recursion.
func (x *expressionParser) parseNested(level int) expression {
	if x.depth == maxExpressionDepth {
		x.Failf("an expression can be nested at most %d levels deep; nothing was executed", maxExpressionDepth)
		return nil
	}
	x.depth++
	defer func() { x.depth-- }()
	return x.parseLevel(level)
}

// parseLevel parses an expression whose operators have at least the precedence of operators[level].
func (x *expressionParser) parseLevel(level int) expression {
	if level == len(operators) {
		return x.parseOperand()
	}
	left := x.parseLevel(level + 1)
	for x.Err == nil {
		i := slices.IndexFunc(operators[level], x.take)
		if i < 0 {
			break
		}
		if operator := operators[level][i]; operator == "^" { // right-associative
			left = binaryOp(operator, left, x.parseNested(level))
		} else {
			left = binaryOp(operator, left, x.parseLevel(level+1))
		}
	}
	return left
}

// parseOperand parses a parenthesized expression, a prefix operator with its operand, a literal, a
// property or a function call.
func (x *expressionParser) parseOperand() expression {
	switch {
	case x.take("("):
		defer x.expect(")")
		return x.parseNested(0)
	case x.take("!"):
		operand := x.parseNested(comparisonLevel)
		return func(e *execution) value { return truthOf(!operand(e).isTrue()) }
	case x.take("-"):
		return binaryOp("-", constant(numberOf(0)), x.parseNested(len(operators)))
	case x.take("+"):
		return x.parseNested(len(operators))
	case x.take(`"`):
		return x.parseString('"')
	case x.take("'"):
		return x.parseString('\'')
	case x.take("@"):
		return x.parseProperty()
	}
	if v, n := resp.ScanDouble(x.rest); n > 0 {
		x.rest = x.rest[n:]
		return constant(numberOf(v))
	}
	return x.parseCall(strings.ToLower(x.parseName()))
}

// parseProperty parses the name that follows an "@". A property is a named column of the row, such
// as a document field or the result of an earlier APPLY.
func (x *expressionParser) parseProperty() expression {
	name := x.parseName()
	i := x.property(name)
	return func(e *execution) value {
		if e.row.values[i].kind == absent {
			e.Failf("Could not find the value for a parameter name, consider using EXISTS if applicable for %s", name)
		}
		return e.row.values[i]
	}
}

func (x *expressionParser) parseName() string {
	rest := strings.TrimLeftFunc(x.rest, func(c rune) bool {
		return unicode.IsLetter(c) || unicode.IsDigit(c) || strings.ContainsRune("_.$", c)
	})
	name := x.rest[:len(x.rest)-len(rest)]
	x.rest = rest
	if name == "" {
		x.syntaxError()
	}
	return name
}

// parseString parses a string literal whose opening quote has already been consumed. A backslash
// escapes punctuation and spaces, and is taken literally before any other character.
func (x *expressionParser) parseString(quote byte) expression {
	var s []byte
	for i := 0; i < len(x.rest); i++ {
		if x.rest[i] == quote {
			x.rest = x.rest[i+1:]
			return constant(textOf(string(s)))
		}
		hasBackslash := x.rest[i] == '\\' && i+1 < len(x.rest)
		if hasBackslash && strings.IndexByte(escapable, x.rest[i+1]) >= 0 {
			i++
		}
		s = append(s, x.rest[i])
	}
	x.syntaxError()
	return nil
}

const escapable = " !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"

// parseCall parses the argument list of the named function. It also handles the keyword null, which
// looks like a function name but has no arguments.
func (x *expressionParser) parseCall(name string) expression {
	if name == "null" {
		return constant(value{kind: null})
	}
	x.expect("(")
	// The argument of exists() must not be evaluated, because evaluating an absent property is an
	// error.
	if name == "exists" {
		x.expect("@")
		i := x.property(x.parseName())
		x.expect(")")
		return func(e *execution) value { return truthOf(!e.row.values[i].isEmpty()) }
	}
	var args []expression
	for x.Err == nil && !x.take(")") {
		if args != nil {
			x.expect(",")
		}
		args = append(args, x.parseNested(0))
	}
	f, exists := functions[name]
	switch {
	case name == "matched_terms":
		x.Fail(schema.Unsupported(name))
	case !exists:
		x.Failf("Unknown function name '%.100s'", name)
	case len(args) < f.minArgs || len(args) > f.maxArgs:
		x.Failf("wrong number of arguments for the function '%s'", name)
	case name == "case":
		return conditional(args[0], args[1], args[2])
	}
	return functionCall(f, args)
}
