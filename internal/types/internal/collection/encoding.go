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

// Redis's default limits for its compact encodings.
const (
	ListpackElements = 128 // of a set or sorted set
	ListpackFields   = 512 // of a hash
	listpackBytes    = 64  // of an element
	intSetElements   = 512
)

// View returns the collection of an entry, for reading.
func View(e *store.Entry) *store.Collection {
	all := new(store.Collection)
	all.View(e)
	return all
}

// Encoding returns the reply of OBJECT ENCODING: "listpack" for at most most short elements,
// otherwise large.
func Encoding(e *store.Entry, most int, large string) string {
	if isListpack(View(e), most) {
		return "listpack"
	}
	return large
}

func isListpack(all *store.Collection, most int) bool {
	if all.Len() > most {
		return false
	}
	for _, element := range all.From(0) {
		if len(element.Key) > listpackBytes || len(element.Value) > listpackBytes {
			return false
		}
	}
	return true
}

// IsIntSet reports whether Redis would give a set the encoding intset, which keeps its members in
// ascending order.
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

// isCompact reports whether Redis would give a hash, set or sorted set the encoding listpack or intset.
func isCompact(all *store.Collection) bool {
	if all.Kind() == store.KindHash {
		return isListpack(all, ListpackFields)
	}
	return isListpack(all, ListpackElements) || (all.Kind() == store.KindSet && IsIntSet(all))
}

// SortIntegers sorts the members of a set that the command has written to its reply from c.W.Buf[start]
// on, if Redis would keep them in an intset. Redis does not promise this order, but programs rely on it.
func SortIntegers(c *command.Call, start int) {
	const longest = len("$20\r\n-9223372036854775808\r\n")
	rest := c.W.Buf[start:]
	if c.W.Exceeded() || len(rest) > intSetElements*longest {
		return
	}
	numbers := make([]int64, 0, 64)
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
	if slices.IsSorted(numbers) || !c.Fixed(command.FixIntegerOrder) {
		return
	}
	slices.Sort(numbers)
	c.W.Buf = c.W.Buf[:start]
	var digits [longest]byte
	for _, n := range numbers {
		c.W.Bulk(strconv.AppendInt(digits[:0], n, 10))
	}
}

// Dump returns Type.Dump for a collection whose elements are those of the format.
func Dump(format rdb.Type) func(e *store.Entry) rdb.Value {
	return func(e *store.Entry) rdb.Value {
		all := View(e)
		v := rdb.Value{Type: format, Elements: make([]rdb.Element, 0, all.Len())}
		for _, element := range all.From(0) {
			v.Elements = append(v.Elements, rdb.Element(element))
		}
		return v
	}
}

// DumpParts returns Type.DumpParts for such a collection.
func DumpParts(format rdb.Type) func(store.Elements) (rdb.Value, func()) {
	return func(elements store.Elements) (rdb.Value, func()) {
		source := func(yield func(rdb.Element) bool) {
			elements(func(e store.Element, _ bool) bool { return yield(rdb.Element(e)) })
		}
		return rdb.Value{Type: format, Source: source}, func() {}
	}
}

// Restore is Type.RestoreCollection for such a collection.
func Restore(to *store.Collection, v *rdb.Value, now int64, _ *store.StreamElements) {
	v.Elements = slices.DeleteFunc(v.Elements, func(e rdb.Element) bool {
		return command.Expired(e.ExpireAt, now)
	})
	to.Fill(len(v.Elements), func(i int) store.Element { return store.Element(v.Elements[i]) })
}
