package commandtest

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// eventLog is a store.Observer that remembers the names of keyspace events.
type eventLog struct {
	store.Observation
	names []string
}

func (l *eventLog) KeyChanged(c *store.Change) {
	if c.Class != 0 {
		l.names = append(l.names, c.Event)
	}
}

func (*eventLog) Cleared() {}
func (*eventLog) Swapped() {}

// Events calls f, and returns the names of the keyspace events that it causes, separated by spaces.
func (x *Executor) Events(f func()) string {
	x.events.names = nil
	x.events.Interest(1)
	defer x.events.Interest(-1)
	f()
	return strings.Join(x.events.names, " ")
}

// WantEvents checks the events of commands. Each runs on an Executor of its own, after prepare.
func WantEvents(t *testing.T, table *command.Table, prepare func(x *Executor), want map[string]string) {
	t.Helper()
	for line, events := range want {
		x := New(t, table, 2)
		prepare(x)
		if got := x.Events(func() { x.Line(line) }); got != events {
			t.Errorf("%s: events %q, want %q", line, got, events)
		}
	}
}
