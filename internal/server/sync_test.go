//go:build linux && (integration || long)

package server_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// An event loop serves many connections from one goroutine. When all of its clients are writing, it
// syncs the write-ahead log inline (SyncHere), which can be cheaper than waking the log's own
// goroutine. If the disk hangs during such a sync, another goroutine must take over the loop so
// that other clients are still served. The test repeats this to check that a takeover works more
// than once.
//
// The test disk blocks every fsync between Stall and release. With the policy wal.Always, the reply
// to a write waits for that fsync, and counts toward OutputBytes until it is sent.
func TestEventLoop_ThatHangsInASyncIsTakenOver(t *testing.T) {
	disk := harness.NewStallingDisk()
	h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always})
	log := &countingLog{Log: h.Server.Local.Log}
	o := h.Server.DriverOptions(session.ClientPort)
	o.Log = log
	// Use a single event loop, so that the writer and the reader share it.
	h.Server.SetDriver(netloop.New(o, 1))
	// Start the server and connect two clients over TCP. A client's Want method takes the expected
	// reply and then the command. Send and WantNext perform the two halves separately.
	listen(h, "loops")
	writer := dialRESP(h)
	reader := dialRESP(h)
	inlineSyncs := log.syncs.Load
	for range 3 {
		// Keep writing until the loop has started to sync inline, and only then stall the disk.
		for before, deadline := inlineSyncs(), time.Now().Add(harness.Timeout); inlineSyncs() < before+10; {
			writer.Want("+OK", "SET k v")
			if time.Now().After(deadline) {
				t.Fatal("timed out waiting for the event loop to sync inline")
			}
		}
		release := disk.Stall()
		defer release()
		// The loop hangs in the sync for this write. The reader can therefore be served only if
		// another goroutine takes over.
		writer.Send("SET k v")
		suite.Eventually(t, "the reply is waiting for the disk",
			func() bool { return h.Server.Stats.Snapshot().OutputBytes > 0 })
		reader.Want(nil, "GET absent")
		release()
		writer.WantNext("+OK")
	}
}

// countingLog counts the syncs that an event loop performs inline.
type countingLog struct {
	netloop.Log
	syncs atomic.Uint64
}

func (l *countingLog) SyncHere() bool {
	l.syncs.Add(1)
	return l.Log.SyncHere()
}
