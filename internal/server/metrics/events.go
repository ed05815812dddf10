package metrics

import (
	"slices"
	"sync"
)

// maxEvents is the number of events that Events retains.
const maxEvents = 200

// Event describes an infrequent occurrence that is of interest to operators, such as an election or
// a flush.
type Event struct {
	At      int64  `json:"t"`    // in Unix ms
	Kind    string `json:"kind"` // such as "command" or "election"
	Text    string `json:"text"`
	Subject string `json:"subject,omitempty"` // the users, settings or node affected by a command
	User    string `json:"user,omitempty"`    // the user who sent the command
	Remote  string `json:"remote,omitempty"`  // the client's address
}

// Events holds the 200 most recent events. Callers must limit the length of any text that comes
// from a client. The zero value is ready to use, and it is safe for concurrent use.
type Events struct {
	mu     sync.Mutex
	events []Event // guarded by mu; oldest first
}

// Add records an event, discarding the oldest event if the history is full.
func (e *Events) Add(event Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.events) == maxEvents {
		e.events = slices.Delete(e.events, 0, 1)
	}
	e.events = append(e.events, event)
}

// Since returns a copy of the events that occurred after the Unix time ms, in milliseconds, oldest
// first.
func (e *Events) Since(ms int64) []Event {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(e.events), func(event Event) bool { return event.At <= ms })
}
