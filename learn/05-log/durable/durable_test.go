package durable

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade Store.write, the exercise of step 5, so their failure messages include advice
// for the student. They run on an in-memory file system, on which CrashClone simulates a power
// failure and vfs.Inject intercepts disk operations.

// TestMain enables hang detection, in case the student's code loops or blocks forever.
func TestMain(m *testing.M) { hang.Main(m) }

// open opens the store in the directory "data" on fs. It starts from an empty table and index 0, so
// the whole log is replayed.
func open(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s, err := Open(fs, "data", table.New(), 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func put(key, value string) protocol.Request {
	return protocol.Request{Op: protocol.Put, Key: key, Value: value}
}

func mustWrite(t *testing.T, s *Store, request protocol.Request) {
	t.Helper()
	if reply := s.Do(request); reply.Status != protocol.OK {
		t.Fatalf("%.30v returned: %v; want OK.\nAppend the record, sync the log, and return the table's reply.",
			request, reply)
	}
}

func TestStore_AcknowledgedWritesSurviveAPowerFailure(t *testing.T) {
	disk := vfs.NewMem()
	s := open(t, disk)
	for _, c := range []struct {
		request protocol.Request
		want    map[string]string
	}{
		// The writes run in order. want is the whole table after the write, both before and after a
		// power failure.
		{put("sky", "blue"), map[string]string{"sky": "blue"}},
		{put("sky", "grey"), map[string]string{"sky": "grey"}},
		{put("sea", "green"), map[string]string{"sky": "grey", "sea": "green"}},
		{protocol.Request{Op: protocol.Delete, Key: "sky"}, map[string]string{"sea": "green"}},
	} {
		mustWrite(t, s, c.request)
		afterCrash := disk.CrashClone(nil) // contains only data that was synced
		if got := s.table.Copy(); !maps.Equal(got, c.want) {
			t.Fatalf("after %v, the table has %v; want %v.\nExecute the request on s.table, too.", c.request, got, c.want)
		}
		s = open(t, afterCrash)
		disk = afterCrash
		if got := s.table.Copy(); !maps.Equal(got, c.want) {
			t.Fatalf("%v returned OK, but after a power failure the table has %v; want %v.\n"+
				"appendRecord only queues the record in memory. Call s.log.Sync before you reply.",
				c.request, got, c.want)
		}
	}
}

func TestStore_ReturnsRefusedIfTheAppendFails(t *testing.T) {
	s := open(t, vfs.NewMem())
	s.log.Close() // A closed log rejects records, just as a full one does.
	if reply := s.Do(put("sky", "red")); reply.Status != protocol.Refused || len(s.table.Copy()) > 0 {
		t.Fatalf("appendRecord failed, but the reply is %v and the table has %v.\n"+
			"Leave the table unchanged, and return Refused.", reply, s.table.Copy())
	}
}

func TestStore_HidesAWriteWhoseSyncFailed(t *testing.T) {
	var opened atomic.Pointer[Store]
	var lastGood atomic.Uint64 // syncs fail once the log grows past this position
	s := open(t, vfs.Inject(vfs.NewMem(), func(op vfs.Op) error {
		if s := opened.Load(); s != nil && op.Kind == vfs.OpSync && s.log.AppendedPos() > lastGood.Load() {
			return errors.New("the disk is broken")
		}
		return nil
	}))
	// Enable the fault only now, so that the syncs during Open succeed.
	lastGood.Store(s.log.AppendedPos())
	opened.Store(s)
	if reply := s.Do(put("sky", "grey")); reply.Status != protocol.Unknown {
		t.Fatalf("the fsync failed, and Do returned: %v.\n"+
			"If s.log.Sync fails, the record may or may not be on disk, so return Unknown.", reply)
	}
	if got := s.table.Copy(); len(got) > 0 {
		t.Fatalf("readers can see %v, which a restart may roll back.\nUpdate the table only after the fsync.", got)
	}
}

// The injected hook inspects the table just before the write's fsync, when the new value must not
// be visible yet.
func TestStore_HidesAWriteUntilItIsSynced(t *testing.T) {
	var opened atomic.Pointer[Store]
	var start atomic.Uint64 // the log's position before the write
	var synced, visibleEarly atomic.Bool
	s := open(t, vfs.Inject(vfs.NewMem(), func(op vfs.Op) error {
		s := opened.Load()
		// Inspect only the first fsync after the write's record was appended.
		if s != nil && op.Kind == vfs.OpSync && s.log.AppendedPos() > start.Load() && !synced.Swap(true) {
			visibleEarly.Store(len(s.table.Copy()) > 0)
		}
		return nil
	}))
	start.Store(s.log.AppendedPos())
	opened.Store(s)
	mustWrite(t, s, put("sky", "grey"))
	if visibleEarly.Load() {
		t.Fatal("readers can see the value before the fsync has finished.\n" +
			"Undoing it after an error is too late. Update the table only after the fsync.")
	}
}

func TestStore_ReturnsTheReplyOfTheTable(t *testing.T) {
	s := open(t, vfs.NewMem())
	if reply := s.Do(protocol.Request{Op: protocol.Delete, Key: "sky"}); reply.Status != protocol.NotFound {
		t.Fatalf("a Delete of a missing key returned: %v; want NotFound.\nReturn the reply of s.table.Do.", reply)
	}
}

func TestOpen_RejectsALogWhoseBeginningIsMissing(t *testing.T) {
	disk := vfs.NewMem()
	s := open(t, disk)
	if _, err := Open(disk, "data", table.New(), 0); !errors.Is(err, vfs.ErrLocked) {
		t.Fatalf("opening a second store in the same directory returned %v; want vfs.ErrLocked", err)
	}
	// Write enough to fill more than one segment, so that Truncate has something to remove.
	for i := range 10 {
		mustWrite(t, s, put(fmt.Sprint(i), strings.Repeat("x", 60_000)))
	}
	if removed, err := s.Truncate(s.Index()); removed == 0 || err != nil {
		t.Fatalf("Truncate() = %d, %v; want at least one segment removed", removed, err)
	}
	// No snapshot holds the removed writes, so recovery from index 0 must fail.
	_, err := Open(disk.CrashClone(nil), "data", table.New(), 0)
	if err == nil || !strings.Contains(err.Error(), "are missing") {
		t.Fatalf("Open of a truncated log returned %v; want an error about missing writes", err)
	}
}
