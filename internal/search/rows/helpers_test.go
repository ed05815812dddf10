package rows

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// hash is a test document, stored as alternating field names and values.
type hash [][]byte

func (h hash) Values(path string, visit func(index.Value)) {
	for i := 0; i < len(h); i += 2 {
		if string(h[i]) == path {
			visit(index.Value{Kind: index.String, Bytes: h[i+1]})
		}
	}
}

func (h hash) Fields(visit func(name, value []byte)) {
	for i := 0; i < len(h); i += 2 {
		visit(h[i], h[i+1])
	}
}

// cluster simulates several nodes as a set of indexes that share a schema. Its execute method plays
// the role of the server, by running a command on every index and merging the results. It also
// counts the documents loaded, the work done and the memory charged, and can limit the last two.
type cluster struct {
	schema    *schema.Schema
	nodes     []*index.Index
	documents map[string]hash

	loads, work, charged int // totals for the last command
	maxWork, maxBytes    int // zero means no limit
}

var (
	errWork   = resp.Err("too much work")
	errMemory = resp.Err("too much memory")
)

// splitArgs splits a command line into arguments, honoring quotes.
func splitArgs(t testing.TB, line string) [][]byte {
	t.Helper()
	args, ok := resp.SplitWords([]byte(line))
	if !ok {
		t.Fatalf("%s has unbalanced quotes", line)
	}
	return args
}

func newCluster(t testing.TB, nodes int, definition string) *cluster {
	t.Helper()
	s, err := schema.Parse(resp.Words(splitArgs(t, definition)))
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{schema: s, documents: map[string]hash{}}
	for range nodes {
		c.nodes = append(c.nodes, index.New(s))
	}
	return c
}

// add indexes a new document, choosing the nodes in round-robin order.
func (c *cluster) add(key string, fields ...string) {
	c.documents[key] = resp.Args(fields...)
	c.nodes[len(c.documents)%len(c.nodes)].Set(key, 0, c.documents[key], math.MaxInt64)
}

// scope returns a new scope for running one command.
func (c *cluster) scope() *index.Scope {
	scope := &index.Scope{Meter: index.Meter{Spend: c.spend, Charge: c.charge}}
	scope.Load = func(key string, use func(index.Document)) {
		c.loads++
		if d, found := c.documents[key]; found {
			use(d)
		} else {
			scope.Failf("%q cannot be read", key)
		}
	}
	return scope
}

func (c *cluster) spend(work int) error {
	c.work += work
	if c.maxWork > 0 && c.work > c.maxWork {
		return errWork
	}
	return nil
}

func (c *cluster) charge(bytes int) error {
	c.charged += bytes
	if c.maxBytes > 0 && c.charged > c.maxBytes {
		return errMemory
	}
	return nil
}

// commands maps names to commands. SEARCH is omitted because Search is the zero value.
var commands = map[string]Command{"AGGREGATE": Aggregate, "HYBRID": Hybrid, "TAGVALS": TagValues}

// execute runs a command on every node and writes the merged reply to w. args[0] is SEARCH or a key
// of the commands map. To exercise the wire format, the results from all nodes except the first are
// encoded and decoded.
func (c *cluster) execute(w *resp.Writer, args [][]byte) error {
	c.loads = 0
	c.work = 0
	c.charged = 0
	r, err := Parse(commands[string(args[0])], resp.Words(args[1:]), c.schema)
	if err != nil {
		return err
	}
	scope := c.scope()
	if r.NeedsStatistics() && len(c.nodes) > 1 {
		var sum index.Statistics
		for _, x := range c.nodes {
			encoded, err := x.Statistics(r.Query, scope)
			if err != nil {
				return err
			}
			sum.Merge(&varint.Reader{Unread: encoded})
		}
		scope.Statistics = &sum
	}
	var results []*Result
	for i, x := range c.nodes {
		result, err := r.Run(x, scope)
		if err == nil && i > 0 {
			message := result.Append(nil)
			result = r.DecodeResult(message, scope)
			err = scope.Err
			// The decoded result must not refer to the message.
			clear(message)
		}
		if err != nil {
			return err
		}
		results = append(results, result)
	}
	return r.Reply(w, results, scope, 0)
}

// do runs a command and returns its RESP2 reply as text, such as "[1 key [name value]]". If the
// command fails, do returns the error message.
func (c *cluster) do(t testing.TB, line string) string {
	t.Helper()
	w := &resp.Writer{Proto: 2}
	if err := c.execute(w, splitArgs(t, line)); err != nil {
		if len(w.Buf) > 0 {
			t.Errorf("%s failed with %v, but also wrote %q", line, err, w.Buf)
		}
		return err.Error()
	}
	return describe(t, w.Buf)
}

// describe formats a RESP reply as text, with arrays, maps and sets in square brackets. It fails
// the test unless reply contains exactly one value.
func describe(t testing.TB, reply []byte) string {
	t.Helper()
	reader := resp.NewReplyReader(bytes.NewReader(reply))
	v, err := reader.ReadValue()
	// Await succeeds only if more input follows the first value.
	if err != nil || reader.Await() == nil {
		t.Fatalf("%q is not exactly one reply: %v", reply, err)
	}
	return describeValue(v)
}

func describeValue(v resp.Value) string {
	switch {
	case v.Null:
		return "nil"
	case v.Kind == ':':
		return fmt.Sprint(v.N)
	// These are the RESP type bytes of an array, a map and a set.
	case v.Kind != '*' && v.Kind != '%' && v.Kind != '~':
		return string(v.Bulk)
	}
	var parts []string
	for _, element := range v.Elements {
		parts = append(parts, describeValue(element))
	}
	return "[" + strings.Join(parts, " ") + "]"
}
