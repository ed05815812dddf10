//go:build integration || long

package embedded

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests the two ways in which keys disappear without being deleted individually:
// expiration and FLUSHDB. An expired key must emit exactly one "expired" event, whether a command
// or the background sweeper finds it. A flush must take effect immediately and emit no events for
// its keys.
//
// bubble.Test runs a test on a simulated clock and network. resptest.Dial runs any setup commands
// that follow the address. c.Want(reply, command) sends a command and checks its reply. WantWords
// compares the reply as space-separated words. A router is a separate server that stores no data
// and forwards requests to the nodes.

// onEachTopology runs test on a standalone node and on a three-node cluster, each with one and with
// four partitions. addrs holds the address of every node, followed by the address of a router.
func onEachTopology(t *testing.T, test func(t *testing.T, addrs []string)) {
	for _, size := range [][2]int{{1, 1}, {1, 4}, {3, 1}, {3, 4}} {
		t.Run(fmt.Sprintf("%d nodes, %d partitions", size[0], size[1]), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				setPartitions := func(c *vegadb.Config) { c.Partitions = size[1] }
				var addrs []string
				if size[0] == 1 {
					addrs = []string{vegadbtest.Start(t, setPartitions).Addr()}
				} else {
					addrs = vegadbtest.StartCluster(t, size[0], setPartitions).Addrs()
				}
				test(t, append(addrs, inprocess.StartRouter(t, addrs).Addr()))
			})
		})
	}
}

// listen subscribes to the given classes of keyspace events. The returned function collects the
// events received so far, as a space-separated list for each key.
func listen(t *testing.T, addr, classes string) (events func() map[string]string) {
	c := resptest.Dial(t, addr, "CONFIG SET notify-keyspace-events K"+classes, "PSUBSCRIBE __keyspace@*")
	time.Sleep(time.Second) // wait for a router to start polling the leaders
	return func() map[string]string {
		// Wait for several sweeper passes, which could emit duplicate events.
		time.Sleep(3 * time.Second)
		c.Send("PING")
		all := map[string]string{}
		// The reply to PING marks the end of the events. m[2] is the channel, which ends with the
		// key, and m[3] is the event.
		for m := resptest.Strings(c.Receive()); m[0] == "pmessage"; m = resptest.Strings(c.Receive()) {
			_, key, _ := strings.Cut(m[2], "__:")
			all[key] = strings.TrimSpace(all[key] + " " + m[3])
		}
		return all
	}
}

func TestKeyspaceEvents_AKeyExpiresExactlyOnceWhicheverCommandFindsIt(t *testing.T) {
	const script = "EVAL %q 1 KEY"
	// Each command, in which KEY stands for an expired key, maps to the events expected after
	// "expired".
	writes := map[string]string{
		"GET KEY": "", "DEL KEY": "", "EXPIRE KEY 100": "", "SET KEY v XX": "", "LPUSHX KEY v": "", "SET KEY v PXAT 1": "",
		"SET KEY v": " set", "SET KEY v NX": " set", "INCR KEY": " incrby", "SETBIT KEY 1 1": " setbit",
		"RPUSH KEY v": " rpush", "SUNIONSTORE KEY {k}absent": "", "MSETNX KEY v {k}source v": "", "COPY {k}source KEY": " copy_to",
		"SORT {k}list BY {k}w* STORE KEY":                   " sortstore",
		"MULTI; DEL KEY; SADD KEY v; EXEC":                  " sadd",
		fmt.Sprintf(script, "redis.call('SET',KEYS[1], 1)"): " set",
		// The server first tries to run a script directly on the stored data. RANDOMKEY makes it
		// roll back that attempt and run the script again on copies, which must not emit the event
		// twice.
		fmt.Sprintf(script, "redis.call('SET',KEYS[1], 1) redis.call('RANDOMKEY')"):     " set",
		fmt.Sprintf(script, "redis.call('RANDOMKEY') return redis.call('DEL',KEYS[1])"): "",
	}
	onEachTopology(t, func(t *testing.T, addrs []string) {
		c := resptest.Dial(t, addrs[0], "SET {k}source v", "RPUSH {k}list 1")
		var listeners []func() map[string]string
		for _, addr := range addrs {
			// "A" selects all ordinary event classes.
			listeners = append(listeners, listen(t, addr, "A"))
		}
		want := map[string]string{}
		for _, write := range slices.Sorted(maps.Keys(writes)) {
			key := fmt.Sprint("{k}", len(want))
			want[key] = "set expire expired" + writes[write]
			c.Want("+OK", "SET", key, "old", "PX", 5)
			time.Sleep(6 * time.Millisecond)
			c.DoAll(strings.Split(strings.ReplaceAll(write, " KEY", " "+key), "; ")...)
		}
		for i, events := range listeners {
			if got := events(); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("listener %d received\n%v, want\n%v", i, got, want)
			}
		}
	})
}

func TestFlushDB_InATransactionHidesTheOldKeysAndCausesNoEvents(t *testing.T) {
	onEachTopology(t, func(t *testing.T, addrs []string) {
		c := resptest.Dial(t, addrs[len(addrs)-1], "SET other 1", "SELECT 1", "MSET a 1 b 1 c 1", "SET d 1 PX 2000")
		c.Want(100_001, "SETRANGE large 100000 x")
		// Listen for generic events, such as "del", and for expirations. The key d would expire
		// during the test if the flush left it behind.
		events := listen(t, addrs[0], "gx")
		watcher := resptest.Dial(t, addrs[0], "SELECT 1", "WATCH c")
		replies := c.DoAll("MULTI", "INCR a", "STRLEN large", "FLUSHDB ASYNC", "DBSIZE", "RANDOMKEY", "EXISTS a b large",
			"INCR a", "KEYS *", "APPEND b x", "DBSIZE", "EXEC")
		// These are the replies in order. After FLUSHDB's OK, the database is empty, and INCR a
		// starts again at 1.
		if got, want := resptest.Words(replies), "2 100001 OK 0 nil 0 1 a 1 2"; !strings.HasSuffix(got, "QUEUED "+want) {
			t.Errorf("EXEC = %s, want %s", got, want)
		}
		// The flush has removed the watched key, so EXEC must abort.
		resptest.Check(t, watcher.DoAll("MULTI", "EXEC"), "+OK", resptest.NilArray)
		c.WantWords("1 x nil nil", "MGET a b c large")
		c.Want(2, "DBSIZE")
		resptest.Dial(t, addrs[0]).Want("1", "GET other")
		if got := events(); len(got) > 0 {
			t.Errorf("the flush caused the events %v, want none", got)
		}
	})
}

func TestFlushDB_FreesItsMemoryForTheNextWrites(t *testing.T) {
	value := strings.Repeat("x", 64<<10)
	onEachTopology(t, func(t *testing.T, addrs []string) {
		c := resptest.Dial(t, addrs[0], "CONFIG SET maxmemory 16mb", "SET other 1", "SELECT 1")
		// Fill database 1 until the memory limit is reached. After the flush, most of that space
		// must be available to database 2.
		fits := 0
		for ; c.Do("SET", fits, value) == "+OK\r\n"; fits++ {
		}
		time.Sleep(time.Second) // wait for all nodes to report that they are full
		c.Want("+OK", "FLUSHDB ASYNC")
		c.Want("+OK", "SELECT 2")
		for i := range fits * 3 / 4 {
			c.Want("+OK", "SET", i, value)
		}
	})
}

func TestKeyspaceEvents_AKeyExpiresExactlyOnceDuringASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addrs := vegadbtest.StartCluster(t, 3).Addrs()
		admin := inprocess.Open(t, client.Options{Addresses: addrs})
		var listeners []func() map[string]string
		for _, addr := range append(addrs, inprocess.StartRouter(t, addrs).Addr()) {
			listeners = append(listeners, listen(t, addr, "x"))
		}
		c := resptest.Dial(t, addrs[0])
		want := map[string]string{}
		for i := range 400 {
			c.Want("+OK", "SET", i, "v", "PX", 1+5*i)
			want[fmt.Sprint(i)] = "expired"
		}
		time.Sleep(time.Second)
		if _, err := admin.Admin(t.Context(), []byte(`{"op":"split","partition":0}`)); err != nil {
			t.Fatal(err)
		}
		// A partition's replicas expire keys by the timestamps in its Raft log. These writes
		// advance that time, so keys keep expiring throughout the split.
		for range 200 {
			c.Want("+OK", "MSET a v b v c v d v")
			time.Sleep(5 * time.Millisecond)
		}
		for i, events := range listeners {
			if got := events(); !maps.Equal(got, want) {
				t.Errorf("listener %d received %v, want one event for each of the 400 keys", i, got)
			}
		}
	})
}
