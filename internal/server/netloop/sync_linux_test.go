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
		t.Error("more(1) before the first sync = true, want false")
	}
	s.begin(10)
	if !s.more(1) || !s.more(8) || s.more(9) {
		t.Error("after a sync for 10 clients, want more(1) and more(8) to be true and more(9) to be false")
	}
	for range 100 {
		s.begin(1)
	}
	if s.more(1) {
		t.Error("more(1) after 100 syncs for a single client = true, want false")
	}
	s.begin(10)
	s.more(5)
	for deadline := time.Now().Add(timeout); s.more(5); {
		if time.Now().After(deadline) {
			t.Fatal("more(5) stays true although no clients arrive, want it to time out")
		}
	}
	for range 1000 {
		s.note(true)
	}
	if !s.onLoop(syncShort-1) || s.onLoop(syncShort) {
		t.Error("with only writers, want onLoop to be true below syncShort and false at syncShort")
	}
	for range 20 {
		s.note(false)
	}
	if s.onLoop(0) {
		t.Error("onLoop(0) after serving 20 readers = true, want false")
	}
}
