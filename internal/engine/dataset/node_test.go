package dataset

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/request"
)

func TestClientError_RepeatsAWriteThatWasPlannedForASingleNode(t *testing.T) {
	if err := ClientError(node.ErrClustered, request.NoSlot); err != request.ErrBusy {
		t.Errorf("got %v", err)
	}
}
