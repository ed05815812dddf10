package collection

import (
	"cmp"
	"iter"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// Places converts the first and the last place of a range, which count from the end if they are
// negative, to the places from … to-1 of n elements. Example: 0 and -1 are all elements.
func Places[N int | int64](first, last int64, n N) (from, to N) {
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
// elements. If there is none, it replies with null; if another type comes before it, with that
// error. Then found is nil.
func FirstNonEmpty(c *command.Call, keys [][]byte, kind uint8) (key []byte, found *store.Collection) {
	for _, key := range keys {
		if found := c.Open(key, kind); found == nil || found.Len() > 0 {
			return key, found
		}
	}
	c.W.NullArray()
	return nil, nil
}

// MultiPop executes LMPOP and ZMPOP. parseEnd reads the word for an end of the collection. pop
// removes n elements of the collection at key, and writes an array with them.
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
