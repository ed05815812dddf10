package command

import "github.com/prakashpandey/vegadb/internal/storage/store"

// FetchAtOnce is the maximum number of entries, and of keys, for one call of Fetch. With more, the
// processor would run out of buffers for outstanding loads.
const FetchAtOnce = 16

// Fetch loads the memory that applying entries to data will read into the processor's cache. The memory
// accesses then overlap; they are most of the cost of applying when the data is larger than the cache.
// Fetch changes nothing, and ignores invalid entries: Apply refuses them.
func (t *Table) Fetch(data *store.Table, entries [][]byte) {
	var ahead store.Prefetcher
	n := 0
	for _, entry := range entries {
		h, ops, err := decodeHeader(entry)
		if err != nil {
			continue
		}
		o := op{commands: t}
		for range h.count {
			if n == FetchAtOnce {
				break
			}
			if ops, err = o.decode(ops); err != nil {
				break
			}
			o.eachKey(func(key []byte) {
				if n < FetchAtOnce {
					ahead.Add(data, data.Hash(key))
					n++
				}
			})
		}
	}
	ahead.Flush()
}

// EachKey calls each with the keys of every op of an entry or its members, in order. For an op without a key,
// which affects all keys or none, it calls each with nil. The keys are views into the entry.
func (t *Table) EachKey(entry []byte, each func(key []byte)) error {
	for member := range Members(entry) {
		err := eachOp(t, member, func(o *op) {
			if o.code == opCall || o.keyed() {
				o.eachKey(each)
			} else {
				each(nil)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Grows reports whether an entry may add data: whether it has a put, an append or an increment. The
// entry must be valid.
func (t *Table) Grows(entry []byte) bool {
	h, ops, err := decodeHeader(entry)
	o := op{commands: t}
	for range h.count {
		if err != nil {
			return false
		}
		ops, err = o.decode(ops)
		if o.grows() {
			return true
		}
	}
	return false
}
