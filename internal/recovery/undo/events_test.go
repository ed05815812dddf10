package undo

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests how events (flushes found in the change log) are matched with the client requests
// that the nodes recorded. The log does not say who sent a flush, so an event takes its user from
// the request that is closest in time. All times are in milliseconds.

func TestEvents_FlushWithoutARecordedRequestHasNoUser(t *testing.T) {
	var past Past
	// Only the second flush has a recorded request. It is also within maxRequestSkew of the first
	// flush, but must be matched with the closer one only.
	past.Requests = []changelog.Request{{Time: 4999, Command: "FLUSHALL", User: "bob"}}
	events := past.withUsers([]Event{
		{ID: 1, Time: time.UnixMilli(1000), Command: "FLUSHALL"},
		{ID: 2, Time: time.UnixMilli(5000), Command: "FLUSHALL"},
	})
	if len(events) != 2 || events[0].User != "" || events[1].User != "bob" {
		t.Errorf("withUsers() = %+v, want two events, the first without a user and the second by bob", events)
	}
}

func TestEvents_FailedFlushIsNotListed(t *testing.T) {
	var past Past
	// The request at time 2000 stands for a flush that failed, and so left no event in the log.
	past.Requests = []changelog.Request{{Time: 999, Command: "FLUSHALL", User: "ann"}, {Time: 2000, Command: "FLUSHALL"}}
	events := past.withUsers([]Event{{ID: 1, Time: time.UnixMilli(1000), Command: "FLUSHALL"}})
	if len(events) != 1 || events[0].User != "ann" {
		t.Errorf("withUsers() = %+v, want one event, by ann", events)
	}
}

// An undo places a retention hold on the state before its event, and the hold may itself cause a
// gap in the log. Running the same undo again must be recognized as a retry, unless there has been
// another flush since.
func TestEvents_GapDoesNotPreventRetryingAnUndo(t *testing.T) {
	var p Past
	event := &Event{Time: time.UnixMilli(1000)}
	withoutHold := p.isRerun(event)
	// An earlier undo placed a hold at the time of the event.
	p.Holds = []changelog.RetentionHold{{Hold: wire.Hold{Time: 1000}}}
	withHold := p.isRerun(event)
	// A node has since received another flush, which the gap could be hiding.
	p.Requests = []changelog.Request{{Time: 2000}}
	if flushedAgain := p.isRerun(event); withoutHold || !withHold || flushedAgain {
		t.Errorf("isRerun() = %v without a hold, %v with a hold, %v after another flush; want false, true, false",
			withoutHold, withHold, flushedAgain)
	}
}
