package netloop

import (
	"testing"
	"time"
)

// The syncer implements group commit for an event loop, and this test covers both of its decisions.
//
// The first is how long to postpone a log sync. begin(n) records a sync that served n clients, and
// shouldWait(n) reports whether to wait for more clients when n are already waiting. The second is
// whether the loop should perform the sync itself, which blocks all of its clients.
// shouldSyncOnLoop allows that only if syncs are short and nearly all recent clients were writers.
func TestEventLoop_WaitsForItsUsualClientsBeforeItSyncs(t *testing.T) {
	var s syncer
	if s.shouldWait(1) {
		t.Error("shouldWait(1) before the first sync = true, want false")
	}
	s.begin(10)
	// The loop now expects 10 clients, and waits until 90% of them have arrived.
	if !s.shouldWait(1) || !s.shouldWait(8) || s.shouldWait(9) {
		t.Error("after a sync for 10 clients, want shouldWait to be true for 1 and 8 clients and false for 9")
	}
	// After many syncs for one client, the expected number decays to 1.
	for range 100 {
		s.begin(1)
	}
	if s.shouldWait(1) {
		t.Error("shouldWait(1) after 100 syncs for a single client = true, want false")
	}
	s.begin(10)
	s.shouldWait(5)
	// Only 5 of the 10 expected clients arrive, so the wait must time out.
	for deadline := time.Now().Add(timeout); s.shouldWait(5); {
		if time.Now().After(deadline) {
			t.Fatal("shouldWait(5) stays true although no clients arrive, want it to time out")
		}
	}
	// observe(true) records a writer, whose reply had to wait for the log.
	for range 1000 {
		s.observe(true)
	}
	if !s.shouldSyncOnLoop(syncShort-1) || s.shouldSyncOnLoop(syncShort) {
		t.Error("with only writers, want shouldSyncOnLoop to be true below syncShort and false at syncShort")
	}
	// Twenty readers push the moving average of writers below the required 90%.
	for range 20 {
		s.observe(false)
	}
	if s.shouldSyncOnLoop(0) {
		t.Error("shouldSyncOnLoop(0) after serving 20 readers = true, want false")
	}
}
