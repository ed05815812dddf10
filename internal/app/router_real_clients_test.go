//go:build integration || long

package app_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file holds subtests of TestRouter_ServesARealCluster that use the Go client, or many
// clients at a time. The argument r is a running router, a proxy that forwards requests to a real
// cluster. The cluster is emptied before each subtest. r.dial opens a raw Redis connection to the
// router, on which Next returns the next reply as text and Want(reply, command) checks a command's
// reply.

// testGoClient checks that the Go client gets the same results through the router as it does
// directly from a node.
func testGoClient(t *testing.T, r *testRouter) {
	node := vegadbtest.Start(t)
	outcomes := map[string][]string{}
	for name, address := range map[string]string{"direct": node.Addr(), "through": r.Addr()} {
		c, err := client.Open(t.Context(), client.Options{Addresses: []string{address}, Timeout: waitLimit})
		if err != nil {
			t.Fatal(err)
		}
		outcomes[name] = exerciseGoClient(t, c)
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
	if !reflect.DeepEqual(outcomes["direct"], outcomes["through"]) {
		for i := range outcomes["direct"] {
			if a, b := outcomes["direct"][i], outcomes["through"][i]; a != b {
				t.Errorf("results differ:\ndirect:         %s\nthrough router: %s", a, b)
			}
		}
	}
}

// exerciseGoClient makes one call of every kind and returns a description of each result.
func exerciseGoClient(t *testing.T, c *client.Client) (out []string) {
	ctx := t.Context()
	// record appends one line to out. Versions differ between the two servers, so callers record
	// only comparisons of them.
	record := func(what string, err error, values ...any) {
		line := what + ":"
		for _, v := range values {
			line += fmt.Sprintf(" %v", v)
		}
		var e *client.Error
		if errors.As(err, &e) {
			line += " " + e.Status.String()
		} else if err != nil {
			line += " " + err.Error()
		}
		out = append(out, line)
	}
	version, err := c.Put(ctx, "a", []byte("1"), client.WithTTL(time.Hour))
	record("put", err, version > 0)
	value, err := c.Get(ctx, "a")
	record("get", err, string(value))
	_, err = c.Get(ctx, "absent")
	record("get absent", err)
	_, err = c.Put(ctx, "a", []byte("2"), client.IfAbsent())
	record("put if absent", err)
	_, err = c.CompareAndPut(ctx, "a", version+1_000_000, []byte("2"))
	record("compare wrong", err)
	newer, err := c.CompareAndPut(ctx, "a", version, []byte("2"))
	record("compare right", err, newer > version)
	entry, err := c.GetEntry(ctx, "a")
	record("entry", err, entry.Key, string(entry.Value), entry.Version == newer, entry.ExpiresAt.IsZero())
	var receipt client.Receipt
	var before client.Previous
	_, err = c.Put(ctx, "a", []byte("3"), client.WithPrevious(&before), client.WithReceipt(&receipt))
	record("previous", err, before.Found, string(before.Value), receipt.Version > newer, receipt.Term > 0)
	n, err := c.Increment(ctx, "n", 5)
	record("increment", err, n)
	_, err = c.Increment(ctx, "word", 1)
	record("increment", err)
	version, err = c.Expire(ctx, "n", time.Hour)
	record("expire", err, version > 0)
	version, err = c.Expire(ctx, "absent", time.Hour)
	record("expire absent", err, version > 0)
	version, err = c.Persist(ctx, "n")
	record("persist", err, version > 0)
	var b client.Batch
	for i := range 50 {
		b.Put(fmt.Sprintf("batch:%d", i), fmt.Append(nil, i))
	}
	b.Increment("n", 2)
	b.Delete("absent")
	results, err := c.Batch(ctx, &b)
	record("batch", err, len(results))
	for i, r := range results {
		record(fmt.Sprint("item ", i), r.Err(), r.Int, r.Version > 0)
	}
	var keys []string
	// Only the first 50 of these keys exist.
	for i := range 60 {
		keys = append(keys, fmt.Sprintf("batch:%d", i))
	}
	results, err = c.GetBatch(ctx, keys)
	record("get batch", err, len(results))
	for i, r := range results {
		record(fmt.Sprint("item ", i), r.Err(), string(r.Value))
	}
	var found []string
	for e, err := range c.Scan(ctx, client.WithPrefix("batch:"), client.WithPageSize(7)) {
		if err != nil {
			record("scan", err)
			break
		}
		found = append(found, e.Key+"="+string(e.Value))
	}
	slices.Sort(found)
	record("scan", nil, found)
	count, err := c.Count(ctx)
	record("count", err, count)
	// DoRaw sends a Redis command. Its last two arguments are the read-only flag and the RESP
	// version.
	reply, err := c.DoRaw(ctx, [][]byte{[]byte("STRLEN"), []byte("a")}, true, 2)
	record("do", err, string(reply))
	// The argument true declares the command read-only, which the server must reject for a SET.
	_, err = c.DoRaw(ctx, [][]byte{[]byte("SET"), []byte("a"), []byte("x")}, true, 2)
	record("do a write as a read", err)
	_, err = c.DoRaw(ctx, [][]byte{[]byte("NONSENSE"), []byte("a")}, true, 2)
	record("do nonsense", err)
	deleted, err := c.Delete(ctx, "a")
	record("delete", err, deleted)
	topology, err := c.Topology(ctx)
	record("topology", err, len(topology.Nodes), len(topology.Partitions) > 0)
	record("flush", c.FlushAll(ctx))
	count, err = c.Count(ctx)
	record("count", err, count)
	record("ping", c.Ping(ctx))
	return out
}

// testManyClients runs eight pipelining clients across two routers. Each client must read its own
// writes and see a shared counter increase, and no increment may be lost.
func testManyClients(t *testing.T, routers []*testRouter) {
	// Run 100 rounds normally, and 300 with the "long" build tag.
	rounds := suite.Size(100, 300)
	var wg sync.WaitGroup
	for i := range 8 {
		c := routers[i%2].dial()
		wg.Go(func() {
			var sent bytes.Buffer
			for j := range rounds {
				fmt.Fprintf(&sent, "INCR shared\r\nSET own:%d %d\r\nGET own:%d\r\n", i, j, i)
			}
			go io.Copy(c, &sent)
			last := ""
			for j := range rounds {
				n := c.Next()
				setReply := c.Next()
				getReply := c.Next()
				// The counter values are decimal strings, so compare their lengths first.
				if setReply != "OK" || getReply != fmt.Sprint(j) || len(n) < len(last) ||
					(len(n) == len(last) && n <= last) {
					t.Errorf("client %d: INCR = %s after %s, SET = %s, GET = %s; want a larger counter, OK and %d",
						i, n, last, setReply, getReply, j)
					return
				}
				last = n
			}
		})
	}
	wg.Wait()
	routers[0].dial().Want(fmt.Sprint(8*rounds), "GET shared")
}
