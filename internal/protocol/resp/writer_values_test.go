package resp

import (
	"testing"
	"time"
)

// The three pairs cover a nested list written by a function, a string slice, a type without a RESP
// equivalent (time.Second becomes "1s"), and nil. Only the map header and the null differ between
// RESP2 and RESP3.
func TestWriter_PairsWritesEachTypeOfValue(t *testing.T) {
	const body = "$1\r\na\r\n*4\r\n:1\r\n:-2\r\n:3\r\n$1\r\nb\r\n$1\r\nc\r\n*1\r\n$1\r\nd\r\n$2\r\n1s\r\n"
	for proto, want := range map[int]string{2: "*6\r\n" + body + "$-1\r\n", 3: "%3\r\n" + body + "_\r\n"} {
		w := Writer{Proto: proto}
		w.Pairs(
			"a", func() { w.List(1, int64(-2), uint64(3), []byte("b")) },
			"c", []string{"d"},
			time.Second, nil,
		)
		if string(w.Buf) != want {
			t.Errorf("Pairs in RESP%d wrote %q, want %q", proto, w.Buf, want)
		}
	}
}

func TestWriter_ListWritesSetsInBothVersions(t *testing.T) {
	for proto, want := range map[int]string{2: "*1\r\n*1\r\n$1\r\na\r\n", 3: "*1\r\n~1\r\n$1\r\na\r\n"} {
		w := Writer{Proto: proto}
		w.List(Set{"a"})
		if string(w.Buf) != want {
			t.Errorf("List in RESP%d wrote %q, want %q", proto, w.Buf, want)
		}
	}
}
