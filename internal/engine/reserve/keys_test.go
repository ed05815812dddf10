package reserve

import (
	"runtime"
	"testing"
	"time"
)

func newTable() *Table {
	t := New(nil, func() {})
	t.SetLongest(time.Hour)
	return t
}

func reserve(r *Table, keys ...string) *Keys {
	k := &Keys{Names: map[string]bool{}}
	for _, key := range keys {
		k.Names[key] = true
	}
	r.Add(k)
	return k
}

func TestKeys_AreGrantedInOrderOfArrival(t *testing.T) {
	r := newTable()
	first := reserve(r, "a")
	both := reserve(r, "a", "b")
	late := reserve(r, "b")
	apart := reserve(r, "c")
	if !first.Granted() || both.Granted() || late.Granted() || !apart.Granted() {
		t.Fatal("only the first one and the one with other keys must be granted")
	}
	if r.OwnerOf([]byte("b"), nil) != nil {
		t.Error("a reservation that waits has stopped a write")
	}
	first.Release()
	if !both.Granted() || late.Granted() {
		t.Fatal("the second one was overtaken")
	}
	both.Release()
	if !late.Granted() {
		t.Error("the last one was not granted")
	}
}

func TestKeys_LeaveAPauseForWritesThatHaveWaited(t *testing.T) {
	const held = 200 * time.Millisecond
	r := newTable()
	first := reserve(r, "a")
	second := reserve(r, "a")
	first.since = first.since.Add(-held)
	if r.OwnerOf([]byte("a"), nil) != first {
		t.Fatal("the write did not have to wait")
	}
	released := time.Now()
	first.Release()
	for !second.Granted() {
		runtime.Gosched()
	}
	if pause := second.since.Sub(released); pause < held/4 {
		t.Errorf("the pause was %v", pause)
	}
}
