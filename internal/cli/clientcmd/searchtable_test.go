//go:build integration || long

package clientcmd

import (
	"strings"
	"testing"
)

// This file tests how vega-client displays the replies of FT.SEARCH and FT.AGGREGATE.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. Its terminal field simulates a terminal that is 100 characters wide. run
// executes vega-client in process, and want checks its exit code, standard output and standard
// error. An expected text that starts with "~" matches any output that contains the rest of it.

// Search results are printed as a table on a terminal, with control characters escaped and long
// values truncated. In a pipe or with RESP2, the reply is printed as usual.
func TestSearch_PrintsATableOnATerminal(t *testing.T) {
	w := serve(t)
	for _, command := range []string{
		"ft.create pets prefix 1 pet: schema kind tag age numeric",
		"hset pet:1 kind cat age 3",
		"hset pet:2 kind dog age 5 id \x1b[2J",
		"hset pet:3 kind dog age 9 note " + strings.Repeat("x", 200),
	} {
		w.run(t, strings.Fields(command)...).want(t, exitOK, "~", "")
	}
	// Output is not a terminal yet, so the reply is printed raw: the number of matches, then the
	// key.
	w.run(t, "ft.search", "pets", "@kind:{cat}", "nocontent").want(t, exitOK, "1\npet:1\n", "")

	w.terminal = true
	w.flags = append(w.flags, "--no-color")
	// Each command maps to its output, preceded by a newline that keeps the tables aligned here and
	// is stripped by want[1:]. The first table has two "id" columns: the key, and pet:2's own field
	// named id. The -2 flag selects RESP2.
	for command, want := range map[string]string{
		"ft.search pets * sortby age limit 0 2 return 3 age kind id": `
  id     age  kind  id
  pet:1  3    cat
  pet:2  5    dog   "\x1b[2J"
(2 of 3 results)`,
		"ft.search pets @age:[9,9] return 1 note": `
  id     note
  pet:3  ` + strings.Repeat("x", 90) + `…
(1 result)`,
		"ft.aggregate pets * groupby 1 @kind reduce avg 1 @age as mean sortby 1 @kind": `
  kind  mean
  cat   3
  dog   7
(2 results)`,
		"ft.search pets @kind:{fish}":    "\n(0 results)",
		"-2 ft.search pets @kind:{fish}": "\n1) (integer) 0",
	} {
		w.run(t, strings.Fields(command)...).want(t, exitOK, want[1:]+"\n", "")
	}
}
