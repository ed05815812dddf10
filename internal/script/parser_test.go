package script

import (
	"strings"
	"testing"
)

// A stored library may contain any of these forms, so the parser must keep accepting them.
func TestParser_AcceptsRareForms(t *testing.T) {
	for _, source := range []string{
		";; local a = 3 ;; return a;",
		"return #{1,,2;;3,}",
		"local n = 0 local function f() n = 3 end; (f()) return n",
		"return math.abs\n(3)",
		"return 1and 0x3or 4",
		`return #"\256\q\1234" - 1`,
		"return #[==[\r\n]]\r\n]==] --[[ a\n]] --[ b",
		"return #'a\\\r\nb'",
		"return 2^-1*6 + -2^2 + 2^2^0 + 2",
		"return " + strings.Repeat("(", 100_000) + "1" + strings.Repeat(")", 99_999) + " + 2)",
		"return " + strings.Repeat("-(", maxSyntaxDepth-2) + "3" + strings.Repeat(")", maxSyntaxDepth-2),
		strings.Repeat("if nil then else ", 20_000) + "return 3 " + strings.Repeat("end ", 20_000),
	} {
		if got := evaluate(New(Options{}), source); got != ":3\r\n" {
			t.Errorf("%.80q replied %.200q, want 3", source, got)
		}
	}
}
