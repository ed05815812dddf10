package script

import "testing"

// A node that was cut off during SCRIPT FLUSH learns only the new count.
func TestCache_IsEmptiedOnceWhenTheCountOfFlushesChanges(t *testing.T) {
	flushes := uint64(0)
	e := New(Options{Flushes: func() uint64 { return flushes }})
	before, _ := e.Load("return 1")
	flushes++
	after, _ := e.Load("return 2")
	if e.Find([]byte(before.Digest())) != nil {
		t.Error("a script from before the flush is still in the cache")
	}
	if e.Find([]byte(after.Digest())) == nil {
		t.Error("a script from after the flush is not in the cache")
	}
}
