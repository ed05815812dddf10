package collection

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Redis's default size limits for its compact encodings. VegaDB uses them to mimic behavior that
// depends on the encoding, such as the reply to OBJECT ENCODING.
const (
	ListpackElements = 128 // members in a set or sorted set
	ListpackFields   = 512 // fields in a hash
	listpackBytes    = 64  // bytes in an element's key or value
	intSetElements   = 512
)

// View returns a read-only view of the collection stored in e.
func View(e *store.Entry) *store.Collection {
	coll := new(store.Collection)
	coll.View(e)
	return coll
}

// Encoding returns the reply to OBJECT ENCODING. It is "listpack" if all elements are short and
// there are no more than maxElements of them, and large otherwise.
func Encoding(e *store.Entry, maxElements int, large string) string {
	if isListpack(View(e), maxElements) {
		return "listpack"
	}
	return large
}

// isListpack reports whether Redis would store the collection as a listpack, its compact encoding
// for a small number of short elements.
func isListpack(coll *store.Collection, maxElements int) bool {
	if coll.Len() > maxElements {
		return false
	}
	for _, element := range coll.From(0) {
		if len(element.Key) > listpackBytes || len(element.Value) > listpackBytes {
			return false
		}
	}
	return true
}

// IsIntSet reports whether Redis would store the set as an intset, an encoding that keeps members
// in ascending order.
func IsIntSet(members *store.Collection) bool {
	if members.Len() > intSetElements {
		return false
	}
	for _, e := range members.From(0) {
		if _, ok := resp.ParseInt(e.Key); !ok {
			return false
		}
	}
	return true
}

// isCompact reports whether Redis would store the hash, set or sorted set as a listpack or an
// intset.
func isCompact(coll *store.Collection) bool {
	if coll.Kind() == store.KindHash {
		return isListpack(coll, ListpackFields)
	}
	return isListpack(coll, ListpackElements) || (coll.Kind() == store.KindSet && IsIntSet(coll))
}

// SortIntegers sorts the set members that the command has written to c.W.Buf[start:], provided that
// Redis would store them as an intset. Redis returns such members in ascending order, and although
// it does not guarantee that order, applications rely on it.
func SortIntegers(c *command.Call, start int) {
	const maxBulkLen = len("$20\r\n-9223372036854775808\r\n")
	rest := c.W.Buf[start:]
	if c.W.Exceeded() || len(rest) > intSetElements*maxBulkLen {
		return
	}
	numbers := make([]int64, 0, 64)
	// Parse the bulk strings back out of the reply, and give up if any of them is not an integer.
	for len(rest) > 0 {
		header, after, _ := bytes.Cut(rest, []byte("\r\n"))
		length, _ := resp.ParseInt(header[1:])
		n, ok := resp.ParseInt(after[:length])
		if !ok || len(numbers) == intSetElements {
			return
		}
		numbers = append(numbers, n)
		rest = after[length+2:]
	}
	// Log entries that predate FixIntegerOrder must keep their original, unsorted reply.
	if slices.IsSorted(numbers) || !c.Fixed(command.FixIntegerOrder) {
		return
	}
	slices.Sort(numbers)
	c.W.Buf = c.W.Buf[:start]
	var digits [maxBulkLen]byte
	for _, n := range numbers {
		c.W.Bulk(strconv.AppendInt(digits[:0], n, 10))
	}
}

// Dump returns the Type.Dump function for a collection whose elements map directly to elements of
// the given RDB format.
func Dump(format rdb.Type) func(e *store.Entry) rdb.Value {
	return func(e *store.Entry) rdb.Value {
		coll := View(e)
		v := rdb.Value{Type: format, Elements: make([]rdb.Element, 0, coll.Len())}
		for _, element := range coll.From(0) {
			v.Elements = append(v.Elements, rdb.Element(element))
		}
		return v
	}
}

// DumpParts returns the Type.DumpParts function for the collections that Dump supports.
func DumpParts(format rdb.Type) func(store.Elements) (rdb.Value, func()) {
	return func(elements store.Elements) (rdb.Value, func()) {
		source := func(yield func(rdb.Element) bool) {
			elements(func(e store.Element, _ bool) bool { return yield(rdb.Element(e)) })
		}
		return rdb.Value{Type: format, Source: source}, func() {}
	}
}

// Restore implements Type.RestoreCollection for the collections that Dump supports. It skips
// expired elements.
func Restore(dst *store.Collection, v *rdb.Value, now int64, _ *store.StreamElements) {
	v.Elements = slices.DeleteFunc(v.Elements, func(e rdb.Element) bool {
		return command.Expired(e.ExpireAt, now)
	})
	dst.Fill(len(v.Elements), func(i int) store.Element { return store.Element(v.Elements[i]) })
}
