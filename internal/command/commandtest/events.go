package commandtest

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// eventLog is a store.Observer that records the names of keyspace events.
type eventLog struct {
	store.Observation
	names []string
	// fields lists the events that carry field names, in the form "hset a b".
	fields []string
}

// KeyChanged implements store.Observer. A change with class 0 triggers no keyspace notification, so
// its name is not recorded.
func (l *eventLog) KeyChanged(c *store.Change) {
	if c.Class != 0 {
		l.names = append(l.names, c.Event)
	}
	if len(c.Fields) > 0 {
		text := c.Event
		for field := range (&wire.Event{Fields: c.Fields}).AllFields() {
			text += " " + string(field)
		}
		l.fields = append(l.fields, text)
	}
}

func (*eventLog) Cleared()           {}
func (*eventLog) Swapped()           {}
func (*eventLog) SkippedChanges(int) {}

// Events calls f and returns the names of the keyspace events that f triggered, separated by
// spaces.
func (x *Executor) Events(f func()) string {
	x.events.names = nil
	x.events.fields = nil
	// The table reports changes only while an observer has registered interest.
	x.events.Interest(1)
	defer x.events.Interest(-1)
	f()
	return strings.Join(x.events.names, " ")
}

// FieldEvents is like Events, but returns only the events that carry field names, together with
// those fields. For example: "hset a b, hexpire a b".
func (x *Executor) FieldEvents(f func()) string {
	x.Events(f)
	return strings.Join(x.events.fields, ", ")
}

// WantEvents checks that commands trigger the expected keyspace events. want maps each inline
// command to its events, in the format returned by Events. Each command runs on a new Executor that
// has been initialized by prepare.
func WantEvents(t *testing.T, table *command.Table, prepare func(x *Executor), want map[string]string) {
	t.Helper()
	for line, events := range want {
		x := New(t, table, 2)
		prepare(x)
		if got := x.Events(func() { x.Line(line) }); got != events {
			t.Errorf("%s triggered the events %q, want %q", line, got, events)
		}
	}
}
