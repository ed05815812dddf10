//go:build integration || long

package server

import (
	"bufio"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// lockPartition locks all stripes of a key's partition, as a long command does, until unlock is called.
func lockPartition(h *harness, key string) (unlock func()) {
	table := h.engine().partition([]byte(key)).Table
	table.LockAll()
	unlock = sync.OnceFunc(table.UnlockAll)
	h.t.Cleanup(unlock)
	return unlock
}

func expectLines(t *testing.T, r *bufio.Reader, want ...string) {
	t.Helper()
	for _, w := range want {
		if line, err := r.ReadString('\n'); strings.TrimSpace(line) != w {
			t.Fatalf("%q, %v; want %q", line, err, w)
		}
	}
}

func TestEventLoop_ServesOthersWhileCommandsWait(t *testing.T) {
	h := newHarness(t, harnessOptions{dir: "data", fs: newStallingDisk().fs(), policy: wal.Always,
		settings: func(c *config.Server) { c.IOThreads = 1 }})
	h.listen("loops")
	if h.engine().partition([]byte("slow")) == h.engine().partition([]byte("fast")) {
		t.Fatal("the keys must be in two partitions")
	}
	fast := h.dial()
	fastReplies := bufio.NewReader(fast)
	conns := make([]*net.TCPConn, 10)
	replies := make([]*bufio.Reader, 10)
	for i := range conns {
		conns[i] = h.dial()
		replies[i] = bufio.NewReader(conns[i])
	}
	for round := 1; round <= 3; round++ {
		unlock := lockPartition(h, "slow")
		for i, conn := range conns {
			// The commands behind the one that waits are in the loop's input buffer.
			write(t, conn, fmt.Sprintf("SET fast{fast} 1\r\nINCR {slow}%d\r\nECHO first%d\r\n", i, i))
		}
		for range 20 {
			write(t, fast, "SET fast some-other-input\r\nSTRLEN fast\r\n")
			expectLines(t, fastReplies, "+OK", ":16")
		}
		for _, conn := range conns {
			write(t, conn, "PING\r\n")
		}
		unlock()
		for i, r := range replies {
			expectLines(t, r, "+OK", fmt.Sprint(":", round), "$6", fmt.Sprint("first", i), "+PONG")
		}
	}
}

func TestEventLoop_KeepsMessagesAndKillsForADetachedSession(t *testing.T) {
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.IOThreads = 1 }})
	h.listen("loops")
	other := h.dial()
	subscriber := h.dial()
	killed := h.dial()
	otherReplies := bufio.NewReader(other)
	messages := bufio.NewReader(subscriber)
	killedReplies := bufio.NewReader(killed)
	write(t, subscriber, "HELLO 3\r\nSUBSCRIBE news\r\nPING\r\n")
	for line := ""; line != "+PONG\r\n"; {
		var err error
		if line, err = messages.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	unlock := lockPartition(h, "slow")
	write(t, subscriber, "EXISTS slow\r\n")
	write(t, killed, "EXISTS slow\r\n")
	h.await("both commands wait for the lock", func() bool {
		stacks := make([]byte, 4<<20)
		return strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "(*Connection).Input") == 2
	})
	write(t, other, "PUBLISH news a\r\nPUBLISH news b\r\nCLIENT KILL ADDR "+killed.LocalAddr().String()+"\r\n")
	expectLines(t, otherReplies, ":1", ":1", ":1")
	unlock()
	expectLines(t, messages, ":0", ">3", "$7", "message", "$4", "news", "$1", "a", ">3", "$7", "message", "$4", "news", "$1", "b")
	for {
		if _, err := killedReplies.ReadString('\n'); err != nil {
			if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
				t.Error("the killed connection is still open")
			}
			return
		}
	}
}
