//go:build integration || long

package embedded

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests the ordering guarantees that job queues rely on when a producer passes work to a
// blocked consumer. A push must not overtake the producer's earlier writes, and a blocked client
// must receive its element before the producer's next command can remove it.
//
// startPort(t, kind, key) starts the servers and returns an address. The kind "many partitions" is
// a single node with 12 partitions. The other kinds use three nodes: "own client port" is the node
// that leads the partition of key, and "other client port" is a node that has to forward requests
// to it. "router" is a server that only forwards requests, and "Redis Cluster port" is the leader's
// port for cluster clients. everyPort returns a similar selection of addresses, by name.
//
// The tests run on a simulated clock and network (package bubble). c.Want(reply, command) sends a
// command and checks its reply. keyInPartition(prefix, p) returns a key in partition p of 12.

// observeCalls returns a command table that calls observe whenever a server is about to execute one
// of the named commands. The option withCommands installs the table on a test's nodes.
func observeCalls(observe func(name string, c *command.Call), names ...string) *command.Table {
	table := types.NewTable()
	for _, name := range names {
		spec := table.Find(name)
		do := spec.Do
		spec.Do = func(c *command.Call) {
			observe(name, c)
			do(c)
		}
	}
	return table
}

// wantSuccess sends a pipeline and fails the test if any reply is an error.
func wantSuccess(t *testing.T, c *resptest.Client, lines ...string) {
	t.Helper()
	c.SendAll(lines...)
	for i, reply := range c.ReceiveN(len(lines)) {
		if !resptest.Match(reply, resptest.Any) {
			t.Fatalf("%s returned %q, want no error", lines[i], reply)
		}
	}
}

func TestPush_DoesNotOvertakeEarlierWritesOfOtherKinds(t *testing.T) {
	t.Parallel()
	// In these templates, "#" stands for the job number and "%" for one of five queues. The last
	// argument of each write identifies the job.
	templates := []string{
		"HSET job:# f a#;LPUSH queue a#",
		"HSET job:# f b#;XADD stream% * f b#",
		"ZADD index% 1 c#;LPUSH queue c#",
		"HSET job:# f d#;HGET job:# f;GET large;LPUSH queue% d#",
	}
	for _, port := range []string{"own client port", "router"} {
		bubble.Run(t, port, func(t *testing.T) {
			var stored sync.Map
			table := observeCalls(func(name string, c *command.Call) {
				job := string(c.Args[len(c.Args)-1])
				if name == "hset" || name == "zadd" {
					stored.Store(job, true)
				} else if _, ok := stored.Load(job); !ok {
					t.Errorf("%s ran before the job's data was written", c.Args)
				}
			}, "hset", "zadd", "lpush", "xadd")
			c := dialRESP3(t, startPort(t, port, "queue", withCommands(t, table)))
			c.Want("+OK", "SET", "large", strings.Repeat("v", 300<<10))
			for _, template := range templates {
				var lines []string
				for i := range 60 {
					job := strings.NewReplacer("#", fmt.Sprint(i), "%", fmt.Sprint(i%5)).Replace(template)
					lines = append(lines, strings.Split(job, ";")...)
				}
				wantSuccess(t, c, lines...)
			}
		})
	}
}

// In Redis, a blocked client is served before the writer's next command runs. It therefore receives
// an element even if the same pipeline deletes the key immediately after pushing it, unless both
// commands are in one transaction.
func TestBlockedClient_GetsItsElementBeforeTheWritersNextCommand(t *testing.T) {
	t.Parallel()
	const pop, read, missed = "BRPOP k 1", "XREAD BLOCK 1000 STREAMS k 0", "nil"
	other := keyInPartition("other", 3)
	// Each row gives the blocking command, the writer's pipeline, and the blocked client's expected
	// reply. "k x" means that it received the element x from the key k.
	cases := []struct{ wait, writes, want string }{
		{pop, "RPUSH k x;DEL k", "k x"},
		{pop, "LPUSH k x;LPUSH k y;LTRIM k 0 0", "k x"},
		{pop, "RPUSH k x;LPOP k", "k x"},
		{pop, "RPUSH k x;SET k y", "k x"},
		{pop, "RPUSH k x;EXPIRE k 0", "k x"},
		{pop, "RPUSH k x;FLUSHALL", "k x"},
		{pop, "RPUSH k x;DEL k " + other, "k x"},
		{pop, "MULTI;SET " + other + " 1;RPUSH k x;EXEC;DEL k", "k x"},
		{pop, `RPUSH k x;EVAL "redis.call('DEL', 'k')" 1 k`, "k x"},
		{pop, `EVAL "redis.call('RPUSH', 'k', 'x')" 1 k;DEL k`, "k x"},
		{pop, `EVAL "redis.call('RPUSH', 'k', 'x')" 1 k;EVAL "redis.call('DEL', 'k')" 1 k`, "k x"},
		{pop, "MSET a 1 b 1;GET a;RPUSH k x;GET b;DEL k", "k x"},
		{pop, "MSET a 1 b 1;RPUSH k x;DEL a k", "k x"},
		{pop, "RPUSH {k}new x;RENAME {k}new k;DEL k", "k x"},
		{pop, "DEL " + other + ";RPUSH " + other + " x;RENAME " + other + " k;DEL k", "k x"},
		{pop, "RPUSH {k}new x;COPY {k}new k;DEL k {k}new", "k x"},
		{pop, "SADD {k}set x;SORT {k}set ALPHA STORE k;DEL k", "k x"},
		{"BZPOPMIN k 1", "ZADD {k}ranks 1 x;ZUNIONSTORE k 1 {k}ranks;DEL k", "k x 1"},
		{"BZPOPMIN k 1", "ZADD k 1 x;ZREMRANGEBYRANK k 0 -1", "k x 1"},
		{read, "XADD k 1 f x;DEL k", "k 1-0 f x"},
		{read, "XADD k MAXLEN 1 1 f x;XADD k MAXLEN 1 2 f y", "k 1-0 f x"},
		{pop, "MULTI;RPUSH k x;DEL k;EXEC", missed},
	}
	ports := []string{"many partitions", "own client port", "other client port", "router", "Redis Cluster port"}
	for _, port := range ports {
		bubble.Run(t, port, func(t *testing.T) {
			addr := startPort(t, port, "k")
			reader := dialRESP3(t, addr)
			writer := dialRESP3(t, addr)
			block := func(wait string) {
				writer.Do("DEL k")
				reader.Send(wait)
				time.Sleep(100 * time.Millisecond) // let the blocking command reach the leader
			}
			for _, c := range cases {
				// The Redis Cluster port rejects these cases, because their keys span slots.
				if port == "Redis Cluster port" && (strings.Contains(c.writes, other) || c.writes[:4] == "MSET") {
					continue
				}
				block(c.wait)
				start := time.Now()
				wantSuccess(t, writer, strings.Split(c.writes, ";")...)
				// A write waits at most MaxHandover for the blocked client to fetch its element.
				// Taking nearly that long would mean that the writer only proceeded after a
				// timeout.
				if took := time.Since(start); took >= request.MaxHandover/2 {
					t.Errorf("%s took %v, want it to finish as soon as the reader is served", c.writes, took)
				}
				if got := resptest.Words(reader.Receive()); got != c.want {
					t.Errorf("after %s, %s returned %q, want %q", c.writes, c.wait, got, c.want)
				}
			}

			// The same guarantee holds for the native protocol.
			native := inprocess.Open(t, client.Options{Addresses: []string{addr}})
			block(pop)
			_, pushErr := native.List("k").PushRight(t.Context(), "x")
			if deleted, err := native.Delete(t.Context(), "k"); deleted || err != nil || pushErr != nil {
				t.Errorf("PushRight = %v, Delete = %v, %v; want nothing left to delete", pushErr, deleted, err)
			}
			reader.WantMessages("k x")
		})
	}
}

// A client sends a pipeline while writes are paused, and disconnects without reading any replies.
// The 20 increments before the BLPOP or MULTI must still run, but nothing from that command on.
func TestPipeline_RunsUpToABlockingCommandAfterItsClientHasClosed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, addr := range everyPort(t) {
			bubble.Step(t, name, func(t *testing.T) {
				other := dialRESP3(t, addr)
				for _, end := range []string{"BLPOP jobs 0", "MULTI"} {
					wantSuccess(t, other, "DEL n jobs", "RPUSH jobs x", "CLIENT PAUSE 100 WRITE")
					c := dialRESP3(t, addr)
					c.SendRaw(strings.Repeat(resptest.Inline("INCR n", "PUBLISH news n"), 20))
					c.SendAll(end, "INCR n")
					c.Close()
					time.Sleep(2 * time.Second)
					other.Want("20", "GET n")
					other.Want(1, "LLEN jobs")
				}
			})
		}
	})
}

// A BLPOP on 5000 keys must be divided into smaller attempts, but must still check the keys in
// order. keys.absent lists 5000 nonexistent keys that share the hash tag keys.tag.
func TestBLPop_WithVeryManyKeysRunsAsSeveralShortWrites(t *testing.T) {
	t.Parallel()
	keys := newManyKeys(5000, "{many}")
	for _, port := range []string{"own client port", "other client port"} {
		bubble.Run(t, port, func(t *testing.T) {
			table := observeCalls(func(_ string, c *command.Call) {
				isWrite := c.Polls == nil // a long read does not hold up the partition
				if isWrite && len(c.Args) > len(keys.absent)/2 {
					t.Errorf("a write has %d arguments, want at most half of the keys", len(c.Args))
				}
			}, "blpop")
			addr := startPort(t, port, keys.tag, withCommands(t, table))
			c := dialRESP3(t, addr)
			c.Want(nil, "BLPOP", keys.absent, "0.01")
			// Use one key from the middle of the list and the last one. BLPOP must find them in
			// that order.
			filled := []string{keys.absent[2048], keys.absent[4999]}
			for _, key := range filled {
				c.Want(1, "RPUSH", key, "x")
			}
			for _, key := range filled {
				c.WantWords(key+" x", "BLPOP", keys.absent, "0.01")
			}
			// The leader also joins the wait queues in several steps.
			for _, key := range filled {
				c.Send("BLPOP", keys.absent, 5)
				time.Sleep(time.Second)
				dialRESP3(t, addr).Want(1, "RPUSH", key, "y")
				c.WantMessages(key + " y")
			}
		})
	}
}
