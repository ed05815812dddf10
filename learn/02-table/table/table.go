// Package table is step 2 of the course. It stores keys and values in memory.
//
// The table is a state machine, which means that its contents depend only on the requests and their
// order. It does not read the clock, use random numbers or perform I/O. Replaying the same requests
// therefore rebuilds the same table, whether after a crash (step 5) or on another node (step 9).
package table

import (
	"fmt"
	"maps"
	"sync"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// Table is a map that is safe for concurrent use.
type Table struct {
	// A Go map supports either many readers or a single writer, which is exactly what an RWMutex
	// enforces.
	mu     sync.RWMutex
	values map[string]string // guarded by mu
}

// New returns an empty table.
func New() *Table {
	return &Table{values: map[string]string{}}
}

// Do executes a request. The request takes effect atomically, while Do holds the lock.
func (t *Table) Do(request protocol.Request) protocol.Reply {
	switch request.Op {
	case protocol.Get:
		t.mu.RLock()
		defer t.mu.RUnlock()
		value, found := t.values[request.Key]
		if !found { // A stored value may be empty, so check found.
			return protocol.Reply{Status: protocol.NotFound}
		}
		return protocol.Reply{Status: protocol.OK, Value: value}

	case protocol.Put:
		t.mu.Lock()
		defer t.mu.Unlock()
		t.values[request.Key] = request.Value
		return protocol.Reply{Status: protocol.OK}

	case protocol.Delete:
		// Hold the lock across both the lookup and the removal. Otherwise, two clients could both
		// find the key, and both would be told that they deleted it.
		t.mu.Lock()
		defer t.mu.Unlock()
		if _, found := t.values[request.Key]; !found {
			return protocol.Reply{Status: protocol.NotFound}
		}
		delete(t.values, request.Key)
		return protocol.Reply{Status: protocol.OK}
	}
	return protocol.Failure(protocol.Invalid, fmt.Errorf("unknown operation %d", request.Op))
}

// Copy returns a point-in-time copy of all keys and values. Later requests do not affect the copy.
func (t *Table) Copy() map[string]string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return maps.Clone(t.values)
}
