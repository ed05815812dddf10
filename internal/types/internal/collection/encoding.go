package collection

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Redis's default limits for the encoding listpack.
const (
	ListpackElements = 128 // of a set or sorted set
	listpackBytes    = 64  // of an element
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
