//go:build linux

package server

import (
	"bufio"
	"io"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// TestEventLoop_ThatHangsInASyncIsTakenOver: with writers alone, the event loop syncs itself. If the disk then hangs, other
// clients are served all the same, again and again.
func TestEventLoop_ThatHangsInASyncIsTakenOver(t *testing.T) {
	disk := newStallingDisk()
	h := newHarness(t, harnessOptions{dir: "data", fs: disk.fs(), policy: wal.Always})
	h.listen("loops")
	writer, reader := h.dial(), h.dial()
	replies := bufio.NewReader(writer)
	answered := func() {
		t.Helper()
		if line, err := replies.ReadString('\n'); line != "+OK\r\n" {
			t.Fatalf("%q, %v", line, err)
		}
	}
	turns := func() (all uint64) {
		for _, l := range h.srv.driver.(*loopDriver).loops {
			all += l.syncer.disk.Steps()
		}
		return all
	}
	for range 3 {
		for before, deadline := turns(), time.Now().Add(patience); turns() < before+10; {
			write(t, writer, "SET k v\r\n")
			answered()
			if time.Now().After(deadline) {
				t.Fatal("the loop does not sync itself")
			}
		}
		release := disk.stall()
		defer release()
		write(t, writer, "SET k v\r\n")
		h.await("the reply waits", func() bool { return h.srv.Stats().OutputHeld > 0 })
		write(t, reader, "GET absent\r\n")
		var reply [5]byte
		if _, err := io.ReadFull(reader, reply[:]); err != nil || string(reply[:]) != "$-1\r\n" {
			t.Fatalf("while the disk hangs: %q, %v", reply, err)
		}
		release()
		answered()
	}
}

func TestEventLoop_WaitsForItsUsualClientsBeforeItSyncs(t *testing.T) {
	var s syncer
	if s.more(1) {
		t.Error("it waits for clients that it does not know")
	}
	s.begin(10)
	if !s.more(1) || !s.more(8) || s.more(9) {
		t.Error("it does not wait for 90% of ten clients")
	}
	for range 100 {
		s.begin(1)
	}
	if s.more(1) {
		t.Error("it still waits for clients that have gone")
	}
	s.begin(10)
	s.more(5)
	for deadline := time.Now().Add(patience); s.more(5); {
		if time.Now().After(deadline) {
			t.Fatal("it waits for ever")
		}
	}
	for range 1000 {
		s.note(true)
	}
	if !s.itself(syncShort-1) || s.itself(syncShort) {
		t.Error("with writers alone, the loop syncs if that is quick")
	}
	for range 20 {
		s.note(false)
	}
	if s.itself(0) {
		t.Error("it would keep readers waiting")
	}
}
