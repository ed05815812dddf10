package command

import (
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// The "expired" keyspace event is emitted when an expired entry is removed from the table, which
// happens exactly once on each replica. Usually the background sweeper removes the entry. This file
// handles the other case, in which a write replaces or deletes the entry first. A write that only
// looks up the entry, because the write is rejected or its condition fails, leaves both the entry
// and the event to the sweeper. See docs/design/table.md.

// expiryReporter wraps the Data (the key lookup) and the observer (the receiver of keyspace events)
// of a single write. It tracks the expired entries that the write looks up, and emits the "expired"
// event for each key before the write's own events for that key.
//
// For example, if k has expired but is still in the table, SET k v emits "expired" before "set".
// DEL k finds no live key and has no event of its own, so end emits "expired" for it.
type expiryReporter struct {
	data     Data
	observer ChangeObserver
	expired  map[string]bool // keys whose "expired" event has not been emitted yet
	entry    store.Entry
}

// begin prepares r for a write. data.Find must fill in its entry argument even for an expired key,
// as FindLive does.
func (r *expiryReporter) begin(data Data, observer ChangeObserver) {
	r.data = data
	r.observer = observer
}

// add records that the write found an expired entry for key.
func (r *expiryReporter) add(key []byte) {
	if r.expired == nil {
		r.expired = map[string]bool{}
	}
	r.expired[string(key)] = true
}

// Find implements Data.
func (r *expiryReporter) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	s, h, found = r.data.Find(key, e)
	// A key that is not found but has an expiry time has expired and is still in the table.
	if !found && e.ExpireAt != 0 {
		r.add(key)
	}
	return s, h, found
}

// KeyChanged implements ChangeObserver.
func (r *expiryReporter) KeyChanged(c *store.Change) {
	if r.expired[string(c.Key)] {
		delete(r.expired, string(c.Key))
		r.observer.KeyChanged(store.Expiry(c.Key))
	}
	r.observer.KeyChanged(c)
}

// end emits the events for expired entries that the write removed without emitting an event of its
// own, as DEL does.
func (r *expiryReporter) end() {
	if r.expired == nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(r.expired)) {
		// The expired entry is gone if the key now has a live value or no entry at all. Otherwise,
		// it is left to the sweeper.
		if _, _, found := r.data.Find([]byte(key), &r.entry); found || r.entry.ExpireAt == 0 {
			r.observer.KeyChanged(store.Expiry([]byte(key)))
		}
	}
	r.expired = nil
}
