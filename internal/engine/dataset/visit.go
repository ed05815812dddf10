package dataset

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
)

// A visit tracks which keys are modified while a call to VisitKeys has released its locks.
type visit struct {
	indexOf map[string]int // index of each distinct key; read-only

	mu      sync.Mutex   // acquired after the stripe locks
	changed map[int]bool // keys modified since the last takeChanged; guarded by mu
}

// VisitKeys gives the caller a consistent view of n keys. It locks their stripes and calls visitKey
// with the index of each key, possibly skipping duplicates. It returns with the stripes still
// locked, and guarantees that no key has changed since the last call of visitKey for that key.
// Together, those last calls therefore observe a single point in time.
//
// A request can have millions of keys and must not block all writes while they are looked up, so
// VisitKeys briefly releases the locks after every command.KeysPerLock keys. If a writer modifies a
// key during such a pause, visitKey is called for that key again, with changed set to true.
func (d *Dataset) VisitKeys(locks *StripeLocks, n int, keyAt func(i int) []byte, visitKey func(i int, changed bool)) {
	if n <= command.KeysPerLock {
		locks.Lock()
		for i := range n {
			visitKey(i, false)
		}
		return
	}
	v := &visit{indexOf: map[string]int{}, changed: map[int]bool{}}
	for i := range n {
		v.indexOf[string(keyAt(i))] = i
	}
	d.visits.Store(v, nil)
	defer d.visits.Delete(v)
	// Ask the tables to report changes, so that RecordChange is called while this visit runs.
	d.Set.Observation().Interest(1)
	defer d.Set.Observation().Interest(-1)

	locks.Lock()
	resets := locks.resets()
	visited := 0
	for _, i := range v.indexOf {
		visitKey(i, false)
		visited++
		if visited%command.KeysPerLock != 0 {
			continue
		}
		locks.Pause()
		for i := range v.takeChanged() {
			visitKey(i, true)
		}
	}
	// A flush does not report the keys that it removes, so all keys must be visited again. This
	// pass does not pause, because repeated flushes could otherwise keep it from ever finishing.
	if locks.resets() != resets {
		for _, i := range v.indexOf {
			visitKey(i, true)
		}
	}
}

// takeChanged returns the indexes of the keys modified since the previous call.
func (v *visit) takeChanged() map[int]bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	changed := v.changed
	v.changed = map[int]bool{}
	return changed
}

// RecordChange informs any running VisitKeys calls that key was modified. It must be called after
// every change to a key, while the key's stripe is still locked; see store.Observer.
func (d *Dataset) RecordChange(key []byte) {
	d.visits.Range(func(value, _ any) bool {
		v := value.(*visit)
		if i, ok := v.indexOf[string(key)]; ok {
			v.mu.Lock()
			v.changed[i] = true
			v.mu.Unlock()
		}
		return true
	})
}
