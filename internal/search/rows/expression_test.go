package rows

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// These tests evaluate expressions by running FT.AGGREGATE on a simulated cluster. fruit(t, n)
// spreads five sample documents over n nodes, and execute runs a command on all of them and merges
// the results. describe formats the RESP reply as text with arrays in square brackets, such as "[1
// [result 5]]", and fails the test if the reply is malformed.

// expressions maps each APPLY expression to its expected value, or to a prefix of the expected
// error. The expressions are evaluated for a document whose name is "apple" and whose price is
// 1.50. Booleans are 1 and 0, and null is "nil".
var expressions = map[string]string{
	"1+2*3-4/2": "5",
	"10-2-3":    "5",
	"2*3%4":     "2",
	// "^" is right-associative, and unary minus binds more tightly than "^".
	"2^3^2":   "512",
	"-2^2":    "4",
	"-@price": "-1.5",
	"1/3":     "0.333333333333",
	"1/0":     "inf",
	"0/0":     "nan",
	// "!" binds less tightly than "+", but more tightly than "||".
	"!0 + 1":                      "0",
	"!1 || 1":                     "1",
	"1 || 0 && 0":                 "1",
	"1<=1 && 1>=1 && 1!=2 && 1<2": "1",
	"1<1 || 1>1 || 1!=1 || 1==2":  "0",
	// A string is converted when it is compared with a number, but two strings are compared as
	// text.
	`"10" > 9`:         "1",
	`"10" > "9"`:       "0",
	`@name == 1`:       "0",
	`@name == 'apple'`: "1",
	`"a\"b\d"`:         `a"b\d`,
	"NULL":             "nil",

	// The branch that is not selected would fail if it were evaluated.
	`case(@price > 1, "high", 1 + "x")`:        "high",
	`substr(@name, -4, -1)`:                    "ppl",
	`substr(@name, 1e300, 1e300)`:              "",
	`format("%s: %s%%", upper(@name), @price)`: "APPLE: 1.5%",
	`split("a, b,,c ")`:                        "[a b c]",
	`timefmt(month(1700000000))`:               "2023-11-01T00:00:00Z",
	`parsetime("1970-01-02", "%F")`:            "86400",
	`parsetime("yesterday", "%F")`:             "nil",
	`geodistance(2.35, 48.85, "-0.12, 51.5")`:  "343224.69",

	"":                "ERR Syntax error at offset 0",
	"1 +":             "ERR Syntax error at offset 3",
	"(1 2)":           "ERR Syntax error at offset 3 near '2)'",
	`"open`:           "ERR Syntax error at offset 1",
	"@name * 2":       "ERR Invalid numeric value",
	"@name < 2":       "ERR Error converting string",
	"@nothing":        "ERR Property `nothing` not loaded",
	"abs()":           "ERR wrong number of arguments",
	"case(1)":         "ERR wrong number of arguments",
	"nothing(1)":      "ERR Unknown function name",
	`format("%s")`:    "ERR Unknown format specifier",
	"matched_terms()": "ERR matched_terms is not supported",

	strings.Repeat("(", 1000):    "ERR an expression can be nested at most",
	strings.Repeat("!-", 1000):   "ERR an expression can be nested at most",
	strings.Repeat("2^", 1000):   "ERR an expression can be nested at most",
	strings.Repeat("abs(", 1000): "ERR an expression can be nested at most",
	// A long sum is not nested, so only the size limit applies to it.
	strings.Repeat("1+", 1000) + "1":   "1001",
	strings.Repeat("1+", 40_000) + "1": "ERR the expressions of a query can have at most",
}

// apply returns an FT.AGGREGATE command that evaluates source for the "apple" document and names
// the value "result".
func apply(source string) [][]byte {
	return resp.Args("AGGREGATE", "apple", "APPLY", source, "AS", "result")
}

func TestExpression_HasTheExpectedValueOrError(t *testing.T) {
	c := fruit(t, 1)
	for source, want := range expressions {
		w := &resp.Writer{Proto: 2}
		if err := c.execute(w, apply(source)); err != nil {
			if !strings.HasPrefix(want, "ERR") || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("APPLY %.50s failed with %v, want %s", source, err, want)
			}
		} else if got := describe(t, w.Buf); !strings.HasSuffix(got, "result "+want+"]]") {
			t.Errorf("APPLY %.50s returned %s, want the result %s", source, got, want)
		}
	}
}

func TestParse_LimitsAllExpressionsTogether(t *testing.T) {
	// Each expression is two thirds of the limit, so only the two together exceed it.
	long := strings.Repeat("1+", maxExpressionBytes/3) + "1"
	args := append(apply(long), resp.Args("FILTER", long)...)
	err := fruit(t, 1).execute(&resp.Writer{Proto: 2}, args)
	if err == nil || !strings.Contains(err.Error(), "bytes together") {
		t.Errorf("two expressions of %d bytes each: got error %v, want an error about their combined size",
			len(long), err)
	}
}

// FuzzExpression checks that any expression yields either an error or a well-formed reply. The
// limits on memory and work keep expensive inputs short.
func FuzzExpression(f *testing.F) {
	for source := range expressions {
		f.Add(source[:min(len(source), 300)])
	}
	c := fruit(f, 2)
	c.maxBytes = 1 << 20
	c.maxWork = 100_000
	f.Fuzz(func(t *testing.T, source string) {
		if w := (&resp.Writer{Proto: 2}); c.execute(w, apply(source)) == nil {
			describe(t, w.Buf)
		}
	})
}
