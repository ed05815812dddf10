package dataset

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
)

// visit is the state of a call of VisitKeys that pauses.
type visit struct {
	numbers map[string]int // the number of each distinct key; never changes

	mu      sync.Mutex   // is taken after the stripes
	changed map[int]bool // guarded by mu; the keys that writers have changed since takeChanged
}

// VisitKeys locks the stripes of n keys, and calls look with the number of each key. It may leave out a key that
// it has seen under another number. It returns with the stripes still locked, and the last look at each key is
// still valid then. So together these looks show one moment.
//
// A request can have millions of keys, and must not stop all writes while they are looked up. So VisitKeys pauses
// after each command.KeysPerLock keys. If a writer changes a key during a pause, look is called for that key once
// more, with changed set.
func (d *Dataset) VisitKeys(locks *StripeLocks, n int, keyAt func(i int) []byte, look func(i int, changed bool)) {
	if n <= command.KeysPerLock {
		locks.Lock()
		for i := range n {
			look(i, false)
		}
		return
	}
	v := &visit{numbers: map[string]int{}, changed: map[int]bool{}}
	for i := range n {
		v.numbers[string(keyAt(i))] = i
	}
	d.visits.Store(v, nil)
	defer d.visits.Delete(v)
	d.Set.Observation().Interest(1)
	defer d.Set.Observation().Interest(-1)

	locks.Lock()
	resets := locks.resets()
	looks := 0
	for _, i := range v.numbers {
		look(i, false)
		looks++
		if looks%command.KeysPerLock != 0 {
			continue
		}
		locks.Pause()
		for i := range v.takeChanged() {
			look(i, true)
		}
	}
	// A flush does not name its keys. This pass has no pauses, or repeated flushes could prevent its end.
	if locks.resets() != resets {
		for _, i := range v.numbers {
			look(i, true)
		}
	}
}

func (v *visit) takeChanged() map[int]bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	changed := v.changed
	v.changed = map[int]bool{}
	return changed
}

// NoteChange must be called after each change of a key, with its stripe still locked: see store.Observer.
func (d *Dataset) NoteChange(key []byte) {
	d.visits.Range(func(each, _ any) bool {
		v := each.(*visit)
		if i, ok := v.numbers[string(key)]; ok {
			v.mu.Lock()
			v.changed[i] = true
			v.mu.Unlock()
		}
		return true
	})
}
