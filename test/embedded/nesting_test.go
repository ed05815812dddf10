//go:build integration || long

package embedded

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// A stack overflow ends a Go process, so no parser or evaluator may recurse as deeply as its input
// asks. The test lowers the process-wide stack limit, and therefore does not run in parallel.
func TestSourceText_CannotOverflowTheStack(t *testing.T) {
	defer debug.SetMaxStack(debug.SetMaxStack(64 << 20))
	address := vegadbtest.Start(t).Addr()
	c := resptest.Dial(t, address)
	c.Want("+OK", "FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC")
	c.Want(3, "HSET h t a g a n 1")
	c.Want("+OK", "JSON.SET j $", `{"a":[{"a":"x"}]}`)

	// In each text, the parts between a pair of semicolons are repeated.
	for command, texts := range map[string][]string{
		"EVAL _ 0":                  {"return ;(;1;);", "return ;{;1;};", "return ;1+;1", "return ;1 ..;1"},
		"FT.SEARCH i _ DIALECT 2":   {";(;a;);", ";-;a", ";~;a", ";@t:(;a;);", ";a|;a", ";a ;", "@g:{;a|;a}", "w';a*?;'"},
		"FT.AGGREGATE i * FILTER _": {";(;1;);", ";!;1", ";1+;1", ";1^;1", ";1&&;1", ";abs(;1;);"},
		"JSON.GET j _": {
			"$;.a;", "$;..a;", "$[;0,;0]", "$[?;(;@;);]", "$[?;!;@]", "$;[?@;;];", "$[?;@&&;@]", `$..[?@=~";(;a;);"]`,
		},
		"ACL SETUSER u _": {";(;+get;);", "~;*a;", "~;[;a;];", "+;get|;"},
	} {
		for _, text := range texts {
			for _, n := range []int{900, 30_000, 1_000_000} {
				parts := strings.Split(text, ";")
				for i := 1; i < len(parts); i += 2 {
					parts[i] = strings.Repeat(parts[i], n)
				}
				before, after, _ := strings.Cut(command, "_")
				args := append(append(strings.Fields(before), strings.Join(parts, "")), strings.Fields(after)...)
				// An error that quotes the text can be too long for the test's client, so do not reuse it.
				if reply := resptest.Dial(t, address).Do(args); strings.Contains(reply, "internal error") {
					t.Errorf("%s with %d repetitions in %s returned %.200q", command, n, text, reply)
				}
				c.Want("+PONG", "PING")
			}
		}
	}
}
