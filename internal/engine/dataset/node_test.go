package dataset

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

func TestClientError_KeepsTheCauseOfBackpressure(t *testing.T) {
	err := ClientError(wal.BusyError("the cause"), request.NoSlot)
	if status, text := request.StatusOf(err); !request.IsBusy(err) || status != wire.Busy || text != "the cause" {
		t.Errorf("ClientError returned status %v and text %q, want a Busy error with the text %q",
			status, text, "the cause")
	}
}
