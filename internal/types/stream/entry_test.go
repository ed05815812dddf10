package stream

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This file tests the compact encoding of stream entries. An entry is stored under a key derived
// from its ID. Its list of field names, called its shape, is stored once per stream and shared by
// all entries with the same names.

// Range queries require keys to sort in the same order as their IDs. Each random ID is compared
// with an unrelated ID, an ID with the same timestamp, and an ID at the stream's base timestamp.
func TestStreamEntry_KeysSortInIDOrder(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		number := func() uint64 { return rapid.Uint64().Draw(t, "number") }
		var s stream
		s.entryFormat = entryFormat{hasBase: true, base: number()}
		for range 20 {
			a := streamID{number(), number()}
			for _, b := range []streamID{{number(), number()}, {a.Ms, number()}, {s.base, number()}} {
				order := cmp.Or(cmp.Compare(a.Ms, b.Ms), cmp.Compare(a.Seq, b.Seq))
				if a.less(b) != (order < 0) {
					t.Fatalf("%v.less(%v) = %v, want %v", a, b, a.less(b), order < 0)
				}
				if key := s.entryKey(b); s.idOf(key) != b || bytes.Compare(s.entryKey(a), key) != order {
					t.Fatalf("%v has key %x and %v has key %x, want keys that decode to their IDs and "+
						"sort in ID order", a, s.entryKey(a), b, key)
				}
			}
		}
	})
}

// Values that are non-negative integers are stored in binary, so the test includes strings such as
// "007" and "+5", which look like integers but must be decoded unchanged.
func TestStreamEntry_FieldsRoundTripWithAnyShape(t *testing.T) {
	word := rapid.SampledFrom([]string{"", "a", "0", "007", "-0", "-5", "+5", "12", "9223372036854775807", "9223372036854775808", strings.Repeat("x", 130)})
	property.Check(t, func(t *rapid.T) {
		f := entryFormat{hasBase: true}
		for range 30 {
			var want, got [][]byte
			for range 2 * rapid.IntRange(1, 4).Draw(t, "fields") {
				want = append(want, []byte(word.Draw(t, "word")))
			}
			for r := f.readEntry(f.appendEntry(nil, want)); r.remaining > 0; {
				got = append(got, r.next(nil))
			}
			if !slices.EqualFunc(got, want, bytes.Equal) || len(f.shapes) > maxShapeBytes {
				t.Fatalf("decoded fields = %q, want %q (shapes use %d bytes, which must not exceed maxShapeBytes)",
					got, want, len(f.shapes))
			}
		}
	})
}

// The test guards the stored format. It loads a hand-encoded stream whose only entry is 5-1, with
// the field a and the value 7, and then appends to the stream and reads it back.
func TestStreamEntry_StoredFormatCanBeReadAndAppendedTo(t *testing.T) {
	id := string(streamID{5, 1}.append(nil))
	// The fixed part of the stream's record holds the last ID, a zero highest deleted ID, 1 entry
	// added and no groups.
	header := id + string(make([]byte, 23)) + "\x01\x00\x00\x00\x00"
	// The value holds the entry, with key 01 01 (base+1, sequence 1) and value 01 0f (shape 0,
	// integer 7), followed by the stream's record. That record ends with the base, 4, and the shape
	// for the field "a".
	value := "\x01\x02\x01\x01\x02\x01\x0f" + "\x01\x01\x00\x38" + header +
		"\x00\x00\x00\x00\x00\x00\x00\x04\x03\x01\x01a"
	x := commandtest.New(t, testTable(t), 2)
	if err := testTable(t).Apply(x.Data, 1, command.AppendStore(command.Begin(nil), []byte("s"), store.KindStream, []byte(value), 0), nil); err != nil {
		t.Fatal(err)
	}
	x.Line("XADD s 5-* a 8")
	const want = "*2 *2 $3 5-1 *2 $1 a $1 7 *2 $3 5-2 *2 $1 a $1 8 "
	if got := strings.ReplaceAll(x.Line("XRANGE s 5 6"), "\r\n", " "); got != want {
		t.Errorf("XRANGE with the stored value %x = %q, want %q", value, got, want)
	}
}

func TestMemoryUsage_CountsPendingEntries(t *testing.T) {
	x := commandtest.New(t, testTable(t), 2)
	x.Line("XGROUP CREATE s g 0 MKSTREAM")
	x.Line("XADD s * a b")
	before := x.Line("MEMORY USAGE s")
	if x.Line("XREADGROUP GROUP g c STREAMS s >"); x.Line("MEMORY USAGE s") == before {
		t.Errorf("MEMORY USAGE = %q both before and after a delivery, want it to include the pending entry", before)
	}
}
