package pipeline

import (
	"testing"
	"time"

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

// Such a bundle cannot be split, so it would be repeated in vain if its share still applied.
func TestPipeline_KeepsTheReservedReplyOfABundleInDoubt(t *testing.T) {
	d := newDriver(t, 1)
	var last Action
	d.onAction = func(action Action) { last = action }
	for range 3 {
		d.add("MULTI GET b, GET c")
	}
	d.feed()
	c := last.Call
	if c.Form != forward.Bundle || c.ReadOnly || !c.MustDiscard(mediumReply) {
		t.Fatal("the requests did not become a bundle whose share the driver enforces")
	}
	c.Result = forward.Failure(wire.UnknownOutcome, "deposed")
	d.pipeline.Receive(d.now, c)
	d.pipeline.Tick(d.now.Add(time.Second))
	c.Result = forward.Shortage(mediumReply)
	d.pipeline.Receive(d.now, c)
	d.act()
	if last.Kind != AwaitMemory {
		t.Fatalf("the last action is %d, want AwaitMemory", last.Kind)
	}
	c.Result = forward.Result{}
	d.pipeline.Resume(d.now, c)
	if c.MustDiscard(mediumReply) {
		t.Error("the reply is discarded although memory was reserved for it")
	}
}
