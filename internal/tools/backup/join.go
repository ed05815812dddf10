package backup

import (
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// joiner passes on the entries of a snapshot. A large collection comes in several parts, which it joins.
type joiner struct {
	path string
	pass func(e *store.Entry) error // e is valid only during the call

	table *store.Table // has the collection whose parts are arriving; nil: there was none yet
	key   []byte
	open  bool // there is such a collection
}

// take handles one entry or part.
func (j *joiner) take(e *store.Entry) error {
	if e.Part != store.NextPart {
		if err := j.end(); err != nil {
			return err
		}
	}
	switch {
	case types.Table().TypeOf(e.Kind) == nil:
		return errKind(j.path, e.Kind)
	case e.Part == store.Whole:
		return j.pass(e)
	}
	if j.table == nil {
		j.table = store.New(store.Options{Stripes: 1})
	}
	j.key = append(j.key[:0], e.Key...)
	j.open = true
	return j.table.Load(e)
}

// end passes on the collection whose parts have arrived, if there is one.
func (j *joiner) end() error {
	if !j.open {
		return nil
	}
	j.open = false
	s, h := j.table.LockKey(j.key)
	var e store.Entry
	s.Find(h, j.key, &e)
	err := j.pass(&e)
	s.Delete(h, j.key)
	s.Unlock()
	j.table.Sweep(0, sweepEntries) // frees the memory of the collection
	return err
}

// sweepEntries is how many entries a sweep visits. There is at most one.
const sweepEntries = 16

func (j *joiner) close() {
	if j.table != nil {
		j.table.Close()
	}
}
