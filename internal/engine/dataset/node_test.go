package dataset

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// When the write-ahead log cannot accept a write for the moment, it returns a busy error whose text
// gives the reason. ClientError converts such internal errors to the form that clients receive. The
// result must have the status Busy, which tells the client to retry, and must keep the reason.
//
// request.NoSlot means that the request has no hash slot, which only a redirect would need.
func TestClientError_KeepsTheCauseOfBackpressure(t *testing.T) {
	err := ClientError(wal.BusyError("the cause"), request.NoSlot)
	if status, text := request.StatusOf(err); !request.IsBusy(err) || status != wire.Busy || text != "the cause" {
		t.Errorf("ClientError returned status %v and text %q, want a Busy error with the text %q",
			status, text, "the cause")
	}
}
