package rows

import (
	"strings"
	"testing"
)

// These tests run FT.HYBRID on a simulated cluster, in which each node is an index over some of the
// documents. c.do runs a command, written without the "FT." prefix and the index name, and returns
// the merged reply as text with arrays in square brackets.
//
// randomCluster(t, nodes, documents) generates the same documents for any number of nodes. They
// have a TEXT field t and a TAG field g that hold the words w0 to w7, a NUMERIC field n, and a
// two-dimensional vector v. c.add takes a key followed by field names and values.

// origin defines the parameter $q as the FLOAT32 vector (0, 0).
const origin = ` PARAMS 2 q "\x00\x00\x00\x00\x00\x00\x00\x00"`

// FT.HYBRID combines the rankings of a text search and a vector search. The ranks must be computed
// over the whole cluster rather than per node, so the same documents must produce the same reply on
// five nodes as on one.
func TestHybrid_RanksAfterMergingTheNodes(t *testing.T) {
	one, five := randomCluster(t, 1, 300), randomCluster(t, 5, 300)
	for _, options := range []string{
		"", "COMBINE RRF", "KNN 4 K 30 EF_RUNTIME 10 FILTER @g:{w1} YIELD_SCORE_AS s LIMIT 3 40",
		"RANGE 4 RADIUS 9 EPSILON 0.01 COMBINE RRF 4 WINDOW 7 CONSTANT 1 LOAD *",
		"COMBINE LINEAR 6 ALPHA 0.3 BETA 0.7 YIELD_SCORE_AS s LOAD 2 @t @__key FILTER @s>0.2",
		"GROUPBY 1 @g REDUCE MAX 1 @__score AS best SORTBY 2 @best DESC",
	} {
		line := "HYBRID SEARCH '(~@t:(w1 | w2) AND @n:[0 50])' SCORER BM25STD VSIM @v $q " + options + origin
		if got, want := five.do(t, line), one.do(t, line); got != want || !strings.Contains(got, " results [[") {
			t.Errorf("%s = %s on five nodes and %s on one node, want the same non-empty rows", line, got, want)
		}
	}
}

// The text query "red" matches only document a. The query vector is (1, 0), so the vector search
// ranks b first (similarity 1) and a second (0.5). With reciprocal rank fusion and CONSTANT 0, a
// therefore scores 1/1 + 1/2, and b scores 1/1. Each case maps the arguments after VSIM to a
// substring of the expected reply or error.
func TestHybrid_HonorsOrRejectsEachOption(t *testing.T) {
	c := newCluster(t, 2, "SCHEMA t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE")
	c.add("a", "t", "red", "v", vectorOf(0, 1))
	c.add("b", "t", "blue", "v", vectorOf(2, 0))
	for options, want := range map[string]string{
		"@v $q YIELD_SCORE_AS s LOAD 1 @t":                "[[s 0.5 t red] [s 1 t blue]]",
		"@v $q YIELD_SCORE_AS s FILTER @s>0.5 LOAD 1 @s":  "[[s 1]]",
		"@v $q COMBINE RRF 4 CONSTANT 0 YIELD_SCORE_AS s": "[[__key a s 1.5] [__key b s 1]]",
		// The number after RRF or LOAD counts the arguments that follow. WINDOW 1 keeps only the
		// best row of each search, so both documents score 1/1.
		"@v $q COMBINE RRF 4 CONSTANT 0 WINDOW 1 LOAD 3 @__score AS s": "[[s 1] [s 1]]",
		"@v $q FILTER 3 red POLICY ADHOC LOAD 1 @t":                    "[[t red]]",
		// The total counts the rows before the LIMIT.
		"@v $q LOAD 1 @t LIMIT 0 1 APPLY 7 AS x": "total_results 2 results [[t red x 7]]",
		// The remaining cases must fail.
		"@t $q":                           "needs a VECTOR field",
		"@v $missing":                     "No such parameter",
		"@v short":                        "blob size",
		"@v $q RANGE 0":                   "needs a RADIUS",
		"@v $q KNN 1 K":                   "missing argument for K",
		"@v $q COMBINE RRF 2 ALPHA 1":     "Unknown argument `ALPHA`",
		"@v $q YIELD_SCORE_AS t":          "already exists",
		"@v $q FILTER '*=>[KNN 1 @v $q]'": "cannot use KNN",
		"@v $q WITHCURSOR":                "not supported",
	} {
		line := "HYBRID SEARCH red VSIM " + options + ` PARAMS 2 q "\x00\x00\x80\x3f\x00\x00\x00\x00"`
		if got := c.do(t, line); !strings.Contains(got, want) {
			t.Errorf("VSIM %s = %s, want %s", options, got, want)
		}
	}
}
