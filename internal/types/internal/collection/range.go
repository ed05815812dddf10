package collection

import (
	"iter"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Places converts the first and the last place of a range, which count from the end if they are
// negative, to the places from … to-1 of n elements. Example: 0 and -1 are all elements.
func Places(first, last int64, n int) (from, to int) {
	size := int64(n)
	if first < 0 {
		first = max(first+size, 0)
	}
	if last < 0 {
		last += size
	}
	if last = min(last, size-1); first > last {
		return 0, 0
	}
	return int(first), int(last) + 1
}

// Range returns the elements at the places from … to-1, the last one first if backwards is set.
func Range(l *store.Collection, from, to int, backwards bool) iter.Seq[store.Element] {
	return func(yield func(store.Element) bool) {
		if from >= to {
			return
		}
		if backwards {
			for i, e := range l.Back(to - 1) {
				if !yield(e) || i == from {
					return
				}
			}
			return
		}
		for i, e := range l.From(from) {
			if !yield(e) || i == to-1 {
				return
			}
		}
	}
}

// FirstNonEmpty opens the collections at keys in their order, and returns the first one that has
// elements. If there is none, found is nil. If another type comes before it, FirstNonEmpty replies
// with that error, and ok is false.
func FirstNonEmpty(c *command.Call, keys [][]byte, kind uint8) (key []byte, found *store.Collection, ok bool) {
	for _, key := range keys {
		found := c.Open(key, kind)
		if found == nil {
			return nil, nil, false
		}
		if found.Len() > 0 {
			return key, found, true
		}
	}
	return nil, nil, true
}

// MayReplyRange is MayReply for the elements at the places from … to-1.
func MayReplyRange(c *command.Call, all *store.Collection, from, to int) bool {
	if c.Limits.Reply == 0 {
		return true
	}
	for e := range Range(all, from, to, false) {
		if !c.MayReply(command.ElementBytes(e)) {
			return false
		}
	}
	return true
}
