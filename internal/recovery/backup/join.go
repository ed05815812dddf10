package backup

import (
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A joiner reassembles the entries of a snapshot. A snapshot stores a large collection as several
// consecutive parts, so the joiner loads the parts into a scratch table and emits the collection as
// a single entry. Other entries are emitted unchanged.
//
// An entry's Part field is Whole, FirstPart or NextPart. The last part is not marked, so a
// collection is known to be complete only when the next key starts. The caller must therefore call
// flush after the final entry.
type joiner struct {
	path string
	emit func(e *store.Entry) error // e is valid only during the call

	table      *store.Table // scratch table; created on first use
	key        []byte
	assembling bool // the collection named key is incomplete
}

// add processes the next entry or collection part.
func (j *joiner) add(e *store.Entry) error {
	// Anything but a continuation starts a new key, so the previous collection is complete.
	if e.Part != store.NextPart {
		if err := j.flush(); err != nil {
			return err
		}
	}
	switch {
	case types.Table().TypeOf(e.Kind) == nil:
		return errKind(j.path, e.Kind)
	case e.Part == store.Whole:
		return j.emit(e)
	}
	if j.table == nil {
		j.table = store.New(store.Options{Stripes: 1})
	}
	j.key = append(j.key[:0], e.Key...)
	j.assembling = true
	return j.table.Load(e)
}

// flush emits the collection that is being assembled, if any.
func (j *joiner) flush() error {
	if !j.assembling {
		return nil
	}
	j.assembling = false
	// s is the locked section (stripe) of the table that holds the key, and h is the key's hash.
	s, h := j.table.LockKey(j.key)
	var e store.Entry
	s.Find(h, j.key, &e)
	err := j.emit(&e)
	s.Delete(h, j.key)
	s.Unlock()
	j.table.Sweep(0, sweepEntries) // free the collection's memory
	return err
}

// sweepEntries is the number of entries that a sweep may visit. It is ample, since the scratch
// table holds at most one entry.
const sweepEntries = 16

func (j *joiner) close() {
	if j.table != nil {
		j.table.Close()
	}
}
