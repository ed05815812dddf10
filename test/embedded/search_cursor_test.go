//go:build integration || long

package embedded

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests the cursors of FT.AGGREGATE, which return a result one page at a time. A cursor
// is stored on one node, but a client may read it through any node or router. A router is a proxy
// in front of the cluster.
//
// The tests use these helpers from other files, and run on a simulated clock:
//
//   - expectAll takes alternating commands and expected replies. A reply that starts with "~" only
//     has to be a substring of the actual one.
//   - withPool starts three nodes and two routers, and p.dialAll connects to each in that order.
//   - atNodeAndRouter runs a test twice, with addr as a standalone node and then as a router. Its
//     last argument is always the address of a node.
//   - logInAsApp connects as the user "app".

const (
	exportItems = "FT.AGGREGATE items * LOAD 1 @body SORTBY 1 @n MAX 100 WITHCURSOR COUNT 2"
	hybridItems = "FT.HYBRID items SEARCH @n:[7,7] VSIM @v $q KNN 2 K 2 LOAD 1 @body PARAMS 2 q A"
)

// createItems creates the index "items" with 20 documents. Document i has the number n = i, the
// body "b<i>", one of three tags, and a one-byte vector. exportItems returns it as the row
// "b<i>/<i>".
func createItems(c *resptest.Client) {
	expectAll(c, "FT.CREATE items PREFIX 1 item: SCHEMA n NUMERIC g TAG "+
		"v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2", "OK")
	for i := range 20 {
		expectAll(c, fmt.Sprintf("HSET item:%d n %[1]d body b%[1]d g g%d v %c", i, i%3, 'A'+i), "4")
	}
}

// rowsOf returns the rows of a RESP3 reply, each as a string of its values separated by slashes.
func rowsOf(reply resp.Value) (rows []string) {
	for _, row := range reply.Field("results").Elements {
		var values []string
		for pair := range slices.Chunk(row.Field("extra_attributes").Elements, 2) {
			values = append(values, string(pair[1].Bulk))
		}
		rows = append(rows, strings.Join(values, "/"))
	}
	return rows
}

// doParsed sends the commands as a pipeline and returns the parsed replies.
func doParsed(c *resptest.Client, lines ...string) (values []resp.Value) {
	c.T.Helper()
	var commands [][]string
	for _, line := range lines {
		commands = append(commands, strings.Fields(line))
	}
	for i, reply := range c.Pipeline(commands) {
		v, _ := resp.ParseValue([]byte(reply))
		if len(v.Elements) < 2 {
			c.T.Fatalf("%s = %q, want rows", lines[i], reply)
		}
		values = append(values, v)
	}
	return values
}

// readPage sends a command and returns the rows of the resulting page. next is the command that
// reads the next page, or "" if there is none.
func readPage(c *resptest.Client, line string) (rows []string, next string) {
	c.T.Helper()
	reply := doParsed(c, line)[0].Elements
	// The reply holds the page and then the cursor ID, which is 0 after the last page.
	if reply[1].N != 0 {
		next = fmt.Sprint("FT.CURSOR READ items ", reply[1].N)
	}
	return rowsOf(reply[0]), next
}

// expectPage checks the rows of a page, and returns the command that reads the next page.
func expectPage(c *resptest.Client, line string, want ...string) (next string) {
	c.T.Helper()
	got, next := readPage(c, line)
	if !slices.Equal(got, want) {
		c.T.Fatalf("%s = %q, want %q", line, got, want)
	}
	return next
}

func TestSearchCursor_ReturnsTheSameRowsAsOneReplyThroughAnyServer(t *testing.T) {
	withPool(t, func(p *pool) {
		all := p.dialAll()
		createItems(all[0])
		for i, query := range []string{
			"* LOAD *", "@g:{g1} ADDSCORES LOAD 2 @body @__key", "* LOAD 1 @body LIMIT 11 6 SORTBY 2 @n DESC",
			"* LOAD 1 @body APPLY upper(@body) AS u FILTER @n>2", "* GROUPBY 1 @n REDUCE COUNT 0 AS c",
			"* LOAD 1 @body SORTBY 1 @n MAX 99 FILTER @n>12 APPLY @n*2 AS d",
			"*=>[KNN,15,@v,$q] LOAD 1 @body SORTBY 2 @n DESC PARAMS 2 q A DIALECT 2",
		} {
			query = "FT.AGGREGATE items " + query
			// Take the reply without a cursor as the reference, and then read the same rows in
			// pages of three, each through a different server.
			want := rowsOf(doParsed(all[0], query)[0])
			for next := query + " WITHCURSOR COUNT 3"; next != "" || len(want) > 0; i++ {
				n := min(3, len(want))
				next = expectPage(all[i%len(all)], next, want[:n]...)
				want = want[n:]
			}
		}
		for _, c := range all {
			expectAll(c, "FT.TAGVALS items g", "g0 g1 g2", hybridItems, "~3 results body b0 body b7 body b1")
		}
	}, func(c *vegadb.Config) { c.Replicas = 1 })
}

// A cursor's keys and their order are fixed when it is created, but the values are read with each
// page. Deleted documents are skipped, and new ones do not appear.
func TestSearchCursor_KeepsItsKeysAndShowsCurrentValues(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, _ string) {
		c := dialRESP3(t, addr)
		createItems(c)
		next := expectPage(c, exportItems, "b0/0", "b1/1")
		expectAll(c, "DEL item:2 item:3 item:4", "3", "HSET item:5 n 99 body new", "0", "HSET item:x n 6", "1")
		// Items 2 to 4 are skipped. Item 5 keeps its position but shows its new values.
		expectPage(c, next, "new/99")
		// The cursor survives a schema change. COUNT 1 also sets the size of the later pages.
		expectAll(c, "FT.ALTER items SCHEMA ADD body TEXT", "OK")
		expectPage(c, next+" COUNT 1", "b6/6")
		for i, reply := range doParsed(c, slices.Repeat([]string{next}, 10)...) {
			if got, want := fmt.Sprint(rowsOf(reply.Elements[0])), fmt.Sprintf("[b%d/%[1]d]", 7+i); got != want {
				t.Errorf("read %d of a pipeline = %s, want %s", i, got, want)
			}
		}
		// The cursor does not carry over to a new index with the same name.
		expectAll(c, "FT.DROPINDEX items", "OK", "FT.CREATE items SCHEMA n NUMERIC", "OK", next, "Cursor not found")
	})
}

func TestSearchCursor_BelongsToItsUserAndExpires(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, node string) {
		admin := dialRESP3(t, node, "ACL SETUSER open on nopass ~* &* +@all", "ACL SETUSER app on >a %R~item:* +@read")
		createItems(admin)
		app := logInAsApp(t, addr)
		next := expectPage(app, exportItems+" MAXIDLE 60000", "b0/0", "b1/1")
		// Another user, even an administrator, can neither read nor delete the cursor.
		expectAll(admin, next, "Cursor not found", strings.Replace(next, "READ", "DEL", 1), "Cursor does not exist")
		// The owner can read only while it has permission to read the index's whole prefix.
		expectAll(admin, "ACL SETUSER app resetkeys %R~item:1*", "OK")
		expectAll(app, next, "~NOPERM", "FT.TAGVALS items g", "~NOPERM", hybridItems, "~NOPERM")
		expectAll(admin, "ACL SETUSER app %R~item:*", "OK")
		expectPage(logInAsApp(t, node), next, "b2/2", "b3/3")

		next = expectPage(admin, exportItems+" MAXIDLE 500", "b0/0", "b1/1")
		expectAll(dialRESP3(t, addr, "AUTH open any"), next, "Cursor not found")
		time.Sleep(600 * time.Millisecond) // simulated time
		expectAll(admin, next, "Cursor not found")
	})
}

func TestSearchCursor_IsLostWhenItsNodeStops(t *testing.T) {
	withPool(t, func(p *pool) {
		all := p.dialAll()
		createItems(all[0])
		// Create one cursor on node 0, which is then stopped, and one on node 1.
		lost := expectPage(all[0], exportItems, "b0/0", "b1/1")
		kept := expectPage(all[1], exportItems+longTimeoutArg, "b0/0", "b1/1")
		p.must(p.Stop(p.t.Context(), 0))
		expectAll(all[2], lost, "~Cursor not found")
		expectPage(all[2], kept, "b2/2", "b3/3")
		restarted, err := p.Restart(0)
		p.must(err)
		p.must(restarted.WaitReady(p.t.Context()))
		expectAll(all[2], lost, "~Cursor not found")
	})
}

func TestSearchCursor_ExportsMoreThanItsLimitsAndSkipsNoRows(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		node := vegadbtest.Start(t, func(c *vegadb.Config) {
			c.MaxValueBytes = 1 << 20
			c.OutputLimit = 4 << 20
			c.BufferLimit = 8 << 20
		})
		c := dialRESP3(t, node.Addr())
		createItems(c)
		for i := range 20 {
			c.Pipeline([][]string{{"HSET", fmt.Sprint("item:", i), "body", strings.Repeat("x", 500_000)}})
		}
		rows, next := readPage(c, exportItems)
		// Nine rows of 500 KB are too large for one reply. The failed read must not advance the
		// cursor.
		expectAll(c, next+" COUNT 9", "~-limit")
		// Discard this page, as if the reply had been lost on its way to a router. A retry with the
		// same read ID must return the page again.
		proxy := openProxyClient(t, []string{node.Addr()})
		var replies [2]wire.Response
		for i := range replies {
			call := newCall(forward.Single, 0, next)
			call.Key = forward.Key{}
			call.ReadID = 1
			call.Caller.User = auth.Everybody()
			var req wire.Request
			call.SetHeader(&req)
			req.Body = call.Encode()
			if err := proxy.Forward(t.Context(), 0, &req, &replies[i]); err != nil {
				t.Fatal(err)
			}
		}
		if !bytes.Equal(replies[0].Body, replies[1].Body) || len(replies[0].Body) < 1_000_000 {
			t.Fatalf("a read returned %.80q and its retry %.80q, want the same two rows", replies[0].Body, replies[1].Body)
		}
		for next != "" {
			var page []string
			page, next = readPage(c, next)
			rows = append(rows, page...)
		}
		if len(rows) != 18 {
			t.Errorf("the other pages have %d rows, want 18", len(rows))
		}
	})
}
