//go:build integration || long

package tools

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover the compression of values in a node's memory. Keys that contain the hash tag
// {k} are all in the same partition. A node's Facts method returns its current statistics.
//
// start(t, nodes, partitions) starts a cluster, and split(t, db, p) splits partition p.
// c.Want(want, command...) sends a command and checks its reply. must(v, err) returns v and panics
// on an error; must(0, err) checks a lone error. bubble.Test runs a test on a simulated clock and
// network, so sleeps and timeouts take no real time.

const compressedLimit = 4 << 20

// enableCompression is a node option that turns on in-memory compression of values and sets a small
// memory limit.
func enableCompression(c *vegadb.Config) {
	c.Compression = true
	c.MemoryLimit = compressedLimit
}

// compressibleText returns n compressible bytes.
func compressibleText(n int) string { return strings.Repeat("some words ", n/11+1)[:n] }

// withCompression runs a test on a standalone node and on a cluster.
func withCompression(t *testing.T, test func(t *testing.T, c *resptest.Client, nodes []*vegadb.Node)) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster, _ := start(t, nodes, 2, enableCompression)
				test(t, resptest.Dial(t, cluster.Addrs()[0]), cluster.Nodes())
			})
		})
	}
}

// Commands that use only a key's metadata, such as EXPIRE, TYPE and STRLEN, must not decompress its
// value. The test runs each of them on several types and watches the nodes' decompression counters.
func TestCompression_OnlyCommandsThatNeedAValueDecompressIt(t *testing.T) {
	withCompression(t, func(t *testing.T, c *resptest.Client, nodes []*vegadb.Node) {
		decompressions := func() (n int64) {
			for _, node := range nodes {
				n += node.Facts().Memory.Decompressions
			}
			return n
		}
		for _, node := range nodes { // the first snapshot reads all values
			must(0, node.Snapshot(t.Context()))
		}
		for _, request := range []string{
			"EXPIRE {k} 100; TTL {k}; PERSIST {k}", "DEL {k}", "UNLINK {k}", "EXISTS {k}", "TYPE {k}", "TOUCH {k}",
			"STRLEN {k}", "OBJECT REFCOUNT {k}", "SET {k} new", "SCAN 0", "KEYS *", "RANDOMKEY", "RENAME {k} {k}2",
			"PEXPIREAT {k} 1", "WATCH {k}; MULTI; EXPIRE {k} 100; EXEC",
			`EVAL "return redis.call('EXPIRE', KEYS[1], 9)" 1 {k}`,
		} {
			for _, write := range [][]any{
				{"SET", "{k}", compressibleText(50_000)}, {"HSET", "{k}", "field", compressibleText(500)},
				{"RPUSH", "{k}", compressibleText(500)}, {"RPUSH", "{k}", compressibleText(5000)},
			} {
				c.Do("DEL {k}")
				c.Do(write...)
				for command := range strings.SplitSeq(request, "; ") {
					if reply := c.Do(command); strings.HasPrefix(reply, "-ERR") {
						t.Fatalf("%s failed: %s", command, reply)
					}
				}
				if n := decompressions(); n != 0 {
					t.Fatalf("%s after %s: %d decompressions, want none", request, write[0], n)
				}
			}
		}
		// As a control, GET must count one decompression, and the value must really be stored
		// compressed.
		c.Want("+OK", "SET", "{k}", compressibleText(1000))
		if c.Do("GET {k}") != resptest.Bulk(compressibleText(1000)) || decompressions() != 1 ||
			c.Int("MEMORY USAGE {k}") > 200 {
			t.Errorf("after one GET: %d decompressions and MEMORY USAGE %d; want the original value, 1 "+
				"decompression and at most 200 bytes", decompressions(), c.Int("MEMORY USAGE {k}"))
		}
	})
}

// Each edit grows a compressed string beyond the size that can be compressed, so a tiny command
// greatly increases memory use. Such edits must fail with OOM near the limit, whether they arrive
// in a pipeline, a transaction or a script.
func TestCompression_EditsObeyTheMemoryLimit(t *testing.T) {
	// The keys use a tenth of the limit when compressed, and 1.5 times the limit otherwise.
	const keys = 24
	withCompression(t, func(t *testing.T, c *resptest.Client, nodes []*vegadb.Node) {
		maxLen := compression.MaxValueBytes // longer strings are not compressed
		for _, edit := range []string{
			"APPEND %s x", fmt.Sprintf("SETRANGE %%s %d x", maxLen), fmt.Sprintf("SETBIT %%s %d 1", 8*maxLen),
			fmt.Sprintf("BITFIELD %%s SET u8 %d 1", 8*maxLen), "RENAME %s %[1]s+; APPEND %[1]s+ x",
		} {
			var lines []string
			script := ""
			for i := range keys {
				for line := range strings.SplitSeq(fmt.Sprintf(edit, fmt.Sprint("{k}", i)), "; ") {
					lines = append(lines, line)
					script += "redis.call('" + strings.ReplaceAll(line, " ", "','") + "');"
				}
			}
			for name, request := range map[string][]string{
				"pipeline": lines, "transaction": slices.Concat([]string{"MULTI"}, lines, []string{"EXEC"}),
				"script": {`EVAL "` + script + `" 0`},
			} {
				c.Want("+OK", "FLUSHALL")
				for i := range keys {
					suite.Eventually(t, "SET succeeds", func() bool {
						return c.Do("SET", fmt.Sprint("{k}", i), compressibleText(maxLen)) == "+OK\r\n"
					})
				}
				replies := c.DoAll(request...)
				for _, node := range nodes {
					if used := node.Facts().Memory.UsedBytes; used > compressedLimit*5/4 || !strings.Contains(replies, "OOM") {
						t.Fatalf("%s in a %s: %d bytes used, replies %.300q; want OOM errors and at most "+
							"1.25 times the limit", edit, name, used, replies)
					}
				}
			}
		}
	})
}

// Compressed data goes through snapshots, new members (one without compression), a split, eviction
// and a restart. The replicas must then verify as equal, and search and undo must still work.
func TestCompression_ReplicasAgreeAfterEverythingThatMovesData(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// There are this many keys of each type. Uncompressed, they would use four times the limit.
		const keys = 300
		cluster := vegadbtest.StartCluster(t, 1, enableCompression, func(c *vegadb.Config) {
			c.Partitions = 1
			c.Eviction = "volatile-lru"
		})
		first := cluster.Nodes()[0]
		db := connect(t, first.Addr())
		write := func(args ...any) {
			retryUntilOK(t, func() error {
				_, err := db.Do(t.Context(), args[0].(string), args[1:]...)
				return err
			})
		}
		fill := func() {
			for i := range keys {
				write("SET", fmt.Sprint("string", i), compressibleText(20_000))
				write("SETRANGE", fmt.Sprint("string", i), 0, "edit")
				write("HSET", fmt.Sprint("doc", i), "body", compressibleText(400+i%2*20_000))
				write("JSON.SET", fmt.Sprint("json", i), "$",
					`{"a":["`+compressibleText(1500)+`"],"b":"`+compressibleText(20_000)+`"}`)
			}
		}
		write("FT.CREATE", "docs", "PREFIX", 1, "doc", "SCHEMA", "body", "TEXT")
		fill()
		must(0, first.Snapshot(t.Context()))
		must(cluster.Add())
		// This member joins without compression.
		plain := vegadbtest.Start(t, func(c *vegadb.Config) {
			c.InMemory, c.DataDir = false, t.TempDir()
			c.PeerAddr, c.Join = "127.0.0.1:0", first.PeerAddr()
			c.ClusterSecretFile = first.Settings().ClusterSecretFile
		})
		suite.Eventually(t, "the new members have the data", func() bool {
			return plain.Facts().Node.Keys == 3*keys && cluster.Nodes()[1].Facts().Node.Keys == 3*keys
		})

		// Overwrite the data during a snapshot, split the partition, write until keys are evicted,
		// and restart a node.
		var snapshots sync.WaitGroup
		snapshots.Go(func() { _ = first.Snapshot(t.Context()) })
		fill()
		snapshots.Wait()
		split(t, db, 0)
		for i := 0; first.Facts().Node.Evicted == 0; i++ {
			write("SET", fmt.Sprint("cache", i), compressibleText(200_000), "EX", 100_000)
		}
		must(0, cluster.Stop(t.Context(), 1))
		restarted := must(cluster.Restart(1))

		admin := func(op wire.AdminOp, reply any) {
			retryUntilOK(t, func() error {
				text, err := db.Admin(t.Context(), (&wire.AdminRequest{Op: op}).Append(nil))
				if err != nil {
					return err
				}
				return json.Unmarshal(text, reply)
			})
		}
		suite.EventuallySucceeds(t, func() error {
			a, b, c := first.Facts().Memory, restarted.Facts().Memory, plain.Facts().Memory
			// The two compressing nodes must agree within 2%. The first node's uncompressed size
			// must be within 15% of what the plain node uses.
			differs := func(x, y, percent int64) bool { return max(x-y, y-x)*100 > x*percent }
			if differs(a.UsedBytes, b.UsedBytes, 2) || differs(a.PlainBytes, c.UsedBytes, 15) {
				return fmt.Errorf("memory use differs too much: %+v on the first node, %+v on the "+
					"restarted node, %+v without compression", a, b, c)
			}
			return nil
		})
		admin(wire.AdminVerify, new(wire.AdminVerifyReply))
		suite.EventuallySucceeds(t, func() error {
			var status wire.ClusterStatus
			admin(wire.AdminStatus, &status)
			for i, p := range status.Partitions {
				if v := p.Verification; len(v.Checked) != 3 || len(v.Differing) > 0 {
					return fmt.Errorf("partition %d: %+v, want three equal replicas", i, v)
				}
			}
			return nil
		})
		resptest.Dial(t, restarted.Addr()).WantWords(fmt.Sprint(keys), "FT.SEARCH docs words LIMIT 0 0")

		// Undoing a FLUSHALL must restore a compressed string together with its SETRANGE edit.
		beforeFlush := time.Now()
		time.Sleep(time.Second) // simulated time
		write("FLUSHALL")
		past := must(checker.Restored(t.Context(), must(undo.Open(t.Context(), db)), undo.At(beforeFlush)))
		if got, want := past["string7"], "edit"+compressibleText(20_000)[4:]; !slices.Equal(got, []string{want}) {
			t.Errorf("undo restored %.40q, want %.40q", got, want)
		}
	})
}
