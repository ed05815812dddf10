package netloop

import (
	"testing"
	"time"
)

// The test covers both of the syncer's decisions: how long to wait for more clients before a sync,
// and whether the loop should perform the sync itself.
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
	for deadline := time.Now().Add(timeout); s.more(5); {
		if time.Now().After(deadline) {
			t.Fatal("it waits for ever")
		}
	}
	for range 1000 {
		s.note(true)
	}
	if !s.onLoop(syncShort-1) || s.onLoop(syncShort) {
		t.Error("with writers alone, the loop syncs if that is quick")
	}
	for range 20 {
		s.note(false)
	}
	if s.onLoop(0) {
		t.Error("it would keep readers waiting")
	}
}
