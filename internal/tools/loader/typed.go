package loader

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// This file converts non-string values to JSON, and typed_parse.go converts them back:
//
//	{"key":"h","value_type":"hash","value":{"name":"Ada"}}
//	{"key":"l","value_type":"list","value":["a","b"]}
//	{"key":"s","value_type":"set","value":["a","b"]}
//	{"key":"z","value_type":"zset","value":[["a","1.5"],["b","inf"]]}
//	{"key":"j","value_type":"ReJSON-RL","value":{"n":1}}
//
// Streams, Bloom filters, hashes with expiring fields, and values that contain invalid UTF-8 cannot
// be represented this way. For those, value_base64 holds the value's DUMP payload.

// typedJSON returns the type name of a DUMP payload and its readable JSON form. The readable form
// is nil if it would lose information.
func typedJSON(payload []byte) (name string, readable json.RawMessage, err error) {
	v, err := rdb.Restore(payload)
	if err != nil {
		return "", nil, err
	}
	if v.Type != rdb.StreamType &&
		!slices.ContainsFunc(v.Elements, func(e rdb.Element) bool { return e.ExpireAt != 0 }) {
		readable = elementsJSON(v)
	}
	return v.TypeName(), readable, nil
}

// Describe returns a human-readable form of a DUMP payload: its type, followed by its elements in
// the JSONL notation. Field expiration times and a stream's consumer groups are omitted. For
// example:
//
//	stream {"1-0":{"sensor":"a"},"2-0":{"sensor":"b"}}
func Describe(payload []byte) string {
	v, err := rdb.Restore(payload)
	if err != nil {
		return err.Error()
	}
	if readable := elementsJSON(v); readable != nil {
		return v.TypeName() + " " + string(readable)
	}
	return fmt.Sprintf("%s of %d bytes", v.TypeName(), len(payload))
}

// elementsJSON returns the elements of a collection, or the text of a JSON document. It returns nil
// if the elements are not valid UTF-8 or if the type has no readable form.
func elementsJSON(v *rdb.Value) json.RawMessage {
	var w orderedJSON
	switch all := v.Elements; v.Type {
	case rdb.List:
		w.join("[]", len(all), func(i int) { w.text(all[i].Value) })
	case rdb.Set:
		w.join("[]", len(all), func(i int) { w.text(all[i].Key) })
	case rdb.Hash:
		w.join("{}", len(all), func(i int) { w.pair(all[i].Key, all[i].Value) })
	case rdb.Sorted:
		w.join("[]", len(all), func(i int) {
			w.WriteByte('[')
			w.text(all[i].Key)
			fmt.Fprintf(&w, `,"%s"]`, strconv.FormatFloat(all[i].Score, 'g', -1, 64))
		})
	case rdb.StreamType:
		w.join("{}", len(v.Stream.Entries), func(i int) { w.streamEntry(&v.Stream.Entries[i]) })
	default:
		return v.JSONText()
	}
	if w.binary {
		return nil
	}
	return w.Bytes()
}

// orderedJSON writes JSON while preserving the order of object members.
type orderedJSON struct {
	bytes.Buffer
	binary bool // some string was not valid UTF-8
}

// join writes n comma-separated items between the two characters in brackets.
func (w *orderedJSON) join(brackets string, n int, item func(i int)) {
	w.WriteByte(brackets[0])
	for i := 0; i < n && !w.binary; i++ {
		if i > 0 {
			w.WriteByte(',')
		}
		item(i)
	}
	w.WriteByte(brackets[1])
}

// text writes s as a JSON string.
func (w *orderedJSON) text(s []byte) {
	w.binary = w.binary || !utf8.Valid(s)
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	_ = e.Encode(string(s)) // encoding a string cannot fail
	w.Truncate(w.Len() - 1) // remove the trailing newline
}

func (w *orderedJSON) pair(name, value []byte) {
	w.text(name)
	w.WriteByte(':')
	w.text(value)
}

func (w *orderedJSON) streamEntry(e *rdb.StreamEntry) {
	w.text([]byte(e.ID.String()))
	w.WriteByte(':')
	w.join("{}", len(e.Fields)/2, func(i int) { w.pair(e.Fields[2*i], e.Fields[2*i+1]) })
}
