//go:build integration || long

package embedded

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that a slow request does not delay requests for other keys. Rather than build
// huge values, the tests use a slowKey, whose reads block for as long as the test wants.
//
// A command normally runs under a lock stripe, a mutex that its key shares with many other keys. A
// command that reports a lot of work must release that mutex and continue as a "long read", or it
// would block all those keys. Keys are sharded into partitions, and as in Redis Cluster, a hash tag
// such as {a} keeps keys in the same one.
//
// bubble.Test and bubble.Run use a simulated clock. WantWords(want, command) compares a reply as
// space-separated words. reserve.Brief (200 ms) is how long a slow request may keep a whole
// partition reserved once a write is waiting.

// slowKey is a key whose reads are artificially slow. A command that reads it reports a large
// amount of work, and then blocks until the test releases it. This is a realistic model, because
// TestWork_BoundsTheTimeOfEveryCommand shows that commands that really are slow also report their
// work.
type slowKey struct {
	name             string
	reached, release chan struct{}
	runs             atomic.Int32
	work             int // amount of work that each read reports
	// duration, unless it is zero, is how long each read blocks. The test then does not release it.
	duration time.Duration
}

var (
	slowKeys               sync.Map // maps key names to *slowKey
	slowKeyCount           atomic.Int64
	slowCommands, allReads = newSlowCommands()
)

// withCommands makes a test's nodes use a custom command table.
func withCommands(t *testing.T, table *command.Table) func(*vegadb.Config) {
	return func(c *vegadb.Config) {
		c.Machine = &node.Machine{Network: bubble.Network(t), Adjust: func(o *node.Options) { o.Commands = table }}
	}
}

// withSlowKeys enables slow keys on a node. Every test that uses a slowKey must start its nodes
// with this option.
func withSlowKeys(t *testing.T) func(*vegadb.Config) { return withCommands(t, slowCommands) }

// newSlowCommands returns a command table whose read commands check whether their first key is a
// slowKey. It also returns the list of those commands.
func newSlowCommands() (table *command.Table, reads []*command.Spec) {
	table = types.NewTable()
	for id := range table.MaxID() + 1 {
		named := table.ByID(uint16(id))
		spec := cmp.Or(named.Variant, named)
		if spec.Kind != command.KindRead {
			continue
		}
		reads = append(reads, named)
		do := spec.Do
		spec.Do = func(c *command.Call) {
			if keys := spec.KeysOf(c.Args); keys.Len() > 0 {
				if k, ok := slowKeys.Load(string(keys.At(0))); ok {
					k.(*slowKey).delay(c)
				}
			}
			do(c)
		}
	}
	return table, reads
}

// newSlowKey registers a slowKey with a unique name that starts with tag.
func newSlowKey(tag string) *slowKey {
	const work = 250_000 // makes a job slow immediately, but earns it little extra time
	k := &slowKey{name: fmt.Sprint(tag, "slow", slowKeyCount.Add(1)), work: work}
	k.reached = make(chan struct{})
	k.release = make(chan struct{})
	slowKeys.Store(k.name, k)
	return k
}

// delay is the hook that runs before each read of the key. It closes reached on the first read, and
// blocks until release is signaled.
func (k *slowKey) delay(c *command.Call) {
	c.AddWork(k.work)
	if k.runs.Add(1) == 1 {
		close(k.reached)
	}
	if k.duration > 0 {
		time.Sleep(k.duration)
		return
	}
	<-k.release
}

// whileRead waits until a request is reading the key, calls fn, and then lets the read finish.
func (k *slowKey) whileRead(t *testing.T, request string, fn func()) {
	t.Helper()
	defer close(k.release)
	select {
	case <-k.reached:
	case <-time.After(time.Minute):
		t.Fatalf("%s was not executed", request)
	}
	fn()
}

// during sends lines, a list of commands separated by semicolons, and calls fn while one of them is
// blocked reading the key. It returns the last reply.
func (k *slowKey) during(t *testing.T, c *resptest.Client, lines string, fn func()) (reply string) {
	t.Helper()
	all := strings.Split(lines, ";")
	for _, line := range all {
		c.Send(line)
	}
	k.whileRead(t, lines, fn)
	for range all {
		reply = resptest.Words(c.Receive())
	}
	return reply
}

// buildRead builds a request for the named command with key as its first key, and returns it with
// the spec that it resolves to. The other arguments may be invalid, because the slowKey hook runs
// before they are parsed.
func buildRead(t *testing.T, named *command.Spec, key string) (string, *command.Spec) {
	// The key comes first, after a key count, or after STREAMS, depending on the command.
	for _, start := range []string{key, "1 " + key, "STREAMS " + key} {
		args := bytes.Fields([]byte(strings.ReplaceAll(named.FullName(), "|", " ") + " " + start))
		// As in Redis, a negative arity is a minimum number of arguments.
		for len(args) < max(named.Arity, -named.Arity) {
			args = append(args, []byte(key))
		}
		if spec, err := types.Table().Resolve(args); err == nil {
			if keys := spec.KeysOf(args); keys.Len() > 0 && string(keys.At(0)) == key {
				return string(bytes.Join(args, []byte(" "))), spec
			}
		}
	}
	t.Fatalf("cannot build a request for %s", named.FullName())
	return "", nil
}

// slowForms returns templates for the different ways to send a read. $r stands for the read, and $a
// and $b for the hash tags of two partitions, so "$aown" is the key "own" with the first tag.
func slowForms() []string {
	const callArgs = `"for _, k in ipairs(KEYS) do redis.call('%s', k) end return redis.pcall(unpack(ARGV))"`
	reading := fmt.Sprintf(callArgs, "GET")
	writing := fmt.Sprintf(callArgs, "INCR")
	return []string{
		"$r",
		"MULTI;GET $aown;$r;EXEC",
		"MULTI;GET $bown;$r;EXEC",
		"MULTI;INCR $aown;$r;EXEC",
		"MULTI;INCR $aown;COPY $aown $bown;$r;EXEC",
		"EVAL_RO " + reading + " 1 $aown $r",
		"EVAL_RO " + reading + " 2 $aown $bown $r",
		"EVAL " + writing + " 1 $aown $r",
		"EVAL " + writing + " 2 $aown $bown $r",
	}
}

// otherWrites returns a function that writes to other keys and checks that the writes are fast. The
// writes cover all lock stripes, the lane (the queue of scripts and transactions) that serves the
// hash tag a, and a cross-partition commit.
func otherWrites(c *resptest.Client, a, b string) func() {
	del := "DEL"
	for i := range 200 {
		del += fmt.Sprint(" ", a, i)
	}
	return func() {
		began := time.Now()
		c.WantWords("0", del)
		c.WantWords("OK", `EVAL "return redis.call('SET', KEYS[1], 1)" 1 `+a+"other")
		c.WantWords("OK", "MSET "+a+"other 1 "+b+"other 1")
		if took := time.Since(began); took >= reserve.Brief {
			c.T.Errorf("the writes to other keys took %v, want less than %v", took, reserve.Brief)
		}
	}
}

// startPort starts a node or a cluster, and returns the address of the given kind of port. In a
// cluster, the "own" client port belongs to the node that leads key, and the "other" client port to
// a different node.
func startPort(t *testing.T, kind, key string, options ...func(*vegadb.Config)) string {
	switch kind {
	case "one partition":
		return vegadbtest.Start(t, append(options, func(c *vegadb.Config) { c.Partitions = 1 })...).Addr()
	case "many partitions":
		return vegadbtest.Start(t, append(options, func(c *vegadb.Config) { c.Partitions = 12 })...).Addr()
	}
	cluster := vegadbtest.StartCluster(t, 3, append(options, func(c *vegadb.Config) {
		c.Partitions = spreadPartitions
		c.ProxyTimeout = time.Minute // longer than a slow transaction is allowed to run
	})...)
	keepLeadersSpread(t, cluster)
	// Only the leader executes EXISTS. The other nodes reply with a redirection.
	leader := slices.IndexFunc(cluster.RedisClusterAddrs(), func(addr string) bool {
		return dialRESP3(t, addr).Words("EXISTS "+key) == "0"
	})
	switch kind {
	case "Redis Cluster port":
		return cluster.RedisClusterAddrs()[leader]
	case "own client port":
		return cluster.Nodes()[leader].Addr()
	case "other client port":
		return cluster.Nodes()[(leader+1)%3].Addr()
	}
	return inprocess.StartRouter(t, cluster.Addrs()).Addr()
}

// If a read fails to release its lock stripe, this test hangs, because a writer that is blocked on
// a mutex stops the simulated clock.
func TestSlowRequest_DelaysNoWriteToOtherKeys(t *testing.T) {
	t.Parallel()
	a := "{" + keyInPartition("a", 1) + "}"
	b := "{" + keyInPartition("b", 7) + "}"
	kinds := []string{"own client port", "other client port", "router", "one partition", "many partitions"}
	// The first three kinds use a cluster. In the quick run, each of them tests only a third of the
	// commands.
	const clusterKinds = 3
	for n, kind := range kinds {
		bubble.Run(t, kind, func(t *testing.T) {
			addr := startPort(t, kind, a, withSlowKeys(t))
			slow := dialRESP3(t, addr)
			other := dialRESP3(t, addr)
			for i, named := range allReads {
				if n >= clusterKinds || i%clusterKinds == n || suite.Long {
					testSlowRead(t, slow, named, a, b, otherWrites(other, a, b))
				}
			}
			testLongReadSnapshot(t, slow, other, a)
			if kind != "router" { // which cannot create a user; see TestListing_BlocksWritesWhileItMakesProgress
				testSlowListing(t, slow, other, a, b)
			}
		})
	}
}

// More reads share one connection to the node than the node runs concurrently.
func TestLongReads_OnOneConnectionAllComplete(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := inprocess.Open(t, client.Options{Addresses: []string{vegadbtest.Start(t, withSlowKeys(t)).Addr()}})
		key := newSlowKey("")
		var readers sync.WaitGroup
		for range 200 {
			readers.Go(func() {
				reply, err := db.DoRaw(t.Context(), bytes.Fields([]byte("LLEN "+key.name)), true, 2)
				if string(reply) != ":0\r\n" {
					t.Errorf("LLEN = %q, %v; want 0", reply, err)
				}
			})
		}
		time.Sleep(100 * time.Millisecond) // let all the reads arrive
		if _, err := db.DoRaw(t.Context(), bytes.Fields([]byte("GET other")), true, 2); err != nil {
			t.Error(err)
		}
		close(key.release)
		readers.Wait()
	})
}

func TestSlowRequest_DoesNotWaitForSlowRequestsOfAnotherKind(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := startPort(t, "Redis Cluster port", "{a}", withSlowKeys(t))
		// Occupy every script worker with a blocked script, and add a blocked plain read for each.
		for range script.Concurrency() {
			key := newSlowKey("{a}")
			defer close(key.release)
			dialRESP3(t, addr).Send(`EVAL_RO "return redis.call('LLEN', KEYS[1])" 1 ` + key.name)
			<-key.reached
			dialRESP3(t, addr).Send("LLEN " + key.name)
		}
		time.Sleep(100 * time.Millisecond) // let all the requests arrive
		c := dialRESP3(t, addr)
		key := newSlowKey("{a}")
		for range 10 {
			c.Words("RPUSH {a}list" + strings.Repeat(" a", 10_000))
		}
		c.WantWords("100001", "RPUSH {a}list b")
		// A long read of another key must still complete, and a slow transaction must still start.
		c.WantWords("100000", "LPOS {a}list b")
		key.during(t, c, "MULTI;INCR {a}n;LRANGE "+key.name+" 0 -1;EXEC", func() {})
	})
}

func TestLongRead_StopsAfterItsClientDisconnects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := dialRESP3(t, vegadbtest.Start(t, withSlowKeys(t)).Addr())
		key := newSlowKey("")
		for _, line := range []string{"MULTI", "LLEN " + key.name, "LLEN " + key.name} {
			c.Words(line)
		}
		c.Send("EXEC")
		<-key.reached
		c.Close()
		time.Sleep(6 * time.Second) // simulated time
		close(key.release)
		time.Sleep(time.Second)
		if runs := key.runs.Load(); runs != 1 {
			t.Errorf("%d commands ran, want the transaction to stop after the first", runs)
		}
	})
}

// testSlowRead sends the named read command in each of the slowForms, and calls write while the
// read is blocked.
func testSlowRead(t *testing.T, c *resptest.Client, named *command.Spec, a, b string, write func()) {
	for _, form := range slowForms() {
		key := newSlowKey(a)
		read, spec := buildRead(t, named, key.name)
		if strings.HasPrefix(form, "EVAL") && spec.Flags&command.FlagNoScript != 0 {
			continue
		}
		// GET serves a missing key or a small string without calling the function that blocks.
		if spec.Tag == command.TagGet {
			c.WantWords(fmt.Sprint(budget.Prompt+1), fmt.Sprint("SETRANGE ", key.name, " ", budget.Prompt, " x"))
		}
		// A cheap read such as HGET stays in its transaction's log entry unless the transaction has
		// many reads, so add some. TestWork_BoundsTheTimeOfEveryCommand shows that only the size of
		// its reply can make such a read slow.
		if strings.HasPrefix(form, "MULTI;INCR") && !spec.IsLongRead() {
			read += strings.Repeat(";GET $aown", 32)
		}
		lines := strings.NewReplacer("$a", a, "$b", b).Replace(strings.ReplaceAll(form, "$r", read))
		if reply := key.during(t, c, lines, write); strings.Contains(reply, "work-limit") {
			t.Errorf("%s returned %s, want no error about work-limit", lines, reply)
		}
	}
}

// testLongReadSnapshot checks that a long read returns the values as of its start, and that later
// commands on its connection wait for it.
func testLongReadSnapshot(t *testing.T, slow, other *resptest.Client, a string) {
	key := newSlowKey(a)
	expand := strings.NewReplacer("$a", a, "$k", key.name).Replace
	other.WantWords("100003", expand("SETRANGE $along 100000 old"))
	other.WantWords("1000", expand("RPUSH $atree")+strings.Repeat(" old", 1000))
	other.WantWords("1", expand("HSET $apacked f old"))
	const reads = "MULTI;EXISTS $k;GETRANGE $along -3 -1;LINDEX $atree 500;HGET $apacked f;LLEN $anew;EXEC"
	got := key.during(t, slow, expand(reads), func() {
		slow.Send(expand("LLEN $anew"))
		other.WantWords("100003", expand("SETRANGE $along 100000 new"))
		other.WantWords("OK", expand("LSET $atree 500 new"))
		other.WantWords("0", expand("HSET $apacked f new"))
		other.WantWords("OK", "FLUSHALL")
		other.WantWords("1", expand("RPUSH $anew x"))
	})
	got += " " + resptest.Words(slow.Receive())
	// The first five words are EXEC's results, all from before the concurrent writes. The final 1
	// comes from the later LLEN, which sees them.
	if want := "0 old old old 0 1"; got != want {
		t.Errorf("the long read and the next command returned %q, want %q", got, want)
	}
	other.WantWords("1", expand("DEL $anew"))
}

// testSlowListing checks that a restricted user's slow script that depends on all keys is aborted soon
// after any kind of write starts waiting for it.
func testSlowListing(t *testing.T, slow, other *resptest.Client, a, b string) {
	other.WantWords("OK", "ACL SETUSER reader on >secret +@all %R~*")
	slow.WantWords("OK", "AUTH reader secret")
	for _, write := range []string{"SET " + a + "x 1", "MSET " + a + "x 1 " + b + "x 1"} {
		key := newSlowKey(a)
		script := `EVAL_RO "redis.call('DBSIZE') return redis.call('GET', KEYS[1])" 1 ` + key.name
		reply := key.during(t, slow, script, func() {
			began := time.Now()
			other.WantWords("OK", write)
			if took := time.Since(began); took > 3*reserve.Brief {
				t.Errorf("%s waited for %v, want at most %v", write, took, 3*reserve.Brief)
			}
		})
		// In a cluster, the script may instead run again and succeed.
		if strings.Contains(reply, "ERR") && !strings.Contains(reply, "nothing was written") {
			t.Errorf("with a concurrent %s, the script returned %s; want success or an error that "+
				"nothing was written", write, reply)
		}
	}
}

func TestSlowRequest_AtAnotherNodeDoesNotStopTheCoordinator(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// Start two nodes that each store different partitions. The coordinator is the node that
		// commits transactions across partitions, and c.tag returns a hash tag for the keys of one
		// node.
		c := startSharded(t, 2, withSlowKeys(t))
		addr := c.Nodes()[c.coordinator].Addr()
		slow := dialRESP3(t, addr)
		other := dialRESP3(t, addr)
		key := newSlowKey(c.tag(1))
		other.WantWords("900001", "SETRANGE "+key.name+" 900000 x") // too large to fetch
		lines := "MULTI;INCR " + c.tag(0) + "own;BITCOUNT " + key.name + ";EXEC"
		got := key.during(t, slow, lines, func() {
			for range 20 { // the coordinator retries its request during this time
				otherWrites(other, c.tag(1), c.tag(0))()
				time.Sleep(100 * time.Millisecond)
			}
		})
		// INCR returns 1, and BITCOUNT counts the four bits that are set in "x".
		if runs := key.runs.Load(); got != "1 4" || runs != 1 {
			t.Errorf(`EXEC = %q after %d runs, want "1 4" after one run`, got, runs)
		}
	})
}

func TestSlowTransaction_IsAbortedIfAnotherWaitsForItsKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := startPort(t, "Redis Cluster port", "{a}", withSlowKeys(t))
		slow := dialRESP3(t, addr)
		other := dialRESP3(t, addr)
		key := newSlowKey("{a}")
		got := key.during(t, slow, "MULTI;INCR {a}n;LRANGE "+key.name+" 0 -1;INCR {a}n;EXEC", func() {
			other.Send(`EVAL "return redis.call('INCR', KEYS[1])" 1 {a}n`)
			time.Sleep(6 * time.Second)
		})
		// A counter of 1 shows that the aborted transaction's INCR was discarded.
		if n := resptest.Words(other.Receive()); !strings.Contains(got, "ran for too long") || n != "1" {
			t.Errorf("EXEC = %q and the counter is then %s, want an aborted transaction and 1", got, n)
		}
	})
}

// SORT with patterns runs as a job, like a script, so that it does not have to take every lock
// stripe. It must still work on followers.
func TestSort_WithPatternsRunsAtEveryReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3)
		c := dialRESP3(t, cluster.Nodes()[0].Addr(), "MSET {a}w1 9 {a}w2 8")
		c.WantWords("2", "RPUSH {a}ids 1 2")
		for _, addr := range cluster.RedisClusterAddrs() {
			dialRESP3(t, addr, "READONLY").WantWords("2 1", "SORT_RO {a}ids BY {a}w*")
		}
	})
}

// A reply of this size is built in pieces, and its buffer is then used directly as the connection's
// output.
func TestLongRead_WithAHugeReplyIsComplete(t *testing.T) {
	t.Parallel()
	c := dialRESP3(t, vegadbtest.Start(t).Addr())
	c.WantWords("500001", "SETRANGE s 500000 x")
	value := strings.Repeat("\x00", 500_000) + "x"
	if got := c.Words("MGET" + strings.Repeat(" s", 20)); got+" " != strings.Repeat(value+" ", 20) {
		t.Errorf("MGET returned an incorrect reply of %d bytes, want 20 copies of the value", len(got))
	}
	c.WantWords("PONG", "PING")
}
