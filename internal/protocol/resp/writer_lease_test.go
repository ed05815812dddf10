package resp

import (
	"bytes"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/budget"
)

// Every way of writing a large reply must be charged before it is allocated. If the memory is
// refused, a grant of the reported size must be enough for the second attempt.
func TestWriter_GrowsOnlyThroughItsLease(t *testing.T) {
	text := strings.Repeat("1", 1000)
	for name, write := range map[string]func(w *Writer){
		"values":     func(w *Writer) { writeSample(w, 1) },
		"Raw":        func(w *Writer) { w.Raw([]byte(text)) },
		"Simple":     func(w *Writer) { w.Simple(text) },
		"Verbatim":   func(w *Writer) { w.Verbatim("txt", text) },
		"BigNumber":  func(w *Writer) { w.BigNumber(text) },
		"BulkString": func(w *Writer) { w.BulkString(text) },
		"Error":      func(w *Writer) { w.Errf("%s", text) },
		"constants": func(w *Writer) {
			for range 100 {
				w.Null()
				w.OK()
				w.Bool(true)
			}
		},
		"limited": func(w *Writer) {
			w.BeginLimit(&Limit{Bytes: 2000})
			writeSample(w, 1)
			w.EndLimit()
		},
	} {
		b := budget.New(func() int64 { return 4 << 20 })
		var account budget.Account
		account.Open(b)
		own, request, other := account.Lease(), account.Lease(), account.Lease()
		other.Force(5 << 18) // leaves 256 KiB of the share for unproven clients
		w := NewWriter(3, &own)
		w.OK()
		attempt := func() error {
			w.Begin(&request)
			for range 500 {
				write(&w)
				if paid := own.Used() + request.Used(); cap(w.Buf) > max(paid, 2*budget.Prompt) {
					t.Fatalf("%s: the buffer has %d bytes, but only %d are charged", name, cap(w.Buf), paid)
				}
			}
			return w.End()
		}
		short, isShort := attempt().(budget.Short)
		if !isShort || string(w.Buf) != "+OK\r\n" || request.Used() != 0 {
			t.Fatalf("%s: the first attempt left %d bytes, %d charged, want a Short and only the earlier reply",
				name, len(w.Buf), request.Used())
		}
		other.Close()
		if err := request.Wait(t.Context(), short.Need); err != nil {
			t.Fatal(err)
		}
		other.Force(4 << 20) // nothing is available beyond the grant
		err := attempt()
		request.Close()
		want := Writer{Buf: []byte("+OK\r\n"), Proto: 3}
		for range 500 {
			write(&want)
		}
		if err != nil || !bytes.Equal(w.Buf, want.Buf) || own.Used() != cap(w.Buf) || short.Need > len(w.Buf)+100 {
			t.Errorf("%s: with a grant of %d bytes, End() = %v with %d bytes, %d charged; want nil with %d",
				name, short.Need, err, len(w.Buf), own.Used(), len(want.Buf))
		}
		// Outside an attempt, nothing is dropped.
		write(&w)
		write(&want)
		if !bytes.Equal(w.Buf, want.Buf) || own.Used() != cap(w.Buf) {
			t.Errorf("%s: outside an attempt, %d bytes were kept and %d charged, want %d",
				name, len(w.Buf), own.Used(), len(want.Buf))
		}
	}
}
