//go:build integration || long || redis

package script

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// gen generates random Lua code. The code is always syntactically valid, but may fail at run time,
// in which case the tests compare the errors. All randomness comes from the property testing
// library rapid, which automatically shrinks a failing input.
type gen struct{ *rapid.T }

func (g gen) intn(n int) int { return rapid.IntRange(0, n-1).Draw(g.T, "n") }

func (g gen) pick(s ...string) string { return rapid.SampledFrom(s).Draw(g.T, "s") }

// statementsTemplate surrounds generated statements. Its four parameters are the two parts of a
// padding, the statements, and a last statement that may raise an error. The Lua function note
// appends a description of its arguments to log, which is the script's reply. Closures that are
// stored in the table "later" are called at the end, to check the variables that they captured.
const statementsTemplate = `local u, t, log, later = 'u', {x = 'x', 7, 8}, {}, {}
local function show(v)
	if type(v) ~= 'table' then return type(v) == 'function' and 'f' or tostring(v) end
	local r = tostring(rawget(v, 'x') and type(v.x))
	for _, i in ipairs({1, 2, 3, 49, 50, 51, 52, 53, 101}) do
		r = r .. ',' .. (type(v[i]) == 'table' and 't' or show(v[i]))
	end
	return r
end
local function note(...) log[#log + 1] = select('#', ...) .. show((...)) return ... end
local function none() end
local function three() return 1, false, 3 end
%s local function main(o, p, ...)
	%s local a, b, c = 1, false, 'c'
	%s
	local d, e, f, g, h = 11, 12, 13, 14, 15
	%s
	for _, fn in ipairs(later) do note(fn()) end
	note(a) note(b) note(c) note(o) note(p) note(u) note(t)
end
main(nil, 5, 'v', 'w')
return log`

// A padding is code without any effect that brings a function close to the compiler's thresholds.
type padding struct{ beforeFunction, inFunction string }

// padding returns code that occupies upvalues, constants and registers. It leaves enough of Lua's
// 60 upvalues and 200 local variables for the generated statements.
func (g gen) padding() padding {
	around := func(thresholds ...int) int {
		return rapid.SampledFrom(thresholds).Draw(g.T, "threshold") - g.intn(20)
	}
	upvalues := numbered(around(20, 50), "up#", ", ")
	return padding{
		beforeFunction: "local up0" + strings.TrimSuffix(", "+upvalues, ", "),
		inFunction: "none(" + upvalues + ") none({" + numbered(around(20, 256, 512), "#.5", ", ") + "}) " +
			numbered(around(20, 64, 128, 140), "local pad#", " "),
	}
}

// statements returns a function that builds a script with the given padding. The script
// concentrates on variables, closures and table constructors, where a compiler is most likely to
// make register allocation mistakes.
func (g gen) statements() func(padding) string {
	statements := g.repeated(1, 4, "\n", func() string { return g.block(2) })
	last := g.pick("", "", "", g.variable()+".x.y = 1", "d = e + "+g.variable(), g.variable()+"()",
		"d = #"+g.variable(), "d = 'x' .. "+g.variable(), "d, "+g.variable()+".x = 1, 2")
	return func(p padding) string {
		return fmt.Sprintf(statementsTemplate, p.beforeFunction, p.inFunction, statements, last)
	}
}

// paddingDependent matches the parts of an error that depend on the padding: the script's digest,
// and the name of a field, which Lua reports only if it is among the first 256 constants.
var paddingDependent = regexp.MustCompile(`script: [0-9a-f]{40}|(field|method) '[^']*'`)

func TestStatements_DoNotDependOnTheSizeOfTheirFunction(t *testing.T) {
	e := New(Options{})
	property.Check(t, func(t *rapid.T) {
		script := gen{t}.statements()
		padded := script(gen{t}.padding())
		want := paddingDependent.ReplaceAllString(evaluate(e, script(padding{})), "")
		got := paddingDependent.ReplaceAllString(evaluate(e, padded), "")
		if got != want || strings.Contains(got, "Error compiling") {
			t.Fatalf("the replies differ or are syntax errors for\n%s\npadded %q\nplain  %q", padded, got, want)
		}
	})
}

// repeated calls item between minItems and maxItems times and joins the results with separator.
func (g gen) repeated(minItems, maxItems int, separator string, item func() string) string {
	items := make([]string, minItems+g.intn(maxItems-minItems+1))
	for i := range items {
		items[i] = item()
	}
	return strings.Join(items, separator)
}

// variable returns the name of a local variable, parameter or upvalue of the template's main
// function.
func (g gen) variable() string { return g.pick("a", "b", "c", "o", "p", "u") }

func (g gen) values(minItems, maxItems, depth int) string {
	return g.repeated(minItems, maxItems, ", ", func() string { return g.term(depth) })
}

// term returns an expression of any type that never raises an error.
func (g gen) term(depth int) string {
	if depth == 0 {
		return g.pick(g.variable(), g.variable(), "nil", "true", "false", "2", "'s'", "t.x", "t.y", "t[1]",
			"none()", "three()", "(three())", "...", "(...)", "#log", "math.floor", "(t or math).floor")
	}
	inner := func() string { return g.term(g.intn(depth)) }
	switch g.intn(9) {
	case 0, 1:
		return "(" + inner() + g.pick(" and ", " or ") + inner() + ")"
	case 2:
		return inner() + g.pick(" and ", " or ") + inner() + g.pick(" and ", " or ") + inner()
	case 3:
		return g.pick("(not "+inner()+")", "("+inner()+g.pick(" == ", " ~= ")+inner()+")")
	case 4:
		return "note(" + g.values(0, 2, depth-1) + ")"
	case 5:
		return g.pick("show("+inner()+") .. show("+inner()+")", "#show("+inner()+") % 3", "-#show("+inner()+") + 1")
	case 6:
		fields := g.repeated(0, 3, ", ", func() string { return g.pick("", "", "x = ", "[101] = ") + inner() })
		// Sometimes start with 49 or 50 elements. The compiler stores elements in blocks of 50.
		return "{" + strings.Repeat("0, ", []int{0, 0, 0, 49, 50}[g.intn(5)]) + fields + "}"
	}
	return inner()
}

// block returns an assignment, a declaration or a call, or a control structure that is nested at
// most depth levels deep.
func (g gen) block(depth int) string {
	target := func() string { return g.pick(g.variable(), g.variable(), "t.x", "t.y", "t[show(a)]", "t[1]") }
	if depth == 0 || g.intn(2) == 0 {
		v := g.variable()
		return g.pick(
			target()+" = "+g.term(3),
			g.repeated(1, 3, ", ", target)+" = "+g.values(1, 4, 1),
			"local "+g.repeated(1, 3, ", ", g.variable)+" = "+g.values(1, 4, 2),
			"local "+v+" = function() return type("+v+") end note("+v+"())",
			"later[#later + 1] = function() local old = "+v+" "+v+" = show(old) return old end",
			"note("+g.values(0, 3, 2)+")",
		) + ";"
	}
	body := g.repeated(1, 3, " ", func() string { return g.block(depth - 1) })
	maybeBreak := g.pick("", " if "+g.term(1)+" then "+g.block(0)+" "+g.block(0)+" break end",
		" do local b = 4 later[#later + 1] = function() return b end break end")
	return g.pick(
		"do "+body+" end",
		"if "+g.term(2)+" then "+body+" else "+g.block(0)+" end",
		"for a = 1, 2 do "+body+maybeBreak+" end",
		"for "+g.pick("b", "b, c", "a, b, c")+" in "+
			g.pick("ipairs({5, 6})", "next, {5, 6}", "next, note({5})", "next, {5, 6}, 1", "('ab'):gmatch('.')")+
			" do "+body+maybeBreak+" end",
		"do local n = 0 while n < 2 do n = n + 1 "+body+maybeBreak+" end end",
		"do local n = 0 repeat n = n + 1 local last = n > 1 "+body+maybeBreak+" until last end",
		"note(pcall(function(...) "+body+g.pick(" error('e', 0)", " return "+g.values(0, 2, 2))+" end, 3))",
		"note((function(c, a, ...) "+body+" return "+g.values(0, 2, 2)+" end)("+g.values(0, 3, 1)+"))",
		"note(coroutine.resume(coroutine.create(function(...) "+body+
			g.pick(" error('e', 0)", " coroutine.yield(a)", " return a")+" end), 3))",
	) + ";"
}
