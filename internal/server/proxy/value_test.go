//go:build integration || long

package proxy

import (
	"bytes"
	"math"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// The proxy splits and merges the RESP replies of nodes without fully decoding them. These tests
// check that it finds the end of any valid value, and rejects malformed input.

// drawValue writes a random reply to w. The reply may be of any RESP type that a node can send,
// with aggregates nested at most depth levels deep.
func drawValue(t *rapid.T, w *resp.Writer, depth int) {
	// The first 11 kinds are scalars, and the last three are aggregates.
	kinds := 11
	if depth > 0 {
		kinds = 14
	}
	switch rapid.IntRange(0, kinds-1).Draw(t, "kind") {
	case 0:
		w.OK()
	case 1:
		w.Int(rapid.Int64().Draw(t, "int"))
	case 2, 3:
		w.Bulk(rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "bulk"))
	case 4:
		w.Null()
	case 5:
		w.NullArray()
	case 6:
		w.Bool(rapid.Bool().Draw(t, "bool"))
	case 7:
		w.Double(rapid.Float64().Draw(t, "double"))
	case 8:
		w.BigNumber("123456789012345678901234567890")
	case 9:
		w.Verbatim("txt", "a\r\nb")
	case 10:
		w.Errorf("ERR", "%s", rapid.String().Draw(t, "error"))
	case 11:
		n := rapid.IntRange(0, 4).Draw(t, "elements")
		w.Array(n)
		for range n {
			drawValue(t, w, depth-1)
		}
	case 12:
		n := rapid.IntRange(0, 4).Draw(t, "elements")
		w.Set(n)
		for range n {
			drawValue(t, w, depth-1)
		}
	case 13:
		n := rapid.IntRange(0, 3).Draw(t, "pairs")
		w.Map(n)
		for range 2 * n {
			drawValue(t, w, depth-1)
		}
	}
}

func TestReply_SizeOfEveryReplyIsMeasuredCorrectly(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		w := resp.Writer{Proto: rapid.IntRange(2, 3).Draw(t, "proto")}
		drawValue(t, &w, 3)
		// Bytes that follow the value must not be counted as part of it.
		trailing := rapid.SliceOfN(rapid.Byte(), 0, 5).Draw(t, "behind")
		if n, ok := valueBytes(append(bytes.Clone(w.Buf), trailing...)); !ok || n != len(w.Buf) {
			t.Fatalf("valueBytes(%q + trailing bytes) = %d, %v; want %d, true", w.Buf, n, ok, len(w.Buf))
		}
		// If the value is truncated, the reported size must not extend past the input.
		cut := rapid.IntRange(0, len(w.Buf)-1).Draw(t, "cut")
		if n, ok := valueBytes(w.Buf[:cut]); ok && n > cut {
			t.Fatalf("valueBytes(%q) = %d, want at most %d", w.Buf[:cut], n, cut)
		}
	})
}

func TestReply_MalformedRepliesAreRejected(t *testing.T) {
	for _, bad := range []string{
		// These values are truncated or lack a terminator, or have an invalid length or an unknown
		// type byte. The last one nests 100,000 arrays without an innermost element.
		"", "\r\n", "$", "$5\r\n", "$5\r\nab\r\n", "$-2\r\n", "$99999999999999999999\r\n", "$2\r\nabXX", "*2\r\n:1\r\n", "*-2\r\n", "?1\r\n",
		"*1000000\r\n:1\r\n", "%1\r\n:1\r\n", "$a\r\n", strings.Repeat("*1\r\n", 100_000),
	} {
		if n, ok := valueBytes([]byte(bad)); ok {
			t.Errorf("valueBytes(%q) = %d, true; want it to be rejected", bad, n)
		}
	}
	// intReply accepts only a single complete integer that fits in an int64.
	for _, bad := range []string{"", ":", ":1", ":x\r\n", "+1\r\n", ":1\r\n:2\r\n", ":9223372036854775808\r\n"} {
		if n, ok := intReply([]byte(bad)); ok {
			t.Errorf("intReply(%q) = %d, true; want it to be rejected", bad, n)
		}
	}
	if n, ok := intReply([]byte(":-9223372036854775808\r\n")); !ok || n != math.MinInt64 {
		t.Errorf("intReply(MinInt64) = %d, %v; want MinInt64, true", n, ok)
	}
}

// FuzzReplyValue checks that no reply from a node can make the router panic, read past the end of
// the reply, or allocate memory.
func FuzzReplyValue(f *testing.F) {
	f.Add([]byte("*2\r\n$3\r\nabc\r\n_\r\n"))
	f.Add([]byte("%1\r\n+a\r\n*1\r\n:1\r\n"))
	f.Add([]byte(strings.Repeat("*1\r\n", 9)))
	f.Fuzz(func(t *testing.T, data []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		n, ok := valueBytes(data)
		runtime.ReadMemStats(&after)
		// The shortest RESP value is 3 bytes long: a type byte and CRLF.
		if ok && (n < 3 || n > len(data)) {
			t.Fatalf("valueBytes(%q) = %d, want between 3 and %d", data, n, len(data))
		}
		// TotalAlloc covers the whole process, so leave some slack for other goroutines.
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 64<<10 {
			t.Fatalf("valueBytes allocated %d bytes, want at most 64 KiB", allocated)
		}
		intReply(data)
		if elements, ok := request.Elements(data, -1); ok && 3*len(elements) >= len(data) {
			t.Fatalf("Elements(%q) returned %d elements, more than fit in %d bytes", data, len(elements), len(data))
		}
	})
}

// valueBytes returns the size of the first value in a reply.
func valueBytes(reply []byte) (n int, ok bool) {
	value, _, ok := resp.CutValue(reply)
	return len(value), ok
}
