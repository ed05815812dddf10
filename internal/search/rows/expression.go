package rows

import (
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// Limits of an expression.
const (
	maxExpressionDepth = 128 // of brackets, calls and prefix operators
	maxExpressionBytes = 64 << 10
)

// expression computes a value for the current row. It reports an error with e.fail.
type expression func(e *execution) value

// operators lists the binary operators from the weakest to the strongest. "!" binds between "&&" and
// the comparisons, so "!@a < 1" is "!(@a < 1)". A sign binds strongest, so "-2^2" is 4.
var operators = [][]string{
	{"||"}, {"&&"}, {"==", "!=", "<=", ">=", "<", ">"}, {"+", "-"}, {"*", "/", "%"}, {"^"},
}

const comparisonLevel = 2

var arithmetic = map[string]func(a, b float64) float64{
	"+": func(a, b float64) float64 { return a + b },
	"-": func(a, b float64) float64 { return a - b },
	"*": func(a, b float64) float64 { return a * b },
	"/": func(a, b float64) float64 { return a / b },
	"%": math.Mod,
	"^": math.Pow,
}

// expressionParser compiles the text of an APPLY or FILTER by recursive descent.
type expressionParser struct {
	*parser
	source, rest string
	depth        int
}

func (p *parser) parseFormula(source string) formula {
	if len(source) > maxExpressionBytes {
		p.Failf("an expression can have at most %d bytes", maxExpressionBytes)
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

// take skips white space, and then the symbol if it comes next.
func (x *expressionParser) take(symbol string) (found bool) {
	x.rest, found = strings.CutPrefix(strings.TrimLeft(x.rest, " \t\r\n"), symbol)
	return found
}

func (x *expressionParser) expect(symbol string) {
	if !x.take(symbol) {
		x.syntaxError()
	}
}

// parseNested is parseLevel for the calls that can recur without end.
func (x *expressionParser) parseNested(level int) expression {
	if x.depth == maxExpressionDepth {
		x.Failf("an expression can be nested at most %d levels deep", maxExpressionDepth)
		return nil
	}
	x.depth++
	defer func() { x.depth-- }()
	return x.parseLevel(level)
}

// parseLevel reads an expression whose operators are at least as strong as operators[level].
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
		if operator := operators[level][i]; operator == "^" { // groups from the right
			left = operation(operator, left, x.parseNested(level))
		} else {
			left = operation(operator, left, x.parseLevel(level+1))
		}
	}
	return left
}

func (x *expressionParser) parseOperand() expression {
	switch {
	case x.take("("):
		defer x.expect(")")
		return x.parseNested(0)
	case x.take("!"):
		operand := x.parseNested(comparisonLevel)
		return func(e *execution) value { return truthOf(!operand(e).isTrue()) }
	case x.take("-"):
		return operation("-", constant(numberOf(0)), x.parseNested(len(operators)))
	case x.take("+"):
		return x.parseNested(len(operators))
	case x.take(`"`):
		return x.parseString('"')
	case x.take("'"):
		return x.parseString('\'')
	case x.take("@"):
		name := x.parseName()
		i := x.property(name)
		return func(e *execution) value {
			if e.row.values[i].kind == absent {
				e.fail("Could not find the value for a parameter name, consider using EXISTS if applicable for %s", name)
			}
			return e.row.values[i]
		}
	}
	if v, n := resp.ScanDouble(x.rest); n > 0 {
		x.rest = x.rest[n:]
		return constant(numberOf(v))
	}
	return x.parseCall(strings.ToLower(x.parseName()))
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

// parseString reads a string after its opening quote. A backslash escapes punctuation and spaces.
func (x *expressionParser) parseString(quote byte) expression {
	var s []byte
	for i := 0; i < len(x.rest); i++ {
		if x.rest[i] == quote {
			x.rest = x.rest[i+1:]
			return constant(textOf(string(s)))
		}
		if x.rest[i] == '\\' && i+1 < len(x.rest) && strings.IndexByte(escapable, x.rest[i+1]) >= 0 {
			i++
		}
		s = append(s, x.rest[i])
	}
	x.syntaxError()
	return nil
}

const escapable = " !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"

func (x *expressionParser) parseCall(name string) expression {
	if name == "null" {
		return constant(value{kind: null})
	}
	x.expect("(")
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
	if name == "case" && len(args) == 3 { // evaluates only the branch that it returns
		return func(e *execution) value {
			if args[0](e).isTrue() {
				return args[1](e)
			}
			return args[2](e)
		}
	}
	f, exists := functions[name]
	switch {
	case name == "matched_terms":
		x.Fail(schema.Unsupported(name))
	case !exists && name != "case":
		x.Failf("Unknown function name '%.100s'", name)
	case !exists || len(args) < f.least || len(args) > f.most:
		x.Failf("wrong number of arguments for the function '%s'", name)
	}
	return func(e *execution) value {
		values := make([]value, len(args))
		for i, arg := range args {
			values[i] = arg(e)
		}
		if size := sizeOf(values...); !e.hold(f.growth*size) || !e.work(size/bytesPerWork) {
			return value{}
		}
		return f.call(e, values)
	}
}

func constant(v value) expression { return func(*execution) value { return v } }

func operation(operator string, left, right expression) expression {
	if compute := arithmetic[operator]; compute != nil {
		return func(e *execution) value { return numberOf(compute(e.number(left(e)), e.number(right(e)))) }
	}
	switch operator {
	case "||":
		return func(e *execution) value { return truthOf(left(e).isTrue() || right(e).isTrue()) }
	case "&&":
		return func(e *execution) value { return truthOf(left(e).isTrue() && right(e).isTrue()) }
	}
	// The truth of the comparison if the left side is less, equal and greater.
	truth := [3]bool{
		operator[0] == '<' || operator == "!=",
		strings.HasSuffix(operator, "=") && operator != "!=",
		operator[0] == '>' || operator == "!=",
	}
	return func(e *execution) value {
		a := left(e)
		b := right(e)
		e.work(sizeOf(a, b) / bytesPerWork)
		if a.kind == number || b.kind == number { // a text that spells a number compares as that number
			x, isNumberA := a.asNumber()
			y, isNumberB := b.asNumber()
			if isNumberA && isNumberB {
				a = numberOf(x)
				b = numberOf(y)
			} else if truth[0] != truth[2] && !a.isEmpty() && !b.isEmpty() {
				e.fail("Error converting string to a number for '%s'", operator)
			}
		}
		return truthOf(truth[1+compareValues(a, b)])
	}
}

// number returns a value as a number, and fails if it is none.
func (e *execution) number(v value) float64 {
	n, ok := v.asNumber()
	if e.work(len(v.text)/bytesPerWork) && !ok {
		e.fail("Invalid numeric value %.100q", v)
	}
	return n
}
