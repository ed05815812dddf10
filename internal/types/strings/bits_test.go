package strings_test

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The tests run commands on a commandtest.Executor, an in-memory store without a server. The
// argument 2 of commandtest.New selects RESP2, and Line runs one command and returns its raw reply.

// set stores a binary value, which Line cannot do because it splits its input at spaces.
func set(x *commandtest.Executor, key string, value []byte) {
	x.Run([][]byte{[]byte("SET"), []byte(key), value})
}

// BITOP and BITCOUNT process eight bytes at a time, so the test uses random lengths that cover
// every remainder, and compares the results with a simple byte-by-byte computation.
func TestBitOp_MatchesBytewiseComputation(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var padded [3][80]byte
		longest := 0
		for i, key := range []string{"a", "b", "c"} {
			value := padded[i][:1+random.IntN(80)]
			for j := range value {
				value[j] = byte(random.Uint32())
			}
			set(x, key, value)
			longest = max(longest, len(value))
		}
		for name, op := range map[string]func(a, b, c byte) byte{
			"AND":   func(a, b, c byte) byte { return a & b & c },
			"OR":    func(a, b, c byte) byte { return a | b | c },
			"XOR":   func(a, b, c byte) byte { return a ^ b ^ c },
			"DIFF":  func(a, b, c byte) byte { return a &^ (b | c) },
			"DIFF1": func(a, b, c byte) byte { return (b | c) &^ a },
			"ANDOR": func(a, b, c byte) byte { return a & (b | c) },
			// ONE keeps the bits that are set in exactly one source. XOR alone would also keep
			// those that are set in all three.
			"ONE": func(a, b, c byte) byte { return (a ^ b ^ c) &^ (a & b & c) },
		} {
			want := make([]byte, longest)
			ones := 0
			for i := range want {
				want[i] = op(padded[0][i], padded[1][i], padded[2][i])
				ones += bits.OnesCount8(want[i])
			}
			x.Line("BITOP " + name + " result a b c")
			if got := x.Line("GET result"); got != resptest.Bulk(want) {
				t.Fatalf("BITOP %s of %x = %q, want %q", name, padded, got, want)
			}
			if got := x.Line("BITCOUNT result"); got != fmt.Sprintf(":%d\r\n", ones) {
				t.Fatalf("BITCOUNT of %x = %q, want %d", want, got, ones)
			}
			x.Line("BITOP NOT result result")
			if got := x.Line("BITCOUNT result"); got != fmt.Sprintf(":%d\r\n", 8*longest-ones) {
				t.Fatalf("BITCOUNT after BITOP NOT of %x = %q, want %d", want, got, 8*longest-ones)
			}
		}
	}
}

// BITPOS skips whole 64-bit words, so the test places a single bit at every offset and searches
// ranges that start and end on and off word boundaries. The key "1" holds a single set bit, and the
// key "0" holds its complement. Each key is thus named after the bit to search for.
func TestBitPos_FindsASingleBitAnywhere(t *testing.T) {
	const length = 27 * 8
	x := commandtest.New(t, types.Table(), 2)
	for at := range length {
		set(x, "1", make([]byte, length/8))
		x.Line(fmt.Sprint("SETBIT 1 ", at, " 1"))
		// Store the complement of key "1" in key "0".
		x.Line("BITOP NOT 0 1")
		for _, r := range [][2]int{{0, length - 1}, {0, 63}, {0, 64}, {3, 135}, {72, 199}} {
			want := at
			if at < r[0] || at > r[1] {
				want = -1
			}
			for bit := range 2 {
				// bit appears twice, first as the key and then as the value to find.
				line := fmt.Sprint("BITPOS ", bit, bit, r[0], r[1], " BIT")
				if got := x.Line(line); got != fmt.Sprintf(":%d\r\n", want) {
					t.Fatalf("%s = %q, want %d", line, got, want)
				}
			}
		}
	}
}
