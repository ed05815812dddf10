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

// A reporter passes the observed events of a single write on to the observer. It also wraps the
// write's Data (the key lookup) to track the expired entries that the write looks up, and emits the
// "expired" event for each key before the write's own events for that key.
//
// For example, if k has expired but is still in the table, SET k v emits "expired" before "set".
// DEL k finds no live key and has no event of its own, so end emits "expired" for it.
type reporter struct {
	data     Data
	observer ChangeObserver
	observed store.Classes
	expired  map[string]bool // keys whose "expired" event has not been emitted yet
	entry    store.Entry
	change   store.Change // passing the caller's Change to observer would move it to the heap
}

// beginReport prepares a.reporter for a write whose changes of the given classes are observed.
// data.Find must fill in its entry argument even for an expired key, as FindLive does.
func (a *Applier) beginReport(data Data, observed store.Classes) *reporter {
	r := &a.reporter
	r.data = data
	r.observed = observed
	r.observer = a.deferredObserver
	if r.observer == nil {
		r.observer = a.table.Observer()
	}
	return r
}

// add records that the write found an expired entry for key.
func (r *reporter) add(key []byte) {
	if r.expired == nil {
		r.expired = map[string]bool{}
	}
	r.expired[string(key)] = true
}

// Find implements Data.
func (r *reporter) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	s, h, found = r.data.Find(key, e)
	// A key that is not found but has an expiry time has expired and is still in the table.
	if !found && e.ExpireAt != 0 {
		r.add(key)
	}
	return s, h, found
}

// report emits one of the write's own events.
func (r *reporter) report(c *store.Change) {
	if r.expired != nil && r.expired[string(c.Key)] {
		delete(r.expired, string(c.Key))
		r.send(store.Expiry(c.Key))
	}
	r.send(c)
}

func (r *reporter) send(c *store.Change) {
	if r.observed.Has(c.Class) {
		r.change = *c
		r.observer.KeyChanged(&r.change)
		r.change.Key, r.change.Fields = nil, nil // do not retain the request
	}
}

// end emits the events for expired entries that the write removed without emitting an event of its
// own, as DEL does.
func (r *reporter) end() {
	if r.expired == nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(r.expired)) {
		// The expired entry is gone if the key now has a live value or no entry at all. Otherwise,
		// it is left to the sweeper.
		if _, _, found := r.data.Find([]byte(key), &r.entry); found || r.entry.ExpireAt == 0 {
			r.send(store.Expiry([]byte(key)))
		}
	}
	r.expired = nil
}
