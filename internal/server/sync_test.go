//go:build linux && (integration || long)

package server

import (
	"bufio"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// TestEventLoop_ThatHangsInASyncIsTakenOver: with writers alone, the event loop syncs itself. If the disk then hangs, other
// clients are served all the same, again and again.
func TestEventLoop_ThatHangsInASyncIsTakenOver(t *testing.T) {
	disk := newStallingDisk()
	h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
	log := &countingLog{Log: h.srv.Shared.Local.Log}
	o := h.srv.Shared.DriverOptions(session.ClientPort)
	o.Log = log
	h.srv.driver = netloop.New(o, 1)
	h.listen("loops")
	writer := h.dial()
	reader := h.dial()
	replies := bufio.NewReader(writer)
	answered := func() {
		t.Helper()
		if line, err := replies.ReadString('\n'); line != "+OK\r\n" {
			t.Fatalf("the reply is %q, %v, want OK", line, err)
		}
	}
	turns := log.syncs.Load
	for range 3 {
		for before, deadline := turns(), time.Now().Add(timeout); turns() < before+10; {
			write(t, writer, "SET k v\r\n")
			answered()
			if time.Now().After(deadline) {
				t.Fatal("the loop does not sync itself")
			}
		}
		release := disk.stall()
		defer release()
		write(t, writer, "SET k v\r\n")
		h.await("the reply waits", func() bool { return h.srv.Stats().OutputBytes > 0 })
		write(t, reader, "GET absent\r\n")
		var reply [5]byte
		if _, err := io.ReadFull(reader, reply[:]); err != nil || string(reply[:]) != "$-1\r\n" {
			t.Fatalf("while the disk hangs: %q, %v", reply, err)
		}
		release()
		answered()
	}
}

// countingLog counts the syncs that an event loop does itself.
type countingLog struct {
	netloop.Log
	syncs atomic.Uint64
}

func (l *countingLog) SyncHere() bool {
	l.syncs.Add(1)
	return l.Log.SyncHere()
}
