//go:build integration || long

package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests Client.Feed, which delivers every committed write of a cluster as a transaction
// of Redis commands. The feed is read from the change log that each partition keeps on disk, and
// its position is a string from which a later feed can resume.
//
// The tests use real nodes, which vegadbtest starts in the test process. bubble.Test gives them a
// fake clock and a simulated network.

// A feedTester writes to a cluster and reads the resulting change feed.
type feedTester struct {
	*testing.T
	c    *Client
	feed *Feed
}

// newFeedTester connects to the given addresses and opens a feed that resumes after position, or
// starts at the current end if position is empty.
func newFeedTester(t *testing.T, position string, addresses ...string) *feedTester {
	c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: addresses, Timeout: time.Minute})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	var options []Option
	if position != "" {
		options = append(options, After(position))
	}
	feed, err := c.Feed(t.Context(), options...)
	must(t, err)
	return &feedTester{t, c, feed}
}

// do executes a command given as a line of space-separated words.
func (u *feedTester) do(line string) {
	u.Helper()
	words := strings.Split(line, " ")
	var args []any
	for _, word := range words[1:] {
		args = append(args, word)
	}
	if _, err := u.c.Do(u.Context(), words[0], args...); err != nil && !errors.Is(err, ErrNotFound) {
		u.Fatalf("Do(%.80s) returned %v, want success", line, err)
	}
}

// next returns the next transaction from the feed.
func (u *feedTester) next() (t FeedTransaction) {
	u.Helper()
	ctx, cancel := context.WithTimeout(u.Context(), 2*time.Minute)
	defer cancel()
	for t, err := range u.feed.Transactions(ctx) {
		must(u.T, err)
		return t
	}
	return t
}

// expect checks that the next transaction consists of the given commands, in any order. Each is
// written as a database number (-1 for all databases) followed by the command, such as "0 SET a 1".
// The want list must be sorted.
func (u *feedTester) expect(want ...string) {
	u.Helper()
	var got []string
	for _, c := range u.next().Commands {
		got = append(got, fmt.Sprintf("%d %s", c.Database, bytes.Join(c.Args, []byte(" "))))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		u.Fatalf("got %.80q\nwant %.80q", got, want)
	}
}

// onDisk configures a node to store four partitions in dir. An in-memory node keeps no change log.
func onDisk(dir string) func(*vegadb.Config) {
	return func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = dir
		c.Fsync = "never"
		c.Partitions = 4
	}
}

// scriptOnAB increments its first key, attempts a SET NX on it that has no effect, and pops a
// member from the set in its second key. The test passes "a" and "b" as the keys. With four
// partitions, the keys "a", "b", "c" and "d" each belong to a different partition.
const scriptOnAB = "redis.call('incr',KEYS[1]);redis.call('set',KEYS[1],0,'nx');redis.call('spop',KEYS[2])"

func TestFeed_DeliversWholeTransactionsAcrossARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		node := vegadbtest.Start(t, onDisk(dir))
		u := newFeedTester(t, "", node.Addr())
		start := u.feed.Position()
		// Each step holds a command and the transaction that the feed must deliver for it, in the
		// format of expect. A nil want means that the command changes nothing and must not appear.
		steps := []struct {
			line string
			want []string
		}{
			{"hset h f v", []string{"0 HSET h f v"}},
			{"mset a 1 c 2 d 3", []string{"0 SET a 1", "0 SET c 2", "0 SET d 3"}},
			{"set a 5 nx", nil},
			{"move h 3", []string{"0 MOVE h 3"}},
			{"swapdb 3 4", []string{"-1 SWAPDB 3 4"}},
			{"sadd b x", []string{"0 SADD b x"}},
			// The feed reports a script's effects: a goes from 1 to 2, and popping its only member
			// deletes b.
			{"eval " + scriptOnAB + " 2 a b", []string{"0 DEL b", "0 SET a 2"}},
			{"flushall", []string{"-1 FLUSHALL"}},
		}
		for _, step := range steps {
			if u.do(step.line); step.want != nil {
				u.expect(step.want...)
			}
		}
		end := u.feed.Position()
		vegadbtest.Stop(t, node)

		// Restart the node and replay the feed from the start. It must deliver transactions of the
		// same sizes and end at the same position.
		u = newFeedTester(t, start, vegadbtest.Start(t, onDisk(dir)).Addr())
		var got, want []string
		for _, step := range steps {
			if step.want != nil {
				want = append(want, fmt.Sprint(len(step.want)))
				got = append(got, fmt.Sprint(len(u.next().Commands)))
			}
		}
		slices.Sort(got) // independent writes to different partitions are not ordered
		if slices.Sort(want); !slices.Equal(got, want) || u.feed.Position() != end {
			t.Errorf("after the restart, transaction sizes = %v, want %v; position = %s, want %s",
				got, want, u.feed.Position(), end)
		}
	})
}

// A large list is renamed to a key in another partition and then deleted. The feed must still
// deliver the list's contents, as a RESTORE command.
func TestFeed_DeliversACollectionThatIsLoggedByReference(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		u := newFeedTester(t, "", vegadbtest.Start(t, onDisk(t.TempDir())).Addr())
		u.do("rpush a" + strings.Repeat(" element", 3000))
		u.next()
		u.do("rename a b")
		u.do("del b") // the change log must still contain the value
		commands := u.next().Commands
		i := slices.IndexFunc(commands, func(c FeedCommand) bool { return c.Name() == "RESTORE" })
		if len(commands) != 2 || i < 0 {
			t.Fatalf("got %d commands with RESTORE at index %d, want 2 commands including a RESTORE",
				len(commands), i)
		}
		_, err := u.c.DoKey(t.Context(), []byte("b"), commands[i].Args, false, 2)
		must(t, err)
		if n, err := u.c.List("b").Len(t.Context()); n != 3000 {
			t.Errorf("Len() of the restored list = %d, %v, want 3000", n, err)
		}
	})
}

func TestFeed_DeliversAValueLargerThanOneReply(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		u := newFeedTester(t, "",
			vegadbtest.Start(t, onDisk(t.TempDir()), func(c *vegadb.Config) { c.MaxValueBytes = 6 << 20 }).Addr())
		large := strings.Repeat("0123456789", 500_000)
		for _, value := range []string{"before", large, "after"} {
			u.do("set b " + value)
		}
		for _, value := range []string{"before", large, "after"} {
			u.expect("0 SET b " + value)
		}
	})
}

func TestFeed_FailsIfTheChangesAreUnavailable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		u := newFeedTester(t, "",
			vegadbtest.Start(t, onDisk(t.TempDir()), func(c *vegadb.Config) { c.Partitions = 1 }).Addr())
		// A position has the form "cluster/partition:index". Try one from another cluster, and then
		// one beyond the end of partition 0's log.
		cluster, _, _ := strings.Cut(u.feed.Position(), "/")
		if _, err := u.c.Feed(t.Context(), After("00000000/0:0")); !strings.Contains(fmt.Sprint(err), "from cluster 00000000") {
			t.Errorf("Feed() with a position from another cluster returned %v, want an error that "+
				"names that cluster", err)
		}
		feed, err := u.c.Feed(t.Context(), After(cluster+"/0:99"))
		must(t, err)
		for _, err := range feed.Transactions(t.Context()) {
			if !errors.Is(err, ErrCompacted) || !strings.Contains(err.Error(), "ahead of the partition's log") {
				t.Errorf("Transactions() from a future position yielded %v, want ErrCompacted for a "+
					"position ahead of the log", err)
			}
		}
		c, err := Open(t.Context(), Options{Dial: bubble.Dialer(t), Addresses: []string{vegadbtest.Start(t).Addr()}})
		must(t, err)
		defer c.Close()
		if _, err := c.Feed(t.Context()); !strings.Contains(fmt.Sprint(err), "keeps no change log") {
			t.Errorf("Feed() on an in-memory node returned %v, want an error that it keeps no change log", err)
		}
	})
}

// Two feeds follow a three-node cluster, one directly and one through a router (VegaDB's proxy).
// Both must deliver every write while the only partition is split in two, and after node 0 has been
// stopped.
func TestFeed_ContinuesThroughASplitAndAFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 1 })
		direct := newFeedTester(t, "", cluster.Addrs()...)
		proxied := newFeedTester(t, "", inprocess.StartRouter(t, cluster.Addrs()).Addr())
		n := 0
		// write sets two keys atomically, and checks that both feeds deliver them as one
		// transaction.
		write := func() {
			n++
			direct.do(fmt.Sprintf("mset a %d b %d", n, n))
			for _, u := range []*feedTester{direct, proxied} {
				u.expect(fmt.Sprint("0 SET a ", n), fmt.Sprint("0 SET b ", n))
			}
		}
		split, err := json.Marshal(wire.AdminRequest{Op: wire.AdminSplit, Partition: new(0), Force: true})
		must(t, err)
		_, err = direct.c.Admin(t.Context(), split)
		must(t, err)
		// Write until the feed's position includes the new partition 1.
		for !strings.Contains(direct.feed.Position(), ",1:") {
			write()
		}
		write()
		must(t, cluster.Stop(t.Context(), 0))
		write()
	})
}
