package rows

import (
	"cmp"
	"math"
	"strings"
)

// An expression is the compiled form of an APPLY or FILTER expression in FT.AGGREGATE, such as
// "@price * 2". The parser compiles each operator and function call to a closure that calls the
// closures of its operands. The result is a value, which is a number, a string, a list, null or
// absent. Booleans are the numbers 1 and 0 (see truthOf).
//
// The execution e is the state of the running command. An expression computes its value for the
// current row, e.row, and reports errors through e.Failf. It also counts its cost toward the
// command's budgets, with e.Hold for bytes of memory and e.Work for CPU work. Both return false
// once the command has failed.
type expression func(e *execution) value

func constant(v value) expression { return func(*execution) value { return v } }

// conditional returns the expression for the built-in function case(condition, ifTrue, ifFalse).
// Only the selected branch is evaluated.
func conditional(condition, ifTrue, ifFalse expression) expression {
	return func(e *execution) value {
		if condition(e).isTrue() {
			return ifTrue(e)
		}
		return ifFalse(e)
	}
}

// functionCall returns an expression that evaluates args and passes them to f. Before the call, it
// charges the command for the memory and work that f may need.
func functionCall(f function, args []expression) expression {
	return func(e *execution) value {
		values := make([]value, len(args))
		for i, arg := range args {
			values[i] = arg(e)
		}
		if size := sizeOf(values...); !e.Hold(f.growth*size) || !e.Work(size/bytesPerWork) {
			return value{}
		}
		return f.call(e, values)
	}
}

var arithmetic = map[string]func(a, b float64) float64{
	"+": func(a, b float64) float64 { return a + b },
	"-": func(a, b float64) float64 { return a - b },
	"*": func(a, b float64) float64 { return a * b },
	"/": func(a, b float64) float64 { return a / b },
	"%": math.Mod,
	"^": math.Pow,
}

// binaryOp returns an expression that applies a binary operator to left and right.
func binaryOp(operator string, left, right expression) expression {
	if compute := arithmetic[operator]; compute != nil {
		return func(e *execution) value { return numberOf(compute(e.number(left(e)), e.number(right(e)))) }
	}
	switch operator {
	case "||":
		return func(e *execution) value { return truthOf(left(e).isTrue() || right(e).isTrue()) }
	case "&&":
		return func(e *execution) value { return truthOf(left(e).isTrue() && right(e).isTrue()) }
	}
	// The remaining operators are comparisons. truth holds the result for the cases in which the
	// left operand is less than, equal to and greater than the right one. Each character of the
	// operator enables one case, with "!=" treated as "<>". For example, "<=" yields {true, true,
	// false}.
	var truth [3]bool
	for _, symbol := range strings.ReplaceAll(operator, "!=", "<>") {
		truth[strings.IndexRune("<=>", symbol)] = true
	}
	return func(e *execution) value { return truthOf(truth[1+e.compare(operator, left(e), right(e))]) }
}

// compare compares the operands of a comparison operator and returns -1, 0 or 1. When a string is
// compared with a number, the string is converted to a number if possible. A non-numeric string is
// unequal to every number, and an attempt to order the two is an error.
func (e *execution) compare(operator string, a, b value) int {
	e.Work(sizeOf(a, b) / bytesPerWork)
	if a.kind != number && b.kind != number {
		return compareValues(a, b)
	}
	x, isNumberA := a.asNumber()
	y, isNumberB := b.asNumber()
	if isNumberA && isNumberB {
		return cmp.Compare(x, y)
	}
	needsOrder := operator != "==" && operator != "!="
	if needsOrder && !a.isEmpty() && !b.isEmpty() {
		e.Failf("Error converting string to a number for '%s'", operator)
	}
	return compareValues(a, b)
}

// number converts v to a number. If v is not numeric, the command fails.
func (e *execution) number(v value) float64 {
	n, ok := v.asNumber()
	if e.Work(len(v.text)/bytesPerWork) && !ok {
		e.Failf("Invalid numeric value %.100q", v)
	}
	return n
}
