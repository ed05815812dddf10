//go:build integration || long

package server

import (
	"bufio"
	"net"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// seconds returns the sum of a command's latencies, and its calls.
func seconds(h *harness, command string) (float64, uint64) {
	for _, c := range h.srv.Stats().Commands {
		if c.Name == command {
			return c.Latency.SumSeconds, c.Calls
		}
	}
	return 0, 0
}

func TestLatency_OfAWriteIncludesTheDisk(t *testing.T) {
	const stalled = 30 * time.Millisecond
	disk := newStallingDisk()
	h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
	h.listen("loops")
	writer := h.dial()
	reader := h.dial()
	release := disk.stall()
	defer release()
	write(t, writer, "SET k v\r\n")
	h.await("the reply waits", func() bool { return h.srv.Stats().OutputBytes > 0 })
	began := time.Now()
	write(t, reader, "GET absent\r\n")
	if line, err := bufio.NewReader(reader).ReadString('\n'); line != "$-1\r\n" {
		t.Fatalf("the reader received %q, %v, want nil", line, err)
	}
	if _, calls := seconds(h, "set"); calls != 0 {
		t.Errorf("%d writes are counted before their replies", calls)
	}
	h.await("the disk has stalled long enough", func() bool { return time.Since(began) > stalled })
	release()
	if line, err := bufio.NewReader(writer).ReadString('\n'); line != "+OK\r\n" {
		t.Fatalf("the writer received %q, %v, want OK", line, err)
	}
	writing, calls := seconds(h, "set")
	if calls != 1 || writing < stalled.Seconds() {
		t.Errorf("%d writes took %.4f s, and the disk %v", calls, writing, stalled)
	}
	if reading, calls := seconds(h, "get"); calls != 1 || reading > writing {
		t.Errorf("%d reads took %.4f s, without the disk", calls, reading)
	}
}

func TestLatency_CommandsOfTheConsoleAreNotPartOfTheLoad(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	h.listen("loops")
	here, there := net.Pipe()
	defer here.Close()
	h.srv.ServeUser(there, h.srv.Addr(), auth.Everybody())
	go here.Write([]byte("GET absent\r\n"))
	if line, err := bufio.NewReader(here).ReadString('\n'); line != "$-1\r\n" {
		t.Fatalf("the reader received %q, %v, want nil", line, err)
	}
	if s := h.srv.Stats(); s.Calls != 0 || s.Misses != 0 {
		t.Errorf("%d calls, %d misses", s.Calls, s.Misses)
	}
}
