package table

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade Table.Do, the exercise of step 2, so their failure messages include advice for
// the student.

// TestMain enables hang detection, in case the student's code loops or blocks forever.
func TestMain(m *testing.M) { hang.Main(m) }

// do executes a request, and checks that the lock was released. A leaked lock would block the next
// request forever.
func do(t *testing.T, table *Table, request protocol.Request) protocol.Reply {
	t.Helper()
	reply := table.Do(request)
	if !table.mu.TryLock() {
		t.Fatalf("after %v, the table is still locked.\nUnlock it before each return, or use defer.", request)
	}
	table.mu.Unlock()
	return reply
}

func TestTable_RemembersTheLastWrite(t *testing.T) {
	table := New()
	for _, c := range []struct {
		op         protocol.Op
		key, value string
		want       string
		advice     string
	}{
		// The rows run in order on the same table. want is the formatted reply.
		{protocol.Get, "sky", "", "not found", "A key that is not in t.values has the status NotFound."},
		{protocol.Put, "sky", "blue", "OK", "A Put stores the value, and returns OK without a value."},
		{protocol.Get, "sky", "", `OK "blue"`, "A Get returns the stored value in Reply.Value."},
		{protocol.Put, "sky", "", "OK", "A Put replaces the old value."},
		{protocol.Get, "sky", "", "OK", "An empty value is still a value. Use the second result of the map lookup."},
		{protocol.Delete, "sky", "", "OK", "A Delete of an existing key returns OK."},
		{protocol.Get, "sky", "", "not found", "A Delete removes the key from the map."},
		{protocol.Delete, "sky", "", "not found", "A Delete of a missing key returns NotFound."},
		{protocol.Put, "", "blank", "OK", "The empty string is a valid key."},
		{protocol.Put, "sea", "green", "OK", "The table must be able to hold more than one key."},
		{protocol.Get, "sea", "", `OK "green"`, "The table must be able to hold more than one key."},
		{protocol.Get, "sea", "", `OK "green"`, "A Get must not modify the table."},
		{protocol.Delete, "sea", "", "OK", "A Delete returns OK without a value."},
		{protocol.Get, "", "", `OK "blank"`, "A Delete removes only its own key."},
	} {
		request := protocol.Request{Op: c.op, Key: c.key, Value: c.value}
		if got := do(t, table, request); got.String() != c.want {
			t.Fatalf("%v returned: %v; want: %s.\n%s", request, got, c.want, c.advice)
		}
	}
	if got := do(t, table, protocol.Request{Op: 99}); got.Status != protocol.Invalid {
		t.Fatalf("an unknown operation returned: %v; want the status Invalid", got)
	}
}

// whileLocked acquires lock, starts the request on several goroutines, and then releases the lock.
// It returns how many requests finished before the release, and how many returned OK.
func whileLocked(lock sync.Locker, table *Table, request protocol.Request, clients int) (early, ok int64) {
	var finished, succeeded atomic.Int64
	var started, running sync.WaitGroup
	started.Add(clients)
	lock.Lock()
	for range clients {
		running.Go(func() {
			started.Done()
			if table.Do(request).Status == protocol.OK {
				succeeded.Add(1)
			}
			finished.Add(1)
		})
	}
	started.Wait()
	// Give the requests a chance to run. Any that finishes now has ignored the lock.
	runtime.Gosched()
	early = finished.Load()
	lock.Unlock()
	running.Wait()
	return early, succeeded.Load()
}

// A locking bug shows up only when requests overlap at just the wrong moment, so this test forces
// them to overlap.
func TestTable_HoldsTheRightLockForTheWholeRequest(t *testing.T) {
	get := protocol.Request{Op: protocol.Get, Key: "sky"}
	put := protocol.Request{Op: protocol.Put, Key: "sky", Value: "blue"}
	remove := protocol.Request{Op: protocol.Delete, Key: "sky"}
	table := New()
	// Exercise every path sequentially first, so that a leaked lock is reported instead of hanging
	// the test.
	for _, request := range []protocol.Request{get, remove, put, get, remove} {
		do(t, table, request)
	}
	// Repeat the checks, because a single attempt can miss a bug.
	for range 100 {
		if early, _ := whileLocked(&table.mu, table, get, 1); early > 0 {
			t.Fatal("a Get did not wait for a writer.\nReads need a lock too, so use t.mu.RLock.")
		}
		for _, write := range []protocol.Request{put, remove} {
			if early, _ := whileLocked(table.mu.RLocker(), table, write, 1); early > 0 {
				t.Fatalf("%v did not wait for a reader.\nA write needs t.mu.Lock. RLock is not enough.", write)
			}
		}
		do(t, table, put)
		// Queue four deletes behind the lock, so that they race when it is released.
		if _, ok := whileLocked(&table.mu, table, remove, 4); ok != 1 {
			t.Fatalf("4 clients deleted the same key, and %d of them got OK; want 1.\n"+
				"Hold the write lock across both the lookup and the removal.", ok)
		}
	}
}

// If the lock is missing, the Go runtime usually aborts this test with "fatal error: concurrent map
// writes".
func TestTable_LetsOnlyOneOfManyClientsDeleteAKey(t *testing.T) {
	const keys = 10_000
	table := New()
	// Exercise every path sequentially first, so that a leaked lock does not hang the test.
	for _, op := range []protocol.Op{protocol.Get, protocol.Delete, protocol.Put, protocol.Get, protocol.Delete} {
		do(t, table, protocol.Request{Op: op, Key: "first alone"})
	}
	// Four clients put the same keys, and then all four try to delete each key. Exactly one delete
	// per key may succeed.
	var deleted atomic.Int64
	for _, op := range []protocol.Op{protocol.Put, protocol.Delete} {
		var clients sync.WaitGroup
		for range 4 {
			clients.Go(func() {
				for i := range keys {
					table.Do(protocol.Request{Op: protocol.Get, Key: fmt.Sprint(i)})
					reply := table.Do(protocol.Request{Op: op, Key: fmt.Sprint(i)})
					if op == protocol.Delete && reply.Status == protocol.OK {
						deleted.Add(1)
					}
				}
			})
		}
		clients.Wait()
	}
	if deleted.Load() != keys {
		t.Fatalf("the table had %d keys, but %d deletes returned OK.\n"+
			"Hold the write lock across both the lookup and the removal.", keys, deleted.Load())
	}
}
