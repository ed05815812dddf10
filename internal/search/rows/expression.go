package rows

import (
	"cmp"
	"math"
	"strings"
)

// expression computes a value for the current row. It reports an error with e.Failf.
type expression func(e *execution) value

func constant(v value) expression { return func(*execution) value { return v } }

// conditional evaluates only the branch that it returns.
func conditional(condition, ifTrue, ifFalse expression) expression {
	return func(e *execution) value {
		if condition(e).isTrue() {
			return ifTrue(e)
		}
		return ifFalse(e)
	}
}

// application calls a function, after charging the memory and the work that it may need.
func application(f function, args []expression) expression {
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

// operation applies a binary operator.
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
	// The result if the left side is less, equal and greater. "!=" is the same as "<>".
	var truth [3]bool
	for _, symbol := range strings.ReplaceAll(operator, "!=", "<>") {
		truth[strings.IndexRune("<=>", symbol)] = true
	}
	return func(e *execution) value { return truthOf(truth[1+e.compare(operator, left(e), right(e))]) }
}

// compare returns -1, 0 or 1. Next to a number, a text that spells a number counts as that number.
// Any other text is unequal to it, but neither less nor greater.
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

// number returns a value as a number, and fails if it is not one.
func (e *execution) number(v value) float64 {
	n, ok := v.asNumber()
	if e.Work(len(v.text)/bytesPerWork) && !ok {
		e.Failf("Invalid numeric value %.100q", v)
	}
	return n
}
