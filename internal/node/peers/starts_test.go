package peers

import (
	"log/slog"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// Someone starts an old copy of a node, such as a cloned machine, while the original is running. If
// the copy were admitted again, each of its connections would replace the original's.
func TestStarts_KeepsRejectingACopyWhileTheOriginalRuns(t *testing.T) {
	const original, clone = 1, 2 // boot IDs
	s := &Starts{
		Local:    Local{Dir: new(datadir.Dir), Logger: slog.New(slog.DiscardHandler)},
		file:     startsFile{Seen: map[string]mark{}},
		rejected: map[ring.NodeID]rejection{},
	}
	node := ring.NodeID{1}
	greet := func(boot uint64) error { return s.checkGreeting(node, boot, startsFrame([]mark{{Boot: boot}})) }
	for _, boot := range []uint64{original, clone, original} {
		if err := greet(boot); (err != nil) != (boot == clone) {
			t.Fatalf("checkGreeting(boot %d) = %v, want an error only for the copy", boot, err)
		}
	}
	if err := s.admit(node, clone); err == nil {
		t.Error("admit(the copy) = nil after the original has reconnected, want a rejection")
	}
	if s.rejects(node) {
		t.Error("rejects(node) = true while the original is connected, want false")
	}
}
