package optimistic

import (
	"runtime"
	"testing"
	"time"
)

func newReservations() *reservations {
	e := &Runner{}
	e.lanes = newLanes(e)
	e.reservations.init(e)
	e.reservations.longest.Store(int64(time.Hour))
	return &e.reservations
}

func reserve(r *reservations, keys ...string) *keyReservation {
	k := &keyReservation{keys: map[string]struct{}{}}
	for _, key := range keys {
		k.keys[key] = struct{}{}
	}
	r.reserveKeys(k)
	return k
}

func TestReservations_AreGrantedInOrderOfArrival(t *testing.T) {
	r := newReservations()
	first, both, late, apart := reserve(r, "a"), reserve(r, "a", "b"), reserve(r, "b"), reserve(r, "c")
	if !first.granted.Load() || both.granted.Load() || late.granted.Load() || !apart.granted.Load() {
		t.Fatal("only the first one and the one with other keys must be granted")
	}
	if r.ownerOf([]byte("b"), nil) != nil {
		t.Error("a reservation that waits has stopped a write")
	}
	r.releaseKeys(first)
	if !both.granted.Load() || late.granted.Load() {
		t.Fatal("the second one was overtaken")
	}
	r.releaseKeys(both)
	if !late.granted.Load() {
		t.Error("the last one was not granted")
	}
}

func TestReservations_LeaveAPauseForWritesThatHaveWaited(t *testing.T) {
	const held = 200 * time.Millisecond
	r := newReservations()
	first, second := reserve(r, "a"), reserve(r, "a")
	first.since = first.since.Add(-held)
	if r.ownerOf([]byte("a"), nil) != first {
		t.Fatal("the write did not have to wait")
	}
	released := time.Now()
	r.releaseKeys(first)
	for !second.granted.Load() {
		runtime.Gosched()
	}
	if pause := second.since.Sub(released); pause < held/4 {
		t.Errorf("the pause was %v", pause)
	}
}
