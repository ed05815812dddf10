package putback

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// A Contrast describes how a key's current value differs from its old value. Sizes count the
// elements of a collection or stream, and the bytes of any other value.
type Contrast struct {
	OldType string `json:"old_type"`
	OldSize int    `json:"old_size"`
	// NewType is "none" if the key has been deleted again, and empty if its value cannot be read.
	NewType string `json:"new_type"`
	NewSize int    `json:"new_size"`
	// LostElements and LostBytes measure the part of the old value that the current value lacks.
	LostElements int      `json:"lost_elements,omitempty"`
	LostBytes    int64    `json:"lost_bytes,omitempty"`
	OnlyExpiry   bool     `json:"only_expiry,omitempty"` // the values are equal
	Counter      *Counter `json:"counter,omitempty"`
}

// A Counter is an integer that has changed: a whole string, or the field of a hash that has fallen
// the most.
type Counter struct {
	Field *string `json:"field,omitempty"`
	Old   int64   `json:"old"`
	New   int64   `json:"new"`
}

// fall returns how much lower the counter is than it was. A float cannot overflow.
func (c *Counter) fall() float64 { return float64(c.Old) - float64(c.New) }

// integer parses text as INCR does.
func integer(text []byte) (n int64, ok bool) {
	const maxDigits = 20
	if len(text) > maxDigits {
		return 0, false
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == string(text)
}

func counterOf(old, current []byte) *Counter {
	was, wasInteger := integer(old)
	is, isInteger := integer(current)
	if !wasInteger || !isInteger || was == is {
		return nil
	}
	return &Counter{Old: was, New: is}
}

// An item is an element of a collection or an entry of a stream, in a form that suits all types.
type item struct{ id, content []byte }

func itemsOf(v *rdb.Value) []item {
	items := make([]item, 0, len(v.Elements))
	for _, e := range v.Elements {
		switch v.Type {
		case rdb.List:
			items = append(items, item{id: e.Value})
		case rdb.Sorted:
			items = append(items, item{e.Key, strconv.AppendFloat(nil, e.Score, 'g', -1, 64)})
		default:
			items = append(items, item{e.Key, e.Value})
		}
	}
	if v.Stream != nil {
		for _, e := range v.Stream.Entries {
			items = append(items, item{[]byte(e.ID.String()), bytes.Join(e.Fields, []byte{0})})
		}
	}
	slices.SortFunc(items, func(a, b item) int { return bytes.Compare(a.id, b.id) })
	return items
}

// plainBytes returns the size of a value that has no items.
func plainBytes(v *rdb.Value) int {
	if v.Module != nil {
		return len(rdb.Dump(v))
	}
	return len(v.Text)
}

// contrast describes two values that are not equal. current is nil if there is no such value.
//
// replaced reports that nothing is left of the old value, because the type has changed or no old
// element remains. A collection disappears with its last element, without a deletion in the log.
func contrast(old, current *rdb.Value) (c Contrast, replaced bool) {
	oldItems := itemsOf(old)
	c = Contrast{OldType: old.TypeName(), LostBytes: int64(plainBytes(old)), NewType: "none"}
	c.OldSize = len(oldItems) + int(c.LostBytes)
	var newItems []item
	if current != nil {
		newItems = itemsOf(current)
		c.NewType = current.TypeName()
		c.NewSize = len(newItems) + plainBytes(current)
	}
	if c.NewType != c.OldType {
		newItems = nil
	} else if old.Type == rdb.String {
		c.Counter = counterOf(old.Text, current.Text)
	}
	shared := 0
	for _, was := range oldItems {
		for len(newItems) > 0 && bytes.Compare(newItems[0].id, was.id) < 0 {
			newItems = newItems[1:]
		}
		if len(newItems) > 0 && bytes.Equal(newItems[0].id, was.id) {
			is := newItems[0]
			newItems = newItems[1:]
			shared++
			if bytes.Equal(was.content, is.content) {
				continue
			}
			if old.Type == rdb.Hash {
				c.noteField(was, is)
			}
		}
		c.LostElements++
		c.LostBytes += int64(len(was.id) + len(was.content))
	}
	return c, c.NewType != c.OldType || (len(oldItems) > 0 && shared == 0)
}

// noteField makes a hash field the Counter if it has fallen more than any other so far.
func (c *Contrast) noteField(was, is item) {
	field := counterOf(was.content, is.content)
	if field == nil || field.New > field.Old {
		return
	}
	if c.Counter == nil || field.fall() > c.Counter.fall() {
		field.Field = new(string(was.id))
		c.Counter = field
	}
}
