package command

import (
	"fmt"
	"testing"
)

func TestMemoryUsage_IsNearTheRealMemory(t *testing.T) {
	for _, form := range []string{"HSET k field:%010d 32-bytes-0123456789abcdefghijklm", "SADD k member:%09d", "ZADD k %[1]d member:%013[1]d", "RPUSH k item:%011d", "XADD k * sensor %016d"} {
		x := newExecutor(t, 2)
		add := func(from, to int) (estimate, real int64) {
			for i := from; i < to; i++ {
				x.line(fmt.Sprintf(form, i*7919%10_000))
			}
			fmt.Sscanf(x.line("MEMORY USAGE k SAMPLES 0"), ":%d", &estimate)
			return estimate, x.table.Stats().Bytes
		}
		estimateBefore, realBefore := add(0, 1000) // leaves out what an empty table takes
		estimate, real := add(1000, 10_000)
		if ratio := float64(estimate-estimateBefore) / float64(real-realBefore); ratio < 0.85 || ratio > 1.15 {
			t.Errorf("%s: the estimate is %.2f times the memory", form, ratio)
		}
	}
}
