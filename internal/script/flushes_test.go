package script

import "testing"

// A node that was unreachable during SCRIPT FLUSH never receives the command. It only sees later
// that the cluster's flush count (Options.Flushes) has changed. It must then empty its script cache
// exactly once, and keep the scripts that are loaded afterward.
func TestCache_IsEmptiedOnceWhenTheFlushCountChanges(t *testing.T) {
	flushes := uint64(0)
	e := New(Options{Flushes: func() uint64 { return flushes }})
	before, _ := e.Load("return 1")
	flushes++
	after, _ := e.Load("return 2")
	if e.Find([]byte(before.Digest())) != nil {
		t.Error("a script loaded before the flush is still cached")
	}
	if e.Find([]byte(after.Digest())) == nil {
		t.Error("a script loaded after the flush is not cached")
	}
}
