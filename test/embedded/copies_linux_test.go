//go:build integration || long

package embedded

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file checks that a small change to a large value, such as pushing one element onto a long
// list, never copies the whole value. It applies the same commands to a 1 kB and a 1 MB value of
// every data type, and compares the number of bytes that the process allocates and writes.
//
// Each command is sent in several ways, because the server executes them differently. A simple
// script runs in place, directly on the stored data, whereas other scripts work on copies and
// commit their changes afterwards. Requests that span partitions are executed by one node, the
// coordinator, which may have to fetch the data from other nodes.
//
// bubble.Run runs a subtest on a simulated clock and network. startSharded starts a cluster with
// one replica per partition, in which tag(0) is a hash tag stored on the coordinator and tag(1) is
// one stored elsewhere. slow.during sends commands, blocks them while they read the key slow.name,
// and runs a function in the meantime.

// smallChanges has one row for each command group of each data type. Commands are separated by
// semicolons. In them, $k stands for the key and $n for a number that differs on each call.
var smallChanges = map[string]struct {
	// create runs once, with $n set to the value's size in kB. grow then runs once per kB, with
	// $pad set to 1 kB of padding.
	create, grow string
	// use modifies and reads small parts of the value.
	use string
	// several lists commands that also use a second key, $other, in another partition.
	several string
}{
	"string": {grow: "APPEND $k $pad", use: "SETRANGE $k 9 $n;APPEND $k x;GETRANGE $k 5 20;STRLEN $k"},
	"bitmap": {
		grow: "APPEND $k $pad",
		use: "SETBIT $k $n 1;GETBIT $k 7;BITFIELD $k INCRBY u8 16 1;BITFIELD_RO $k GET u8 0;" +
			"BITCOUNT $k 0 9;BITPOS $k 1 0 9",
	},
	"hyperloglog": {grow: "PFADD $k $n a$n b$n c$n", use: "PFADD $k new$n;PFCOUNT $k"},
	"hash":        {grow: "HSET $k f$n $pad", use: "HSET $k new$n v;HGET $k f1;HEXPIRE $k 999 FIELDS 1 f1"},
	"list": {
		grow: "RPUSH $k $pad", use: "RPUSH $k a b;RPOP $k;LSET $k 0 $n;LINDEX $k 0",
		several: "LMOVE $k $other RIGHT LEFT;RPOPLPUSH $other $k;RPUSH $k a;LMPOP 2 $other $k RIGHT",
	},
	"set": {
		grow: "SADD $k $n$pad", use: "SADD $k a$n b$n;SPOP $k;SISMEMBER $k a",
		several: "SADD $other a;SINTERCARD 2 $k $other;SMOVE $other $k a;SMOVE $k $other a",
	},
	"sorted-set": {
		grow: "ZADD $k $n $n$pad", use: "ZADD $k 0 a$n 0 b$n;ZPOPMIN $k;ZRANGE $k 0 0",
		several: "ZADD $k 0 a;ZMPOP 2 $k $other MIN;ZRANGESTORE $other $k 0 0",
	},
	"geo": {grow: "GEOADD $k 1 2 $n$pad", use: "GEOADD $k 3 4 a$n;GEOPOS $k a"},
	"stream": {
		create: "XGROUP CREATE $k g 0 MKSTREAM;XGROUP CREATE $other g 0 MKSTREAM", grow: "XADD $k * f $pad",
		use:     "XADD $k * f v;XREVRANGE $k + - COUNT 1",
		several: "XREADGROUP GROUP g c COUNT 1 STREAMS $k $other > >",
	},
	"json": {
		create: "JSON.SET $k $ []", grow: `JSON.ARRAPPEND $k $ "$pad"`,
		use:     "JSON.SET $k $[0] $n;JSON.ARRAPPEND $k $ 1;JSON.GET $k $[0]",
		several: "JSON.MSET $k $[0] $n $other $ 1;JSON.MGET $k $other $[0]",
	},
	"bf": {
		// "$n000" is $n followed by three zeros. At this error rate, an item takes roughly one
		// byte.
		create: "BF.RESERVE $k 0.01 $n000",
		use:    "BF.ADD $k a$n;BF.MADD $k b$n c$n;BF.EXISTS $k a;BF.CARD $k;BF.INFO $k",
	},
}

// anyTypeUse lists commands that work on every type. They are appended to each row's use.
const anyTypeUse = ";EXPIRE $k 999;TTL $k;PERSIST $k;TYPE $k;EXISTS $k;OBJECT ENCODING $k;MEMORY USAGE $k"

// copyRoute is one way of executing commands on a key, for example in a transaction or a script. It
// returns the replies.
type copyRoute func(key string, commands [][]string) string

// A small change must not copy the whole value, however the command is executed. The test cannot
// run in parallel with others, because it measures the memory and I/O of the entire process.
func TestSmallChange_CostsTheSameForALargeValueOfEveryType(t *testing.T) {
	// The page faults of a growing heap would be counted as copies.
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	for _, typ := range types.Table().Types() {
		for _, group := range typ.Groups {
			if _, ok := smallChanges[group.Name]; !ok {
				t.Errorf("smallChanges has no row for command group %q of type %s", group.Name, typ.Name)
			}
		}
	}
	allowLargeValues := func(c *vegadb.Config) { c.MaxValueBytes = 2 << 20 }
	bubble.Run(t, "one node", func(t *testing.T) {
		addr := vegadbtest.Start(t, durable(t.TempDir(), "never"), allowLargeValues, withSlowKeys(t)).Addr()
		c := dialRESP3(t, addr)
		reader := dialRESP3(t, addr)
		testSmallChanges(t, c, "{a}", "{b}", map[string]copyRoute{
			"plain":       plainRoute(c),
			"transaction": transactionRoute(c, "LPOP {b}none"),
			"script":      scriptRoute(c, ""),
			// The error rolls back the in-place attempt, after which the script runs again on
			// copies.
			"rolled-back script": scriptRoute(c, "redis.pcall('INCRBY', KEYS[1], 'x')"),
			"during a long read": func(key string, commands [][]string) (reply string) {
				slow := newSlowKey("{a}")
				slow.during(t, reader, "MULTI;EXISTS "+slow.name+" "+key+";EXEC", func() {
					reply = plainRoute(c)(key, commands)
				})
				return reply
			},
		})
	})
	bubble.Run(t, "three replicas", func(t *testing.T) {
		nodes := vegadbtest.StartCluster(t, 3, allowLargeValues).Nodes()
		c := dialRESP3(t, nodes[0].Addr())
		testSmallChanges(t, c, "{a}", "{b}", map[string]copyRoute{
			"plain":                         plainRoute(c),
			"transaction":                   transactionRoute(c, "LPOP {a}none"),
			"script":                        scriptRoute(c, ""),
			"transaction across partitions": transactionRoute(c, "INCR {b}n"),
			"script across partitions":      scriptRoute(c, "redis.call('INCR', '{b}n')"),
		})
	})
	bubble.Run(t, "no replica at the coordinator", func(t *testing.T) {
		cluster := startSharded(t, 2, allowLargeValues)
		c := dialRESP3(t, cluster.Nodes()[cluster.coordinator].Addr())
		other := cluster.tag(0) + "n"
		testSmallChanges(t, c, cluster.tag(1), cluster.tag(0), map[string]copyRoute{
			"transaction": transactionRoute(c, "INCR "+other),
			"script":      scriptRoute(c, "redis.call('INCR', '"+other+"')"),
		})
	})
}

func plainRoute(c *resptest.Client) copyRoute {
	return func(_ string, commands [][]string) string { return strings.Join(c.Pipeline(commands), "") }
}

// transactionRoute runs the commands in a transaction, followed by the command last.
func transactionRoute(c *resptest.Client, last string) copyRoute {
	return func(key string, commands [][]string) string {
		return plainRoute(c)(key, slices.Concat([][]string{{"MULTI"}}, commands, [][]string{strings.Fields(last), {"EXEC"}}))
	}
}

// scriptRoute runs the commands in a script, followed by the Lua code last.
func scriptRoute(c *resptest.Client, last string) copyRoute {
	const run = `for _, line in ipairs(ARGV) do
		local args = {}
		for word in string.gmatch(line, '%S+') do table.insert(args, word) end
		redis.call(unpack(args))
	end `
	return func(key string, commands [][]string) string {
		args := []string{"EVAL", run + last, "1", key}
		for _, command := range commands {
			args = append(args, strings.Join(command, " "))
		}
		return c.Do(args)
	}
}

// testSmallChanges runs each row on each route, and checks that the cost for a 1 MB value is about
// the same as for a 1 kB value.
func testSmallChanges(t *testing.T, c *resptest.Client, tag, otherTag string, routes map[string]copyRoute) {
	// large is the size of the large value in kB, and allowed is the extra cost in bytes that it
	// may incur. The allowance is generous because, if the coordinator has no replica of a large
	// value, each command costs a round trip of about 35 kB.
	const large, allowed = 1000, 750_000
	number := 0
	send := func(route copyRoute, key, lines string, numbers ...int) {
		replacer := strings.NewReplacer("$k", key, "$other", otherTag+key, "$pad", strings.Repeat("x", 1000))
		var commands [][]string
		for _, n := range numbers {
			numbered := strings.ReplaceAll(replacer.Replace(lines), "$n", fmt.Sprint(n))
			for line := range strings.SplitSeq(numbered, ";") {
				commands = append(commands, strings.Fields(line))
			}
		}
		if reply := route(key, commands); reply[0] == '-' || strings.Contains(reply, "\n-") {
			t.Fatalf("%s returned %.300q, want no error", lines, reply)
		}
	}
	for group, row := range smallChanges {
		key := func(kB int) string { return fmt.Sprint(tag, group, kB) }
		for _, kB := range []int{1, large} {
			if row.create != "" {
				send(plainRoute(c), key(kB), row.create, kB)
			}
			if row.grow != "" {
				send(plainRoute(c), key(kB), row.grow, numbersUpTo(kB)...)
			}
		}
		compare := func(name string, route copyRoute, lines string) {
			cost := func(kB int) int64 {
				number++
				before := bytesSpent(t)
				send(route, key(kB), lines, number)
				// Let the followers and logs catch up. The clock is simulated.
				time.Sleep(10 * time.Millisecond)
				return bytesSpent(t) - before
			}
			// Take the minimum over several runs. A copy would show up in every run, whereas
			// unrelated work in the process shows up only in some.
			smallCost := min(cost(1), cost(1))
			largeCost := cost(large)
			for round := 0; round < 10 && largeCost > smallCost+allowed; round++ {
				largeCost = min(largeCost, cost(large))
			}
			if largeCost > smallCost+allowed {
				t.Errorf("%s, %s: large value cost %d kB, small %d kB; want similar costs",
					group, name, largeCost/1000, smallCost/1000)
			}
		}
		for name, route := range routes {
			compare(name, route, row.use+anyTypeUse)
		}
		if row.several != "" {
			compare("several keys", plainRoute(c), row.several)
			compare("several keys in a script", scriptRoute(c, ""), row.several)
		}
	}
}

func numbersUpTo(n int) (numbers []int) {
	for i := range n {
		numbers = append(numbers, i+1)
	}
	return numbers
}

// bytesSpent returns the sum of three cumulative counters for this process: the bytes allocated on
// the Go heap (including the simulated network's messages), the memory newly paged in for tables,
// and the bytes written to files.
func bytesSpent(t *testing.T) int64 {
	var heap runtime.MemStats
	runtime.ReadMemStats(&heap)
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	var read, written int64
	counters, _ := os.ReadFile("/proc/self/io") // missing on some kernels
	fmt.Sscanf(string(counters), "rchar: %d\nwchar: %d", &read, &written)
	return int64(heap.TotalAlloc) + int64(usage.Minflt)*int64(os.Getpagesize()) + written
}
