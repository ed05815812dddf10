package resp

import (
	"bytes"
	"testing"
)

// writeSample writes a reply of roughly values kilobytes.
//
// The tests in this file write such a reply between BeginLimit and EndLimit. Once a reply exceeds
// its Limit, the Writer only counts the remaining bytes instead of storing them. EndLimit returns
// the reply's full size and whether it is complete, and discards it if it is not.
func writeSample(w *Writer, values int) {
	w.Array(values)
	for i := range values {
		w.Bulk(bytes.Repeat([]byte("v"), 1000))
		w.Int(int64(-i))
		w.Double(float64(i) / 3)
	}
}

// A reply that is exactly as large as the limit is kept. With any smaller limit, the reply is
// discarded, but its full size is still reported and the buffer stays close to the limit.
func TestLimit_KeepsAReplyThatFitsExactly(t *testing.T) {
	for proto := 2; proto <= 3; proto++ {
		unlimited := Writer{Proto: proto}
		writeSample(&unlimited, 200)
		for _, limit := range []int{0, 100, len(unlimited.Buf) - 1, len(unlimited.Buf)} {
			// The buffer already holds an earlier reply, which must survive and must not count
			// toward the limit.
			w := Writer{Buf: []byte("earlier"), Proto: proto}
			w.BeginLimit(&Limit{Bytes: limit})
			writeSample(&w, 200)
			largest := cap(w.Buf)
			size, complete := w.EndLimit()
			want := "earlier"
			if limit == len(unlimited.Buf) {
				want += string(unlimited.Buf)
			}
			if size != len(unlimited.Buf) || complete != (limit == size) || string(w.Buf) != want {
				t.Errorf("RESP%d, limit %d: EndLimit() = %d, %v with %d bytes buffered, want %d, %v with %d",
					proto, limit, size, complete, len(w.Buf), len(unlimited.Buf), limit == size, len(want))
			}
			// The margin of 100 bytes covers the earlier reply and the Writer's reserve for
			// headers.
			if largest > limit+100 {
				t.Errorf("RESP%d, limit %d: the buffer grew to %d bytes, want at most 100 above the limit",
					proto, limit, largest)
			}
		}
	}
}
