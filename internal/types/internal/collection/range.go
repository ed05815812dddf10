package collection

import (
	"cmp"
	"iter"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// Bounds converts a Redis-style inclusive index range into the half-open range [from, to) over n
// elements. Negative indexes count from the end, so 0 and -1 select all elements. Out-of-range
// indexes are clamped.
func Bounds[N int | int64](first, last int64, n N) (from, to N) {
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
	return N(first), N(last) + 1
}

// Range iterates over the elements with indexes in [from, to), in reverse order if backwards is
// set.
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

// FirstNonEmpty opens the collections at keys in order and returns the first one that is not empty.
// If all of them are empty, it replies with null, and if it encounters a key of another type first,
// it replies with an error. In both cases found is nil.
func FirstNonEmpty(c *command.Call, keys [][]byte, kind uint8) (key []byte, found *store.Collection) {
	for _, key := range keys {
		if found := c.Open(key, kind); found == nil || found.Len() > 0 {
			return key, found
		}
	}
	c.W.NullArray()
	return nil, nil
}

// MultiPop implements LMPOP and ZMPOP. parseEnd parses the keyword that selects the end to pop
// from, such as LEFT or MIN. pop must remove n elements from the collection at key and write them
// as an array.
func MultiPop[End any](
	c *command.Call, kind uint8, parseEnd func(word []byte) (End, *resp.Error),
	pop func(key []byte, from *store.Collection, end End, n int),
) {
	keys, options, err := parse.NumberedKeys(c.Args, 1)
	if c.ReplyIfError(err) {
		return
	}
	end, endErr := parseEnd(options[0])
	count, countErr := parse.PopCount(options[1:])
	if c.ReplyIfError(cmp.Or(endErr, countErr)) {
		return
	}
	if key, found := FirstNonEmpty(c, keys, kind); found != nil {
		c.W.Array(2)
		c.ReplyKey(key)
		pop(key, found, end, int(min(count, int64(found.Len()))))
	}
}

// MayReplyRange reports whether the elements with indexes in [from, to) fit within the reply limit.
func MayReplyRange(c *command.Call, coll *store.Collection, from, to int) bool {
	if c.Limits.Reply == 0 {
		return true
	}
	for e := range Range(coll, from, to, false) {
		if !c.MayReply(command.ElementBytes(e)) {
			return false
		}
	}
	return true
}
