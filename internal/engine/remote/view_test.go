//go:build integration || long

package remote

import (
	"math"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// A script that lists keys, as KEYS does, first reserves the partition, which makes its leader hold
// off other writes and report its current log index. The script then reads through a View, which
// prefers this node's replica if catchUp finds it recent enough.
//
// A replica that is behind the reservation's index may be missing keys, and the version checks at
// commit time cannot detect a key that is missing from a listing. catchUp must therefore reject
// such a replica. It cannot rely only on the low watermark, the minimum index that all Views
// require of the replica, because a late reply from the leader can lower that value.
func TestView_DoesNotReadAReplicaThatIsBehindItsReservation(t *testing.T) {
	client := &Client{replicas: make([]replica, 1)}
	client.replicas[0].laggingUntil.Store(math.MaxInt64) // do not wait for the replica
	empty := new(partition.Partition)
	view := client.NewView(nil)
	if !view.catchUp(empty) {
		t.Fatal("catchUp without a reservation = false, want true")
	}
	// The leader granted the reservation at index 7, while the empty replica is still at index 0.
	view.stateOf(0).reservedAt = 7
	client.replicas[0].lowWatermark.Store(0) // simulate a late reply to a probe
	if view.catchUp(empty) {
		t.Error("catchUp for a replica at index 0 and a reservation at index 7 = true, want false")
	}
}
