package dataset

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

func TestClientError_RepeatsAWriteThatWasPlannedForASingleNode(t *testing.T) {
	if err := ClientError(partition.ErrClustered, request.NoSlot); err != request.ErrBusy {
		t.Errorf("got %v", err)
	}
}
