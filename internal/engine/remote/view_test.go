package remote

import (
	"math"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// A job that lists keys first reserves the partition on its leader, which reports its current log
// index. A local replica that is behind that index may be missing keys. Version checks cannot
// detect a key that is missing from a listing, so catchUp must reject such a replica, even if the
// shared low watermark has been lowered in the meantime.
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
