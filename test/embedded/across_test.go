//go:build integration || long

package embedded

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests commands, transactions, scripts and blocking operations whose keys are in
// different partitions. Unlike Redis Cluster, VegaDB's client port must execute them as a single
// Redis server would. TestPartitions_AreInvisibleOnTheClientPort runs the test*Across functions
// against several ports of one cluster.
//
// In commands and replies, $a, $b, $c and $d stand for keys in four different partitions.

// spread is the fixture for tests whose keys span several partitions. It connects to one port of a
// cluster with 12 partitions.
type spread struct {
	*testing.T
	cluster *vegadb.DevCluster
	addr    string
	// c is connected to the port under test, and other to the first node.
	c, other *resptest.Client
	keys     *strings.Replacer
}

const spreadPartitions = 12

// keyInPartition returns a key that starts with prefix and belongs to the given partition.
func keyInPartition(prefix string, partition int) string {
	slots := ring.Even(spreadPartitions)
	for i := 0; ; i++ {
		if key := prefix + strconv.Itoa(i); slots.Of([]byte(key)) == partition {
			return key
		}
	}
}

// expand replaces the key placeholders in line. $a through $d are keys in four different
// partitions, and $A is in the same partition as $a but in a different slot. $* is a pattern that
// matches all of these keys.
func (s *spread) expand(line string) string { return s.keys.Replace(line) }

// expect takes alternating commands and expected replies, and checks each pair on c.
func (s *spread) expect(c *resptest.Client, steps ...string) {
	s.Helper()
	for step := range slices.Chunk(steps, 2) {
		c.WantWords(s.expand(step[1]), s.expand(step[0]))
	}
}

// awaitWaiters waits until the leaders report a total of n keys that blocking commands are waiting
// for.
func (s *spread) awaitWaiters(n int) {
	s.Helper()
	var nodes []*resptest.Client
	for _, addr := range s.cluster.RedisClusterAddrs() {
		nodes = append(nodes, dialRESP3(s.T, addr))
	}
	soon(s.T, strconv.Itoa(n), func() string {
		total := 0
		for _, node := range nodes {
			_, rest, _ := strings.Cut(node.Words("INFO clients"), "total_blocking_keys:")
			count, _ := strconv.Atoi(strings.Fields(rest)[0])
			total += count
		}
		return strconv.Itoa(total)
	})
}

// keepLeadersSpread spreads the leaders across the nodes and waits until they have moved, because a
// Redis Cluster port rejects plain commands during a leadership transfer.
func keepLeadersSpread(t *testing.T, cluster *vegadb.DevCluster) {
	admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
	if reply, err := admin.Admin(t.Context(), []byte(`{"op":"settings","key":"leaders","value":"spread"}`)); err != nil {
		t.Fatalf("setting leaders to spread returned %s, %v; want success", reply, err)
	}
	if err := cluster.WaitSettled(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestPartitions_AreInvisibleOnTheClientPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// The short suite uses three nodes, and the long suite also five.
		for _, nodes := range suite.Size([]int{3}, []int{3, 5}) {
			cluster := vegadbtest.StartCluster(t, nodes, inprocess.StandaloneIfAlone(nodes), func(c *vegadb.Config) {
				c.Partitions = spreadPartitions
			})
			keepLeadersSpread(t, cluster)
			router := inprocess.StartRouter(t, cluster.Addrs()).Addr()
			ports := map[string]string{"last node": cluster.Nodes()[nodes-1].Addr()}
			for i, node := range cluster.Nodes() {
				// Only the leader of $a's partition replies 0 on its Redis Cluster port. The others
				// redirect. The short suite tests that leader and the last node.
				leadsA := dialRESP3(t, node.RedisClusterAddr()).Words("EXISTS "+keyInPartition("a", 1)) == "0"
				if leadsA || suite.Long {
					ports[fmt.Sprint("node ", i)] = node.Addr()
				}
			}
			if suite.Long {
				ports["router"] = router
			}
			tests := map[string]func(*spread){
				"commands":         testCommandsAcross,
				"transactions":     testTransactionsAcross,
				"WATCH":            testWatchAcross,
				"script order":     testScriptOrderAcross,
				"blocking":         testBlockingAcross,
				"no element lost":  testNoElementLostAcross,
				"tracking":         testTrackingAcross,
				"reads are atomic": testAtomicReadsAcross,
			}
			for _, port := range slices.Sorted(maps.Keys(ports)) {
				for name, test := range tests {
					bubble.Step(t, fmt.Sprintf("%d nodes/%s/%s", nodes, port, name), func(t *testing.T) {
						test(newSpread(t, cluster, ports[port]))
					})
				}
			}
			bubble.Step(t, fmt.Sprint(nodes, " nodes/Go client"), func(t *testing.T) {
				testGoClientAcross(newSpread(t, cluster, cluster.Addrs()[0]))
			})
			bubble.Step(t, fmt.Sprint(nodes, " nodes/Go client through a router"), func(t *testing.T) {
				testGoClientAcross(newSpread(t, cluster, router))
			})
		}
	})
}

func newSpread(t *testing.T, cluster *vegadb.DevCluster, addr string) *spread {
	prefix := fmt.Sprint(time.Now().UnixNano(), ":") // gives each subtest its own keys
	return &spread{
		T: t, cluster: cluster, addr: addr,
		c: dialRESP3(t, addr), other: dialRESP3(t, cluster.Nodes()[0].Addr()),
		keys: strings.NewReplacer("$a", keyInPartition(prefix+"a", 1), "$A", keyInPartition(prefix+"A", 1),
			"$b", keyInPartition(prefix+"b", 5), "$c", keyInPartition(prefix+"c", 6),
			"$d", keyInPartition(prefix+"d", 11), "$*", prefix+"*"),
	}
}

func testCommandsAcross(s *spread) {
	s.expect(s.c,
		"MSET $a 1 $b 2", "OK",
		"MSETNX $c 3 $b 4", "0",
		"RENAME $b $c", "OK",
		"MGET $a $b $c", "1 nil 2",
		"EXISTS $a $b $c $a", "3",
		"DEL $a $b $c", "2")
	s.expect(s.other, "SADD $a x y", "2", "SADD $b y z", "2", "RPUSH $d $c", "1")
	s.expect(s.c,
		"SINTER $a $b", "y",
		"SUNIONSTORE $c $a $b", "3",
		"SMOVE $a $b x", "1",
		// The script concatenates the sizes of the two sets, 1 and 3.
		`EVAL_RO "return redis.call('SCARD', KEYS[1]) .. redis.call('SCARD', KEYS[2])" 2 $a $b`, "13",
		"SORT $d BY nosort GET * STORE $b", "1")
}

func testTransactionsAcross(s *spread) {
	s.expect(s.c,
		"MULTI", "OK", "INCR $a", "QUEUED", "EXEC", "1",
		"MULTI", "OK", "DEL $b", "QUEUED", "EXEC", "0", // some of these partitions are led by other nodes
		"MULTI", "OK", "DEL $c", "QUEUED", "EXEC", "0",
		"MULTI", "OK", "DEL $d", "QUEUED", "EXEC", "0",
		"MULTI", "OK", "INCR $a", "QUEUED", "RPUSH $b x", "QUEUED", "EXEC", "2 1",
		"MULTI", "OK", "GET $a", "QUEUED", "LLEN $b", "QUEUED", "EXEC", "2 1",
		"MULTI", "OK", "DEL $b", "QUEUED", "KEYS $*", "QUEUED", "EXEC", "1 $a",
		"MULTI", "OK", "INCR $a", "QUEUED", `EVAL "return redis.call('INCR', ARGV[1])" 0 $c`, "QUEUED", "EXEC", "3 1")
}

// Between WATCH and EXEC, another client runs the commands in each table row. EXEC must return nil
// if they touched a watched key, even if the key ends up in its original state.
func testWatchAcross(s *spread) {
	for _, test := range []struct {
		meanwhile []string
		want      string
	}{
		// $a, $b and $c are watched, but $d is not. Each command is followed by its reply.
		{[]string{"SET $d 1", "OK"}, "OK"},
		{[]string{"SET $a 1", "OK"}, "nil"},
		{[]string{"SET $b 1", "OK", "DEL $b", "1"}, "nil"},
		{[]string{"MSET $c 1 $d 1", "OK", "DEL $c $d", "2"}, "nil"},
	} {
		s.expect(s.other, "SET $a 0", "OK")
		s.expect(s.c, "WATCH $a $b", "OK", "WATCH $c", "OK", "GET $a", "0", "GET $c", "nil")
		s.expect(s.other, test.meanwhile...)
		s.expect(s.c, "MULTI", "OK", "SET $d 2", "QUEUED", "EXEC", test.want)
	}
}

// Some scripts in the pipeline turn out to need the coordinator, because they access another
// partition. Later scripts must not overtake them.
func testScriptOrderAcross(s *spread) {
	// Embedding the key prefix in a comment ensures that no node has cached the scripts.
	const push = `EVAL "%s return redis.call('RPUSH', KEYS[1], ARGV[1]) -- %s" 1 $a %d $b`
	var lines []string
	for i := range 40 {
		first := ""
		if i%10 == 3 {
			first = "redis.call('INCR', ARGV[2])"
		}
		lines = append(lines, s.expand(fmt.Sprintf(push, first, "$*", i)))
	}
	s.c.SendAll(lines...)
	for i := range lines {
		if got := resptest.Words(s.c.Receive()); got != strconv.Itoa(i+1) {
			s.Fatalf("script %d returned %s, want its position in the pipeline, counting from 1", i, got)
		}
	}
	// Scripts 3, 13, 23 and 33 incremented $b, and each must have done so exactly once.
	s.expect(s.other, "GET $b", "4")
}

// Each row has a blocking command, the number of keys that it waits for, the command that wakes it
// and that command's reply, and the reply that the blocked client must receive.
func testBlockingAcross(s *spread) {
	s.expect(s.other, "RPUSH $a 1", "1", "RPUSH $b 2", "1")
	s.expect(s.c, "BLPOP $a $b 0", "$a 1", "BLPOP $a $b 0", "$b 2", "BLPOP $a $b 0.01", "nil")
	for _, test := range []struct {
		waits           string
		keys            int
		then, thenReply string
		want            string
	}{
		{"BLPOP $a $b $A 0", 3, "RPUSH $A x", "1", "$A x"},
		{"BRPOP $a $b 0", 2, "RPUSH $b x", "1", "$b x"},
		{"BLMPOP 0 3 $a $b $A LEFT COUNT 2", 3, "RPUSH $b x y", "2", "$b x y"},
		{"BLMOVE $a $b LEFT LEFT 0", 1, "RPUSH $a x", "1", "x"},
		// This row renames the list that the previous row created.
		{"BLPOP $c $a 0", 2, "RENAME $b $c", "OK", "$c x"},
		{"BZPOPMIN $a $b 0", 2, "ZADD $b 1 x", "1", "$b x 1"},
		{"XREAD BLOCK 0 STREAMS $a $b $ $", 2, "XADD $b 1-1 f v", "1-1", "$b 1-1 f v"},
	} {
		s.awaitWaiters(0)
		s.c.Send(s.expand(test.waits))
		s.awaitWaiters(test.keys)
		s.expect(s.other, test.then, test.thenReply)
		s.c.WantMessages(s.expand(test.want))
	}
	s.expect(s.other, "XGROUP CREATE $a g $ MKSTREAM", "OK", "XGROUP CREATE $b g $", "OK")
	s.awaitWaiters(0)
	s.c.Send(s.expand("XREADGROUP GROUP g me BLOCK 0 STREAMS $a $b > >"))
	s.awaitWaiters(2)
	s.expect(s.other, "XADD $b 2-1 f v", "2-1")
	s.c.WantMessages(s.expand("$b 2-1 f v"))
}

// Several workers pop from three lists with a timeout. Every pushed element must be received
// exactly once.
func testNoElementLostAcross(s *spread) {
	const workers, perWorker = 4, 10
	popped := make([][]string, workers)
	var work sync.WaitGroup
	for i := range workers {
		worker := dialRESP3(s.T, s.addr)
		work.Go(func() {
			for len(popped[i]) < perWorker {
				// The short timeout makes timeouts race with arriving elements.
				if reply := worker.Words(s.expand("BLPOP $a $b $c 0.005")); reply != "nil" {
					popped[i] = append(popped[i], reply)
				}
			}
		})
	}
	var want []string
	for i := range workers * perWorker {
		want = append(want, s.expand(fmt.Sprintf("$%c %d", 'a'+i%3, i)))
		s.other.Words("RPUSH " + want[i])
	}
	work.Wait()
	slices.Sort(want)
	if got := slices.Sorted(slices.Values(slices.Concat(popped...))); !slices.Equal(got, want) {
		s.Errorf("popped %q, want %q", got, want)
	}
}

func testTrackingAcross(s *spread) {
	s.expect(s.c, "CLIENT TRACKING ON", "OK", "MGET $a $b $c", "nil nil nil")
	s.expect(s.other, "MSET $d 1 $b 1", "OK")
	suite.EventuallySucceeds(s.T, func() error {
		// Reading a reply also collects the push messages that precede it.
		s.c.Words("PING")
		// An invalidation without a key tells the client to discard its whole cache, which is also
		// correct.
		if !slices.Contains(s.c.Pushes, s.expand("invalidate $b")) && !slices.Contains(s.c.Pushes, "invalidate nil") {
			return fmt.Errorf("pushes = %q, want an invalidation", s.c.Pushes)
		}
		return nil
	})
}

// One client repeatedly sets three keys to the same value. A concurrent MGET must never see a mix
// of values.
func testAtomicReadsAcross(s *spread) {
	writes := suite.Size(20, 300)
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() {
		for i := 1; i <= writes; i++ {
			s.other.Words(s.expand(fmt.Sprintf("MSET $a %d $b %[1]d $d %[1]d", i)))
		}
	})
	for last := ""; last != strconv.Itoa(writes); {
		values := strings.Fields(s.c.Words(s.expand("MGET $a $b $d")))
		if last = values[0]; len(values) != 3 || len(slices.Compact(slices.Clone(values))) != 1 {
			s.Fatalf("MGET = %q, want three equal values", values)
		}
	}
}

func testGoClientAcross(s *spread) {
	ctx := s.Context()
	db, err := client.Open(ctx, client.Options{Dial: bubble.Dialer(s), Addresses: []string{s.addr}})
	if err != nil {
		s.Fatal(err)
	}
	defer db.Close()
	a := s.expand("$a")
	b := s.expand("$b")
	c := s.expand("$c")
	d := s.expand("$d")
	// check(call)(want) asserts that the call succeeded and that its result prints as want.
	check := func(got any, err error) func(want string) {
		return func(want string) {
			s.Helper()
			if fmt.Sprint(got) != want || err != nil {
				s.Fatalf("got %v, %v; want %s", got, err, want)
			}
		}
	}
	session := client.WithConsistency(client.SessionReads)
	check(db.Do(ctx, "MSET", a, 1, b, 2))("OK")
	check(db.Do(ctx, "MGET", a, b, session))("[1 2]")
	for i := range 3 { // the client has cached the script after the first call
		check(db.Do(ctx, "EVAL", "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])", 1, a, b))(fmt.Sprint(3 + i))
		check(db.Do(ctx, "GET", b, session))(fmt.Sprint(3 + i))
	}
	check(db.Do(ctx, "DEL", a, b))("2")

	check(db.List(a).PushRight(ctx, "x", "y"))("2")
	// Another client pops the element that the first attempt has read, so the transaction must run
	// again and see "y".
	attempts := 0
	err = db.Transact(ctx, func(tx *client.Txn) error {
		first, err := tx.List(a).At(ctx, 0)
		attempts++
		if attempts == 1 {
			s.expect(s.other, "LPOP $a", "x")
		}
		tx.List(b).PushRight(first)
		tx.Set(c).Add(first)
		return err
	})
	check(attempts, err)("2")
	check(db.Set(d).Union(ctx, c))("[y]")
	check(db.List(b).PopLeftTo(ctx, a))("y")

	// A blocking move between partitions must wake up when its source list receives an element.
	moved := make(chan error)
	go func() {
		_, err := db.List(b).PopLeftTo(ctx, a, client.WithWait())
		moved <- err
	}()
	s.awaitWaiters(1)
	s.expect(s.other, "RPUSH $b z", "1")
	waitErr := <-moved
	all, err := db.List(a).Range(ctx, 0, -1)
	check(all, errors.Join(waitErr, err))("[y y z]")
}

func TestBLPop_IsServedAfterASplitHasSeparatedItsKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) { c.Partitions = 1 })
		other := dialRESP3(t, cluster.Nodes()[0].Addr())
		// {a} hashes to the upper half of the slots, and {b} to the lower half.
		atFirst := dialRESP3(t, cluster.Addrs()[0])
		atSecond := dialRESP3(t, cluster.Addrs()[1])
		atFirst.Send("BLPOP {b}1 {a}1 0")
		atSecond.Send("BLPOP {a}2 {b}2 0")
		suite.EventuallySucceeds(t, func() error { return someNodeAwaits(t, cluster.Nodes(), 4) })

		admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		if reply, err := admin.Admin(t.Context(), []byte(`{"op":"split","partition":0,"force":true}`)); err != nil {
			t.Fatalf("split returned %s, %v; want success", reply, err)
		}
		awaitPartitions(t, admin, 2)
		other.WantWords("1", "RPUSH {a}1 x")
		atFirst.WantMessages("{a}1 x")
		other.WantWords("1", "RPUSH {b}2 y")
		atSecond.WantMessages("{b}2 y")
	})
}

func TestMulti_QueuedWriteGetsOOMAtTheClientPortOfAFullNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := dialRESP3(t, vegadbtest.StartCluster(t, 2).Nodes()[1].Addr(), "SET k v", "CONFIG SET maxmemory 1")
		soon(t, "OOM", func() string {
			c.WantWords("OK", "MULTI")
			code, _, _ := strings.Cut(c.Words("SET k w"), " ")
			c.WantWords("OK", "DISCARD")
			return code
		})
	})
}

func TestEval_ContinuesInAnotherPartitionAfterCatchingOOM(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = spreadPartitions })
		c := dialRESP3(t, cluster.Nodes()[0].Addr())
		for p := range spreadPartitions {
			c.WantWords("OK", "SET "+keyInPartition("old", p)+" 1")
		}
		for _, node := range cluster.Nodes() {
			dialRESP3(t, node.RedisClusterAddr(), "CONFIG SET maxmemory 1")
		}
		for p := range spreadPartitions {
			// Each script catches the OOM error of a SET in one partition, and then deletes one key
			// in another.
			c.WantWords("OOM 1", fmt.Sprintf(`EVAL "return {redis.pcall('SET', '%s', 1).err:sub(1, 3), redis.call('DEL', '%s')}" 0`,
				keyInPartition("new", (p+1)%spreadPartitions), keyInPartition("old", p)))
		}
	})
}
