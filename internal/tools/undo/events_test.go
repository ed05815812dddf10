package undo

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

func TestEvents_AFlushWhoseRequestIsLostHasNoUser(t *testing.T) {
	var past Past
	past.Requests = []changelog.Request{{Time: 4999, Command: "FLUSHALL", User: "bob"}}
	events := past.withUsers([]Event{
		{ID: 1, Time: time.UnixMilli(1000), Command: "FLUSHALL"},
		{ID: 2, Time: time.UnixMilli(5000), Command: "FLUSHALL"},
	})
	if len(events) != 2 || events[0].User != "" || events[1].User != "bob" {
		t.Errorf("the events are %+v", events)
	}
}

func TestEvents_AFailedFlushIsNoEvent(t *testing.T) {
	var past Past
	past.Requests = []changelog.Request{{Time: 999, Command: "FLUSHALL", User: "ann"}, {Time: 2000, Command: "FLUSHALL"}}
	events := past.withUsers([]Event{{ID: 1, Time: time.UnixMilli(1000), Command: "FLUSHALL"}})
	if len(events) != 1 || events[0].User != "ann" {
		t.Errorf("the events are %+v", events)
	}
}

// An undo places a retention hold on the state before its event, and the hold may itself cause a
// gap in the log. Running the same undo again must be recognized as a retry, unless there has been
// another flush since.
func TestEvents_AGapDoesNotStopTheRepetitionOfAnUndo(t *testing.T) {
	var p Past
	event := &Event{Time: time.UnixMilli(1000)}
	before := p.isRepeated(event)
	p.Holds = []changelog.RetentionHold{{Time: 1000}}
	held := p.isRepeated(event)
	p.Requests = []changelog.Request{{Time: 2000}}
	if flushedAgain := p.isRepeated(event); before || !held || flushedAgain {
		t.Errorf("without a hold: %v, with one: %v, after another flush: %v", before, held, flushedAgain)
	}
}
