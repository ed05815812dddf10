package rows

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/index"
)

// These tests run search commands on a simulated cluster (see helpers_test.go), in which each node
// is an index over some of the documents. newCluster takes the number of nodes and the FT.CREATE
// arguments, and c.add takes a key followed by field names and values. c.do runs a command on every
// node and returns the merged reply as text, or the error message.
//
// The cluster also counts the documents that the last command loaded (c.loads) and the memory that
// it used (c.charged). Setting c.maxBytes or c.maxWork makes a command fail once it exceeds that
// budget.

// fruit returns a cluster with five documents. The last document is missing most fields.
func fruit(t testing.TB, nodes int) *cluster {
	c := newCluster(t, nodes, "SCHEMA name TEXT colour TAG SORTABLE price NUMERIC")
	c.add("a", "name", "apple", "colour", "Red", "price", "1.50", "uses", "pie,juice")
	c.add("b", "name", "banana", "colour", "yellow", "price", "1", "uses", "bread")
	c.add("c", "name", "cherry", "colour", "red", "price", "4", "uses", "pie")
	c.add("d", "name", "date", "colour", "brown", "price", "4", "uses", "bread,juice")
	c.add("e", "name", "elderberry")
	return c
}

// examples lists commands for the fruit cluster, without the "FT." prefix and the index name. Each
// expected reply is in RESP2 form: the total number of results, followed by the rows. For example,
// "[5 b a c d e]" is five matches and their keys. The number after SORTBY, GROUPBY, LOAD or a
// reducer in AGGREGATE counts the arguments that follow.
//
// Documents c and d have the same price, so they are ordered by key, in reverse under DESC.
// Document e has no price and comes last in both directions.
var examples = []struct{ command, want string }{
	{"SEARCH * NOCONTENT SORTBY price", "[5 b a c d e]"},
	{"SEARCH * NOCONTENT SORTBY price DESC", "[5 d c a b e]"},
	{"SEARCH * NOCONTENT SORTBY colour LIMIT 1 2 WITHSORTKEYS", "[5 a $red c $red]"},
	{"SEARCH * LIMIT 0 0", "[5]"},
	{"SEARCH * LIMIT 9 9", "[5]"},
	{"SEARCH apple SORTBY price", "[1 a [price 1.50 name apple colour Red uses pie,juice]]"},
	{"SEARCH apple RETURN 5 price colour AS c nothing", "[1 a [price 1.5 c Red]]"},
	{"SEARCH * NOCONTENT SORTBY price LIMIT 0 1 SCORER TFIDF", "[5 b]"},
	{"AGGREGATE * LOAD 1 @__key LIMIT 1 2", "[5 [__key b] [__key c]]"},
	{"AGGREGATE * SORTBY 4 @price DESC @name ASC MAX 1", "[5 [price 4 name cherry]]"},
	// A LIMIT after a SORTBY overrides its MAX.
	{"AGGREGATE * SORTBY 1 @price MAX 1 LIMIT 1 2", "[5 [price 1.5] [price 4]]"},
	{"AGGREGATE * SORTBY 1 @price FILTER exists(@price)&&@price>1 LIMIT 0 1", "[3 [price 1.5]]"},
	// As in Redis, a LIMIT before a SORTBY is applied after the sort. MAX then replaces its count.
	{"AGGREGATE * LIMIT 1 2 SORTBY 2 @price DESC", "[5 [price 4] [price 1.5]]"},
	{"AGGREGATE * LIMIT 2 3 SORTBY 2 @price DESC MAX 1", "[5 [price 1.5]]"},
	{"AGGREGATE * LIMIT 0 1 APPLY 7 AS x SORTBY 2 @price DESC", "[5 [x 7 price 4]]"},
	// A second LIMIT on the same rows replaces the first.
	{"AGGREGATE * LIMIT 0 1 SORTBY 1 @price LIMIT 1 2", "[5 [price 1.5] [price 4]]"},
	// This LIMIT belongs to the first SORTBY, so the second sorts only two rows.
	{"AGGREGATE * SORTBY 1 @price LIMIT 0 2 SORTBY 2 @price DESC", "[2 [price 1.5] [price 1]]"},
	{"AGGREGATE * LIMIT 0 2 GROUPBY 1 @colour LIMIT 0 1 SORTBY 2 @colour DESC", "[2 [colour yellow]]"},
	{"TAGVALS colour", "[brown red yellow]"},
	{"AGGREGATE apple LOAD * APPLY @price+1 AS price", "[1 [price 2.5 name apple colour Red uses pie,juice]]"},
	{
		"AGGREGATE * GROUPBY 1 @colour REDUCE AVG 1 @price AS p SORTBY 1 @colour",
		"[4 [colour brown p 4] [colour red p 2.75] [colour yellow p 1] [colour nil p nan]]",
	},
	{
		"AGGREGATE @price:[0,9] LOAD 1 uses APPLY split(@uses) AS use GROUPBY 1 @use " +
			"REDUCE TOLIST 1 @name AS l SORTBY 1 @use",
		"[3 [use bread l [banana date]] [use juice l [apple date]] [use pie l [apple cherry]]]",
	},
	{
		"AGGREGATE * GROUPBY 0 REDUCE COUNT 0 REDUCE MIN 1 @price AS a REDUCE MAX 1 @price AS b " +
			"REDUCE QUANTILE 2 @price 0.5 AS c REDUCE COUNT_DISTINCT 1 @price AS d REDUCE STDDEV 1 @price AS e " +
			"REDUCE FIRST_VALUE 4 @name BY @price DESC AS f",
		"[1 [__generated_aliascount 5 a 1 b 4 c 1.5 d 3 e 1.60078105936 f cherry]]",
	},
	{"AGGREGATE * SORTBY 1 @price GROUPBY 0 REDUCE FIRST_VALUE 1 @name AS f", "[1 [f banana]]"},
}

func TestRequest_ReturnsExpectedRows(t *testing.T) {
	for _, c := range []*cluster{fruit(t, 1), fruit(t, 3)} {
		for _, example := range examples {
			if got := c.do(t, example.command); got != example.want {
				t.Errorf("%s on %d nodes = %s, want %s", example.command, len(c.nodes), got, example.want)
			}
		}
	}
}

func TestRequest_RejectsInvalidAndUnsupportedOptions(t *testing.T) {
	c := fruit(t, 1)
	for command, want := range map[string]string{
		"SEARCH * HIGHLIGHT":                            "HIGHLIGHT is not supported by VegaDB",
		"SEARCH * SLOP 1":                               "SLOP is not supported by VegaDB",
		"SEARCH * SCORER TFIDF":                         "SCORER TFIDF is not supported by VegaDB",
		"SEARCH * SCORER TFIDF SORTBY price WITHSCORES": "SCORER TFIDF is not supported by VegaDB",
		"AGGREGATE * SCORER TFIDF ADDSCORES":            "SCORER TFIDF is not supported by VegaDB",
		"AGGREGATE * NOCONTENT":                         "Unknown argument `NOCONTENT`",
		"SEARCH * LIMIT 0":                              "missing argument for LIMIT",
		"SEARCH * PARAMS 1 a":                           "PARAMS must be given once, with pairs",
		"SEARCH * SORTBY uses":                          "Property `uses` not loaded nor in schema",
		// Document e has no price.
		"AGGREGATE * APPLY @price*2 AS d":                    "Could not find the value",
		"AGGREGATE * GROUPBY 1 @colour FILTER @price>1":      "Property `price` not loaded",
		"AGGREGATE * GROUPBY 0 REDUCE SUM 2 @price @price":   "Bad arguments for SUM",
		"AGGREGATE * GROUPBY 0 REDUCE QUANTILE 2 @price 1.5": "Bad arguments for QUANTILE",
		"AGGREGATE *" + strings.Repeat(" APPLY 1", 5000):     "at most 4096",
	} {
		if got := c.do(t, command); !strings.HasPrefix(got, "ERR ") || !strings.Contains(got, want) {
			t.Errorf("%.80s = %s, want an error containing %q", command, got, want)
		}
	}
}

// vectorOf encodes (x, y) as a FLOAT32 vector.
func vectorOf(x, y int) string {
	blob := binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(x)))
	return string(binary.LittleEndian.AppendUint32(blob, math.Float32bits(float32(y))))
}

// randomCluster returns a cluster of pseudo-random documents with many ties and missing fields. The
// documents are the same regardless of the number of nodes.
func randomCluster(t testing.TB, nodes, documents int) *cluster {
	c := newCluster(t, nodes, "SCHEMA t TEXT g TAG SORTABLE h TAG n NUMERIC "+
		"v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
	random := rand.New(rand.NewPCG(1, 2))
	word := func() string { return fmt.Sprint("w", random.IntN(8)) }
	for _, i := range random.Perm(documents) {
		var fields []string
		for _, field := range [][]string{
			{"t", word() + strings.Repeat(" "+word(), random.IntN(4))},
			{"g", word()},
			{"h", word() + "," + word()},
			{"n", fmt.Sprint(random.IntN(documents / 5))},
			{"v", vectorOf(random.IntN(9), random.IntN(9))},
		} {
			if random.IntN(10) > 0 {
				fields = append(fields, field...)
			}
		}
		c.add(fmt.Sprint("key", i), fields...)
	}
	return c
}

// This test runs every combination of query and pipeline on clusters of 1, 2 and 7 nodes, and
// checks that the reply does not depend on how the documents are distributed.
func TestReply_IsTheSameForSeveralIndexesAsForOne(t *testing.T) {
	queries := []string{
		"*", "w1|w2", "@g:{w3}", "@n:[5,30]", "nothing", "'*=>[KNN 25 @v $q AS d]'", "'(w1)=>[KNN 3 @v $q]'",
		"'@v:[VECTOR_RANGE 9 $q]=>{$YIELD_DISTANCE_AS: d}'",
	}
	pipelines := []string{
		"SEARCH %s", "SEARCH %s WITHSCORES LIMIT 7 9", "SEARCH %s LIMIT 0 0",
		"SEARCH %s SORTBY n", "SEARCH %s SORTBY n DESC LIMIT 3 5 WITHSORTKEYS", "SEARCH %s SORTBY n LIMIT 270 20",
		"SEARCH %s SORTBY g DESC RETURN 2 h n WITHSCORES", "SEARCH %s SORTBY h NOCONTENT LIMIT 0 1000",
		"AGGREGATE %s LOAD *", "AGGREGATE %s LOAD 1 __key LIMIT 4 6", "AGGREGATE %s LIMIT 0 0",
		"AGGREGATE %s ADDSCORES SORTBY 4 @g ASC @__score DESC MAX 30 APPLY @__score*2 AS s",
		"AGGREGATE %s LOAD 1 __key FILTER exists(@n)&&@n%%2==0 SORTBY 2 @n DESC LIMIT 2 4",
		"AGGREGATE %s LIMIT 0 50 GROUPBY 1 @g REDUCE COUNT 0",
		"AGGREGATE %s GROUPBY 1 @g REDUCE COUNT 0 REDUCE SUM 1 @n REDUCE AVG 1 @n REDUCE MIN 1 @n REDUCE MAX 1 @n " +
			"REDUCE STDDEV 1 @n REDUCE QUANTILE 2 @n 0.3 REDUCE COUNT_DISTINCT 1 @h REDUCE TOLIST 1 @n " +
			"REDUCE RANDOM_SAMPLE 2 @t 3 REDUCE FIRST_VALUE 1 @t REDUCE FIRST_VALUE 4 @__key BY @n DESC",
		"AGGREGATE %s FILTER exists(@h) APPLY split(@h) AS tag GROUPBY 2 @tag @g REDUCE COUNT 0 AS c " +
			"REDUCE FIRST_VALUE 1 @tag GROUPBY 1 @c REDUCE COUNT 0 AS groups SORTBY 2 @groups DESC",
	}
	one := randomCluster(t, 1, 300)
	for _, several := range []*cluster{randomCluster(t, 2, 300), randomCluster(t, 7, 300)} {
		for _, q := range queries {
			for _, pipeline := range pipelines {
				command := fmt.Sprintf(pipeline, q) + " DIALECT 2 PARAMS 2 q " + resp.Quote([]byte(vectorOf(4, 3)))
				got, want := several.do(t, command), one.do(t, command)
				if got != want || want[0] != '[' {
					t.Errorf("%s: replies differ or are errors\non %d nodes: %.600q\non one node: %.600q",
						command, len(several.nodes), got, want)
				}
			}
		}
	}
}

func TestRun_FindsTheSamePagesAsAFullSort(t *testing.T) {
	c := randomCluster(t, 1, 300)
	for _, order := range []string{"", "SORTBY n", "SORTBY n DESC", "SORTBY g", "SORTBY h DESC"} {
		keys := func(offset, limit int) string {
			reply := c.do(t, fmt.Sprintf("SEARCH * NOCONTENT %s LIMIT %d %d", order, offset, limit))
			return strings.TrimSuffix(strings.TrimPrefix(reply, "[300"), "]")
		}
		var pages string
		for offset := 0; offset < 300; offset += 7 {
			pages += keys(offset, 7)
		}
		if all := keys(0, 1000); pages != all {
			t.Errorf("with %q, the concatenated pages are%s\nwant%s", order, pages, all)
		}
	}
}

// Each command maps to the number of documents that it should load. Values that the index stores,
// such as those of the NUMERIC field n, must not cause a load.
func TestRun_LoadsOnlyTheRowsInTheReply(t *testing.T) {
	c := randomCluster(t, 1, 3000)
	for command, loads := range map[string]int{
		"SEARCH *":                                  10,
		"SEARCH * SORTBY n DESC":                    10,
		"SEARCH * SORTBY n RETURN 1 n":              0,
		"SEARCH @n:[1,1] NOCONTENT LIMIT 0 1000000": 0,
		"AGGREGATE * LOAD * LIMIT 0 3":              3,
		"AGGREGATE * GROUPBY 0 REDUCE AVG 1 @n":     0,
	} {
		reply := c.do(t, command)
		if reply[0] != '[' || c.loads != loads || c.charged > 32<<10 {
			t.Errorf("%s read %d documents and charged %d bytes, want %d and at most 32 KiB. Reply: %.50q",
				command, c.loads, c.charged, loads, reply)
		}
	}
}

func TestRequest_EnforcesMemoryAndWorkLimits(t *testing.T) {
	c := randomCluster(t, 2, 3000)
	c.add("large", "t", "large", "other", strings.Repeat("x", 200<<10))
	// Each command needs more than 100 KiB, for one large value, for many rows or groups, or for a
	// string that doubles 60 times.
	c.maxBytes = 100 << 10
	for _, command := range []string{
		"SEARCH large",
		"SEARCH large RETURN 1 other",
		"SEARCH * NOCONTENT LIMIT 0 3000",
		"AGGREGATE * GROUPBY 1 @__key",
		"AGGREGATE * GROUPBY 0 REDUCE TOLIST 1 @__key",
		`AGGREGATE large APPLY '"x"' AS a` + strings.Repeat(` APPLY 'format("%s%s",@a,@a)' AS a`, 60),
	} {
		if got := c.do(t, command); got != errMemory.Error() {
			t.Errorf("%.80s = %.50q, want the memory limit error", command, got)
		}
	}

	// Grouping by the same four-element list 30 times visits 4^30 combinations, which the work
	// limit must stop.
	c.maxBytes = 0
	c.maxWork = 10_000
	command := `AGGREGATE large APPLY 'split("a,a,a,a")' AS l GROUPBY 30` + strings.Repeat(" @l", 30)
	if got := c.do(t, command); got != errWork.Error() {
		t.Errorf("expanding a row into 4^30 groups returned %.50q, want the work limit error", got)
	}
}

func TestRun_FailsIfADocumentCannotBeRead(t *testing.T) {
	c := fruit(t, 1)
	delete(c.documents, "b")
	if got := c.do(t, "SEARCH *"); !strings.Contains(got, `"b" cannot be read`) {
		t.Errorf("SEARCH with an unreadable document = %s, want an error instead of a partial reply", got)
	}
}

func TestWriteInfo_KeepsTheOrderThatClientsReadByPosition(t *testing.T) {
	want := strings.Fields(`index_name index_options index_definition attributes num_docs max_doc_id num_terms
		num_records inverted_sz_mb vector_index_sz_mb total_inverted_index_blocks offset_vectors_sz_mb
		doc_table_size_mb sortable_values_size_mb key_table_size_mb tag_overhead_sz_mb text_overhead_sz_mb
		total_index_memory_sz_mb geoshapes_sz_mb records_per_doc_avg bytes_per_record_avg offsets_per_term_avg
		offset_bits_per_record_avg hash_indexing_failures total_indexing_time indexing percent_indexed`)
	w := &resp.Writer{Proto: 2}
	WriteInfo(w, "fruit", fruit(t, 1).schema, index.Summary{Documents: 5}, 0.25)
	info, err := resp.ParseValue(w.Buf)
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range want {
		if got := string(info.Elements[2*i].Bulk); got != name {
			t.Errorf("FT.INFO field %d is %s, want %s", i, got, name)
		}
	}
	if got, want := describeValue(info), "indexing 1 percent_indexed 0.25"; !strings.Contains(got, want) {
		t.Errorf("FT.INFO = %s, want it to contain %q", got, want)
	}
}

func TestTimeout_ReadsOnlyTheOption(t *testing.T) {
	for line, want := range map[string]time.Duration{
		"*": 0,
		// The word "timeout" is not the option when it is a parameter name or the query text.
		"* PARAMS 2 timeout 5": 0,
		"timeout timeout 5":    5 * time.Millisecond,
		"* TIMEOUT 0":          unlimited * time.Millisecond,
	} {
		if got := Timeout(Search, strings.Fields(line)); got != want {
			t.Errorf("Timeout(%q) = %v, want %v", line, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, example := range examples {
		f.Add(example.command)
	}
	c := fruit(f, 2)
	c.maxBytes = 1 << 20
	c.maxWork = 100_000
	f.Fuzz(func(t *testing.T, line string) {
		args, ok := resp.SplitWords([]byte(line))
		for proto := 2; ok && len(args) > 0 && proto <= 3; proto++ {
			if w := (&resp.Writer{Proto: proto}); c.execute(w, args) == nil {
				describe(t, w.Buf)
			}
		}
	})
}

func FuzzDecodeResult(f *testing.F) {
	c := fruit(f, 1)
	var requests []*Request
	for i, example := range examples {
		args := splitArgs(f, example.command)
		r, err := Parse(commands[string(args[0])], resp.Words(args[1:]), c.schema)
		if err != nil {
			f.Fatal(err)
		}
		result, err := r.Run(c.nodes[0], c.scope())
		if err != nil {
			f.Fatal(err)
		}
		requests = append(requests, r)
		f.Add(uint(i), result.Append(nil))
	}
	f.Fuzz(func(t *testing.T, i uint, message []byte) {
		r := requests[i%uint(len(requests))]
		w := &resp.Writer{Proto: 2}
		scope := c.scope()
		result := r.DecodeResult(message, scope)
		if scope.Err == nil && r.Reply(w, []*Result{result}, scope, 0) == nil {
			describe(t, w.Buf)
		}
	})
}

func BenchmarkRequest(b *testing.B) {
	c := randomCluster(b, 1, 60_000)
	for _, command := range []string{
		"SEARCH @n:[7,7]",
		"SEARCH w1",
		"SEARCH @g:{w1} SORTBY n",
		"SEARCH * SORTBY n DESC",
		"AGGREGATE * GROUPBY 1 @g REDUCE COUNT 0 REDUCE AVG 1 @n",
	} {
		b.Run(command, func(b *testing.B) {
			b.ReportAllocs()
			args := splitArgs(b, command)
			w := &resp.Writer{Proto: 2}
			for b.Loop() {
				w.Buf = w.Buf[:0]
				if err := c.execute(w, args); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// Each n maps to the expected documents and their scores. For n = 2, three documents are kept,
// because documents 1 and 6 tie for second place.
func TestBestScored_KeepsTheHighestScoresAndTheirTies(t *testing.T) {
	for n, want := range map[int]string{1: "[4] [9]", 2: "[1 4 6] [5 9 5]", 4: "[1 3 4 6] [5 3 9 5]"} {
		docs, scores := bestScored([]uint32{0, 1, 2, 3, 4, 5, 6}, []float64{1, 5, 0, 3, 9, 2, 5}, n)
		if got := fmt.Sprint(docs, scores); got != want {
			t.Errorf("bestScored(n=%d) = %s, want %s", n, got, want)
		}
	}
}
