//go:build integration || long

package embedded

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests bulk jobs: transactions and scripts that process so much data that they may run
// longer than an ordinary request. A bulk job must be able to commit more than one log record's
// worth of data, and neither it nor the commands that wait for it may fail with the ordinary
// request timeout.
//
// To make a script slow, the tests use a slowKey, whose read blocks until the test releases it.
//
// The server blocks on reading key.name until key.release is closed. key.whileRead waits for such a
// read, runs a function, and then releases it. requestTimeout is the ordinary timeout of five
// seconds, and awaitReply waits for a reply for longer than that. countingScript reads KEYS[1] and
// returns an incremented counter, which is 1 for a new key.
//
// bubble.Test runs a test on a simulated clock and network. c.Want(reply, command) sends a command
// and checks its reply. In the expected reply, "+" marks a status, "-" an error, and a trailing
// "..." a prefix. The hash tags {a} and {b} select different partitions when there are two.

// Log records on these servers are limited to 3 MiB, and the commits in this test are larger. They
// must succeed until the test lowers the buffer limits on a follower, and must then fail without
// changing the data.
func TestBacklog_ACommitMayExceedALogRecordIfAllReplicasHaveTheMemory(t *testing.T) {
	t.Parallel()
	const fill = `redis.call('INCR', KEYS[1])
		for i = 1, 8 do redis.call('RPUSH', KEYS[2], string.rep('x', 1e6)) end return 1`
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 2 })
		c := resptest.Dial(t, cluster.Addrs()[0])
		c.Want(1, "EVAL", fill, 2, "{a}n", "{a}queue")
		// The script pushes 8 MB. It has succeeded within one partition, and must also succeed
		// across two.
		c.Want(1, "EVAL", fill, 2, "{a}n", "{b}queue")
		c.Want("+OK", "MULTI")
		for range 5 {
			c.Want("+QUEUED", "RPUSH {a}queue", strings.Repeat("x", 1e6))
		}
		// The list holds the script's 8 elements plus the transaction's 5.
		c.Want(resptest.Contains(":13"), "EXEC")

		// Find a follower, which replies MOVED, and lower the limits on that node only.
		for _, node := range cluster.Nodes() {
			if alone := resptest.Dial(t, node.RedisClusterAddr()); strings.Contains(alone.Do("INCR {a}m"), "MOVED") {
				alone.Want("+OK", "CONFIG SET output-limit 4MiB buffer-limit 16MiB")
				break
			}
		}
		c.Want("-ERR on the replica at...", "EVAL", fill, 2, "{a}n", "{a}queue")
		c.Want(13, "LLEN {a}queue")
	})
}

func TestBacklog_BulkScriptOutlastsTheProxyTimeout(t *testing.T) {
	t.Parallel()
	// The padding makes the proxy compile the script on a worker. A bubble's clock does not advance
	// during computation, so the script passes time with a slow read of KEYS[2]. It then runs
	// enough instructions to notice that it has become a bulk job.
	source := "for i = 0, 7 do redis.call('GET', '{a}' .. i) end redis.call('LLEN', KEYS[2]) for i = 1, 1e5 do end" +
		strings.Repeat(" ", 3000) + countingScript
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, withSlowKeys(t))
		router := inprocess.StartRouter(t, cluster.Addrs())
		// run executes the script, holds it up for longer than the request timeout, and returns its
		// reply.
		run := func(c *resptest.Client) string {
			key := newSlowKey("{a}")
			time.AfterFunc(requestTimeout+time.Second, func() { close(key.release) })
			early := newSlowKey("{a}")
			time.AfterFunc(time.Second, func() { close(early.release) })
			c.Send("EVAL", source, 2, key.name, early.name)
			return awaitReply(c)
		}
		c := resptest.Dial(t, cluster.Addrs()[0])
		for i := range 8 {
			c.Want(1_000_001, "SETRANGE", fmt.Sprint("{a}", i), 1_000_000, "x")
		}
		for _, addr := range slices.Concat(cluster.Addrs(), []string{router.Addr()}) {
			resptest.Check(t, run(resptest.Dial(t, addr)), 1)
		}
		c.Want("+OK", "CONFIG SET bulk-timeout 1s")
		// With bulk-timeout lowered, the script must fail. It must succeed again once proxy-timeout
		// is long enough for it.
		resptest.Check(t, run(c), resptest.Contains("bulk-timeout"))
		c.Want("+OK", "CONFIG SET proxy-timeout 10s")
		resptest.Check(t, run(c), 1)
	})
}

// The script uses no stored data. Each of its reads takes a second, and reports the given number of steps.
func TestBacklog_LongCommandsEarnAnUnrestrictedScriptBoundedTime(t *testing.T) {
	t.Parallel()
	const source = "for _, key in ipairs(KEYS) do redis.call('LLEN', key) for i = 1, 1e5 do end end return 1"
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, withSlowKeys(t))
		c := resptest.Dial(t, inprocess.StartRouter(t, cluster.Addrs()).Addr())
		run := func(seconds, steps int) string {
			args := []any{"EVAL", source, seconds}
			for i := range seconds {
				key := newSlowKey("{a}")
				key.work = steps
				time.AfterFunc(time.Duration(i+1)*time.Second, func() { close(key.release) })
				args = append(args, key.name)
			}
			c.Send(args...)
			return awaitReply(c)
		}
		tooLate := resptest.Contains("ran out of time")
		resptest.Check(t, run(12, 1_000_000), 1)
		resptest.Check(t, run(17, 1_000_000), tooLate)
		resptest.Check(t, run(7, 10), tooLate)
		resptest.Dial(t, cluster.Addrs()[0]).Want("+OK", "ACL SETUSER limited on >secret +@all ~{a}*")
		time.Sleep(5 * time.Second) // simulated time, in which the router learns of the user
		c.Want("+OK", "AUTH limited secret")
		resptest.Check(t, run(7, 1_000_000), tooLate)
	})
}

func TestBacklog_CommandsWaitForAScriptThatHasReservedTheirKey(t *testing.T) {
	t.Parallel()
	// The script reads the slow key whose name is stored in KEYS[1]. Changing that name during the
	// first run makes the script reserve its keys and run again.
	const source = `for i = 0, 29 do redis.call('GET', '{a}' .. i) end
		redis.call('RPUSH', KEYS[2], 'job')
		redis.call('LLEN', redis.call('GET', KEYS[1]))
		return 1`
	for _, queue := range []string{"{a}queue", "{b}queue"} {
		bubble.Test(t, func(t *testing.T) {
			cluster := vegadbtest.StartCluster(t, 3, withSlowKeys(t), func(c *vegadb.Config) { c.Partitions = 2 })
			router := inprocess.StartRouter(t, cluster.Addrs())
			c := resptest.Dial(t, cluster.Addrs()[0])
			for i := range 30 {
				c.Want(500_001, "SETRANGE", fmt.Sprint("{a}", i), 500_000, "x")
			}
			first := newSlowKey("{a}")
			second := newSlowKey("{a}")
			c.Want("+OK", "SET {a}name", first.name)
			bulk := resptest.Dial(t, router.Addr())
			bulk.Send("EVAL", source, 2, "{a}name", queue)
			first.whileRead(t, "the first run", func() {
				time.Sleep(time.Second)
				c.Want("+OK", "SET {a}name", second.name)
			})

			// While the script holds its reservation, commands on its queue must wait without
			// timing out, and writes to other keys must proceed.
			var waiting []*resptest.Client
			second.whileRead(t, "the second run", func() {
				for _, addr := range slices.Concat(cluster.Addrs(), []string{router.Addr()}) {
					for _, line := range []string{"RPUSH $q job", "LMOVE $q {a}queue LEFT LEFT", "BLMOVE $q $q LEFT LEFT 1"} {
						other := resptest.Dial(t, addr)
						other.Send(strings.ReplaceAll(line, "$q", queue))
						waiting = append(waiting, other)
					}
				}
				c.Want("+OK", "MSET {a}unrelated 1 {b}unrelated 1")
				time.Sleep(3 * requestTimeout)
			})
			resptest.Check(t, awaitReply(bulk), 1)
			for i, other := range waiting {
				if reply := awaitReply(other); strings.HasPrefix(reply, "-") {
					t.Errorf("command %d on %s failed: %s", i, queue, reply)
				}
			}
		})
	}
}
