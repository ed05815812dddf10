package remote

import (
	"math"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// A listing from such a replica would lack keys, and no check of a version would notice it.
func TestView_DoesNotReadAReplicaThatIsBehindItsReservation(t *testing.T) {
	client := &Client{replicas: make([]replica, 1)}
	client.replicas[0].laggingUntil.Store(math.MaxInt64) // so no read waits for it
	empty := new(partition.Partition)
	view := client.NewView(nil)
	if !view.catchUp(empty) {
		t.Fatal("the replica is refused without a reservation")
	}
	view.stateOf(0).reservedAt = 7
	client.replicas[0].lowWatermark.Store(0) // as the late answer to a probe does
	if view.catchUp(empty) {
		t.Error("the replica at index 0 is read under a reservation at index 7")
	}
}
