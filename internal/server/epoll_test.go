//go:build linux && (integration || long)

package server_test

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check that connections do not leak file descriptors or hold much memory. They run on
// Linux only, because they inspect /proc and use raw sockets.
//
// harness.New runs a server in the test process with a fake clock. onDrivers runs a test once for
// each network driver, "loops" (event loops) and "streams" (goroutines per connection), and listen
// opens the TCP port of the server with that driver. dial opens a TCP connection to it, and stop
// shuts it down gracefully. suite.Size(a, b) is a normally, and b with the "long" build tag.

// openDescriptors returns the number of file descriptors that the process has open, and what each
// one refers to.
func openDescriptors(t *testing.T) (n int, targets []string) {
	t.Helper()
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		target, _ := os.Readlink("/proc/self/fd/" + e.Name())
		targets = append(targets, target)
	}
	return len(entries), targets
}

// This test stops the server while connections are in every possible state (idle, in the middle of
// a command, half-closed, with an unread reply, and reset), and checks that all descriptors are
// closed.
func TestEventLoop_NoDescriptorIsLeaked(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{Dir: "data", FS: vfs.NewMem(), Policy: wal.Always})
		h.Connect().Do(fmt.Sprintf("SET big %s", strings.Repeat("x", 60<<10)))
		before, _ := openDescriptors(t)
		listen(h, driver)
		var conns []io.Closer
		for i := range 200 {
			conn := dial(h)
			// The cases are: 0 idle, 1 in the middle of a command, 2 half-closed, 3 with an unread
			// reply, and 4 reset.
			switch i % 5 {
			case 1:
				write(t, conn, "*2\r\n$3\r\nGET\r\n$100\r\nhalf")
			case 2:
				write(t, conn, "SET k v\r\n")
				conn.CloseWrite()
			case 3:
				write(t, conn, "GET big\r\n")
			case 4:
				conn.SetLinger(0)
				conn.Close()
			}
			conns = append(conns, conn)
		}
		// The server may never see the connections that were reset, so do not wait for all 200.
		suite.Eventually(t, "the connections are accepted", func() bool { return h.Server.Stats.Snapshot().Accepted > 160 })
		stop(h, harness.Timeout)
		for _, conn := range conns {
			conn.Close()
		}
		suite.Eventually(t, "all descriptors are closed", func() bool {
			n, targets := openDescriptors(t)
			return n <= before || strings.Count(strings.Join(targets, " "),
				"socket:")+strings.Count(strings.Join(targets, " "), "eventfd") == 0
		})
	})
}

// This test measures the memory held by connections that have run commands and are now idle. The
// clients are raw file descriptors, so all of the measured memory belongs to the server.
func TestEventLoop_IdleConnectionIsCheap(t *testing.T) {
	const maxBytesPerConn = 8 << 10
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	// Both ends of each connection use a descriptor in this process. Leave some spare for other
	// files.
	n := min(suite.Size(1000, 2000), int(limit.Cur)/2-200)
	h := harness.New(t, harness.Options{Dir: t.TempDir(), Policy: wal.Always})
	listen(h, "loops")
	addr := &unix.SockaddrInet4{Port: int(h.Server.Addr().Port()), Addr: [4]byte{127, 0, 0, 1}}
	// Each client sends 102 commands. The last is split across two writes, so that the server may
	// have to buffer partial input.
	work := []byte(strings.Repeat("SET key value\r\n", 100) +
		"MGET a b c d\r\n*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$10\r\n01234")
	rest := []byte("56789\r\n")
	var fds []int
	defer func() {
		for _, fd := range fds {
			unix.Close(fd)
		}
	}()
	for range n {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
		if err != nil {
			t.Fatal(err)
		}
		fds = append(fds, fd)
		if err := unix.Connect(fd, addr); err != nil {
			t.Fatal(err)
		}
		for _, part := range [][]byte{work, rest} {
			if _, err := unix.Write(fd, part); err != nil {
				t.Fatal(err)
			}
		}
	}
	defer func() { t.Logf("%d of %d commands were served", h.Server.Stats.Snapshot().Calls, 102*n) }()
	suite.Eventually(t, "all commands are served", func() bool { return h.Server.Stats.Snapshot().Calls == uint64(102*n) })
	// A command is counted before the log is synced, but a connection is idle only once it has sent
	// all of its replies.
	replies := make([]byte, 101*len("+OK\r\n")+len("*4\r\n")+4*len("$-1\r\n"))
	for _, fd := range fds {
		suite.Eventually(t, "all replies have arrived", func() bool {
			got, _, _ := unix.Recvfrom(fd, replies, unix.MSG_PEEK|unix.MSG_DONTWAIT)
			return got == len(replies)
		})
	}
	active := memoryInUse()
	// Run the reaper, which frees the buffers of idle connections.
	h.Clock.Advance(2 * session.TrimAfter)
	h.Server.ReapAll(h.Server.NowMs())
	trimmed := make(chan struct{})
	// Wait for the work that the reaper has posted to each socket, by queuing a function after it.
	for _, ses := range h.Server.Connections.Open() {
		ses.Link.(*session.Connection).Socket.Do(func() { trimmed <- struct{}{} })
		<-trimmed
	}
	idle := memoryInUse()
	// Measure the baseline after closing the connections. The log's buffers have also grown, by an
	// amount that depends on the speed of the disk.
	for _, fd := range fds {
		unix.Close(fd)
	}
	fds = nil
	suite.Eventually(t, "all connections are closed", func() bool { return len(h.Server.Connections.Open()) == 0 })
	baseline := memoryInUse()
	t.Logf("%d connections hold %d bytes each when idle, and %d right after their commands",
		n, (idle-baseline)/int64(n),
		(active-baseline)/int64(n))
	if (idle-baseline)/int64(n) > maxBytesPerConn {
		t.Errorf("an idle connection holds %d bytes, want at most %d", (idle-baseline)/int64(n), maxBytesPerConn)
	}
}

// An event loop lends its spare output buffers to any connection that has work to do, and a large
// reply leaves a large spare buffer behind. A connection that has nothing to send, or whose short
// reply waits for the disk, must not keep that buffer, because nobody is charged for it. The reads
// must succeed however many writes to another key are waiting.
func TestEventLoop_WaitingConnectionDoesNotKeepALargeBuffer(t *testing.T) {
	const clients, valueBytes = 100, 100 << 10
	requests := map[string]string{"blocked": "BLPOP list 0\r\n", "incomplete": "GET", "unsynced": "SET k v\r\n"}
	for name, request := range requests {
		t.Run(name, func(t *testing.T) {
			disk := harness.NewStallingDisk()
			h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
			listen(h, "loops")
			dialRESP(h).Want("+OK", "SET", "big", strings.Repeat("x", valueBytes))
			defer disk.Stall()()
			reply := make([]byte, len(fmt.Sprintf("$%d\r\n\r\n", valueBytes))+valueBytes)
			before := memoryInUse()
			for range clients {
				conn := dial(h)
				write(t, conn, "GET big\r\n")
				if _, err := io.ReadFull(conn, reply); err != nil {
					t.Fatal(err)
				}
				received := h.Server.Stats.Snapshot().ReceivedBytes
				write(t, conn, request)
				suite.Eventually(t, "the request has arrived", func() bool {
					return h.Server.Stats.Snapshot().ReceivedBytes > received
				})
			}
			if each := (memoryInUse() - before) / clients; each > valueBytes/2 {
				t.Errorf("a waiting connection holds %d bytes, want at most %d", each, valueBytes/2)
			}
		})
	}
}

func memoryInUse() int64 {
	// It takes two collections to empty a sync.Pool, which may still refer to an earlier test's node.
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapInuse + m.StackInuse)
}
