package collection

import (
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
	all := View(e)
	if all.Len() > most {
		return large
	}
	for _, element := range all.From(0) {
		if len(element.Key) > listpackBytes || len(element.Value) > listpackBytes {
			return large
		}
	}
	return "listpack"
}
