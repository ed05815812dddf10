//go:build integration || long

package server_test

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests event loop takeover. One loop serves many connections, so a command that blocks,
// for example on a lock, would stall all of them. The server therefore lets another goroutine take
// over the loop, and detaches the blocked session until its command finishes. The tests set
// IOThreads to 1 so that all connections share one loop.

// lockPartition simulates a long-running command by holding all locks of the partition (the shard
// of the keyspace) that contains key, until unlock is called. As in Redis Cluster, keys with the
// hash tag {slow} belong to the same partition as the key "slow".
func lockPartition(h *harness.Harness, key string) (unlock func()) {
	table := h.Engine.Partition([]byte(key)).Table
	table.LockAll()
	unlock = sync.OnceFunc(table.UnlockAll)
	h.T.Cleanup(unlock)
	return unlock
}

// Ten connections block on a locked partition, all on the same event loop. The loop must keep
// serving another connection, whose input must not overwrite the commands that the blocked
// connections still have buffered.
func TestEventLoop_ServesOthersWhileCommandsWait(t *testing.T) {
	h := harness.New(t, harness.Options{Dir: "data", FS: harness.NewStallingDisk().FS(), Policy: wal.Always,
		Settings: func(c *config.Server) { c.IOThreads = 1 }})
	listen(h, "loops")
	if h.Engine.Partition([]byte("slow")) == h.Engine.Partition([]byte("fast")) {
		t.Fatal("the keys \"slow\" and \"fast\" are in the same partition, want different partitions")
	}
	// dialRESP connects a client over TCP. Its SendAll method pipelines commands without waiting,
	// and WantNext checks the next replies in order.
	fast := dialRESP(h)
	conns := make([]*resptest.Client, 10)
	for i := range conns {
		conns[i] = dialRESP(h)
	}
	for round := 1; round <= 3; round++ {
		unlock := lockPartition(h, "slow")
		for i, conn := range conns {
			// The commands after the blocked INCR are still in the loop's input buffer.
			conn.SendAll("SET fast{fast} 1", fmt.Sprint("INCR {slow}", i), fmt.Sprint("ECHO first", i))
		}
		// The loop must still serve this connection. 16 is the length of "some-other-input".
		for range 20 {
			fast.SendAll("SET fast some-other-input", "STRLEN fast")
			fast.WantNext("+OK", 16)
		}
		// Input that arrives while a connection is blocked must run after its buffered commands.
		for _, conn := range conns {
			conn.Send("PING")
		}
		unlock()
		for i, conn := range conns {
			// These are the replies to SET, INCR, ECHO and PING. Each counter is incremented once
			// per round.
			conn.WantNext("+OK", round, fmt.Sprint("first", i), "+PONG")
		}
	}
}

// A session whose command is blocked on a lock is detached from its event loop. Messages and a
// CLIENT KILL that arrive during that time must take effect once the command finishes.
func TestEventLoop_KeepsMessagesAndKillsForADetachedSession(t *testing.T) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.IOThreads = 1 }})
	listen(h, "loops")
	controller := dialRESP(h)
	subscriber := dialRESP(h, "HELLO 3", "SUBSCRIBE news")
	killed := dialRESP(h)

	unlock := lockPartition(h, "slow")
	subscriber.Send("EXISTS slow")
	killed.Send("EXISTS slow")
	suite.Eventually(t, "both commands wait for the lock", func() bool {
		// A blocked command shows up as a goroutine that is inside Connection.Input.
		stacks := make([]byte, 4<<20)
		return strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "(*Connection).Input") == 2
	})
	// While both sessions are detached, publish to one and kill the other.
	controller.Want(1, "PUBLISH news a")
	controller.Want(1, "PUBLISH news b")
	controller.Want(1, "CLIENT KILL ADDR", killed.LocalAddr())

	unlock()
	// The reply to EXISTS (0) comes first, followed by the messages in order.
	subscriber.WantNext(0, resptest.Push{"message", "news", "a"}, resptest.Push{"message", "news", "b"})
	killed.WantClosed()
}
