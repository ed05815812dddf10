package types_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types"
)

// For each collection type, the test grows one key from 1,000 to 10,000 elements. The increase in
// the estimate from MEMORY USAGE must be within 15% of the increase in the store's actual size.
//
// commandtest.New returns an executor with an empty store (x.Data) that replies in RESP2. Its Line
// method runs one command and returns the raw reply.
func TestMemoryUsage_IsCloseToActualMemory(t *testing.T) {
	for _, format := range []string{
		"HSET k field:%010d 32-bytes-0123456789abcdefghijklm", "SADD k member:%09d",
		"ZADD k %[1]d member:%013[1]d", "RPUSH k item:%011d", "XADD k * sensor %016d",
	} {
		x := commandtest.New(t, types.Table(), 2)
		add := func(from, to int) (estimate, real int64) {
			for i := from; i < to; i++ {
				// Multiplying by a prime visits every number below 10,000 once, in scrambled order.
				x.Line(fmt.Sprintf(format, i*7919%10_000))
			}
			// An integer reply has the form ":123".
			fmt.Sscanf(x.Line("MEMORY USAGE k"), ":%d", &estimate)
			return estimate, x.Data.Stats().Bytes
		}
		estimateBefore, actualBefore := add(0, 1000) // baseline that excludes the table's fixed overhead
		estimate, real := add(1000, 10_000)
		if ratio := float64(estimate-estimateBefore) / float64(real-actualBefore); ratio < 0.85 || ratio > 1.15 {
			t.Errorf("%s: MEMORY USAGE is %.2f times the actual memory, want 0.85 to 1.15", format, ratio)
		}
	}
}

func TestMemoryUsage_DoesNotDependOnTheFirstElements(t *testing.T) {
	for _, size := range []struct{ first, rest int }{{100_000, 500}, {10, 5000}} {
		x := commandtest.New(t, types.Table(), 2)
		push := func(length, count int) {
			x.Run(append(resp.Args("RPUSH", "k"), slices.Repeat([][]byte{make([]byte, length)}, count)...))
		}
		push(size.first, 5)
		push(size.rest, 200)
		var got int
		fmt.Sscanf(x.Line("MEMORY USAGE k"), ":%d", &got)
		if want := 5*size.first + 200*size.rest; got < want || got > want*5/4 {
			t.Errorf("MEMORY USAGE = %d for elements of %v bytes, want slightly more than %d", got, size, want)
		}
	}
}
