package command

import (
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// The event "expired" is emitted when an expired entry leaves the table, so it occurs exactly once on each replica.
// Usually the sweeper removes the entry. This file covers the other case, in which a write replaces or deletes it
// first. A write that only looks at the entry, because it is rejected or its condition fails, leaves both the entry
// and the event to the sweeper. See docs/decisions/0157.

// expiryReporter stands between one write and both its data and its observer. It notes the expired entries that the
// write finds, and emits their events before the write's own events for the same keys.
type expiryReporter struct {
	data     Data
	observer ChangeObserver
	expired  map[string]bool // the keys whose events are still open
	entry    store.Entry
}

// begin starts a write. data must fill in an expired entry, as FindLive does.
func (r *expiryReporter) begin(data Data, observer ChangeObserver) {
	r.data = data
	r.observer = observer
}

// note records that the write has found an expired entry.
func (r *expiryReporter) note(key []byte) {
	if r.expired == nil {
		r.expired = map[string]bool{}
	}
	r.expired[string(key)] = true
}

// Find implements Data.
func (r *expiryReporter) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	s, h, found = r.data.Find(key, e)
	if !found && e.ExpireAt != 0 {
		r.note(key)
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

// end emits the events of the expired entries that the write has removed without an event of its own, as DEL does.
func (r *expiryReporter) end() {
	if r.expired == nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(r.expired)) {
		if _, _, found := r.data.Find([]byte(key), &r.entry); found || r.entry.ExpireAt == 0 {
			r.observer.KeyChanged(store.Expiry([]byte(key)))
		}
	}
	r.expired = nil
}
