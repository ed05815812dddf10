package pipeline

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// The memory is granted at once, and every attempt renews the deadline, so no time limit ends this call.
func TestPipeline_FailsACallWhoseReplyNeverFits(t *testing.T) {
	d := newDriver(t, 1)
	var last Action
	var status wire.Status
	d.onAction = func(action Action) {
		last = action
		status = action.Call.Result.Status
	}
	d.add("EVAL plain 1 c")
	d.feed()
	for need := largeReply; last.Kind != Deliver; need += largeReply {
		if need > 1000*largeReply {
			t.Fatal("the call is repeated without end")
		}
		if c := last.Call; last.Kind == AwaitMemory {
			c.Result = forward.Result{}
			d.pipeline.Resume(d.now, c)
		} else {
			c.Result = forward.Shortage(need)
			d.pipeline.Receive(d.now, c)
		}
		d.act()
	}
	if status != wire.Busy {
		t.Errorf("the call ended with %v, want BUSY", status)
	}
}
