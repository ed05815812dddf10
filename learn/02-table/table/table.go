// Package table is step 2: the keys and their values, in memory.
//
// The table is a state machine: its content depends only on the requests and on their order. It reads no
// clock, draws no random number, and does no I/O. So the same requests build the same table again, after a
// crash (step 5) or on another node (step 9).
package table

import (
	"fmt"
	"maps"
	"sync"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// Table is a map that many goroutines can use at the same time.
type Table struct {
	// A Go map allows many readers or one writer, and an RWMutex enforces exactly that rule.
	mu     sync.RWMutex
	values map[string]string // guarded by mu
}

// New returns an empty table.
func New() *Table {
	return &Table{values: map[string]string{}}
}

// Do executes a request. The request takes effect at one instant, while Do holds the lock.
func (t *Table) Do(request protocol.Request) protocol.Reply {
	switch request.Op {
	case protocol.Get:
		t.mu.RLock()
		defer t.mu.RUnlock()
		value, found := t.values[request.Key]
		if !found { // An empty value is a value, so only found can tell.
			return protocol.Reply{Status: protocol.NotFound}
		}
		return protocol.Reply{Status: protocol.OK, Value: value}

	case protocol.Put:
		t.mu.Lock()
		defer t.mu.Unlock()
		t.values[request.Key] = request.Value
		return protocol.Reply{Status: protocol.OK}

	case protocol.Delete:
		// One lock covers the lookup and the removal. Otherwise two clients could both find the key, and both
		// be told that they have deleted it.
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

// Copy returns all keys and values of one instant. Later requests do not change the result.
func (t *Table) Copy() map[string]string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return maps.Clone(t.values)
}
