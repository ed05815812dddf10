//go:build integration || long

package index

import (
	"fmt"
	"math"
	"runtime"
	"strconv"
	"testing"
)

func TestBytes_IsCloseToTheHeap(t *testing.T) {
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	hashes := corpus(10_000)
	absentFields := "SCHEMA"
	for i := range 100 {
		absentFields += fmt.Sprintf(" n%d NUMERIC t%[1]d TAG SORTABLE", i)
	}
	for _, definition := range []string{corpusSchema, absentFields} {
		before := heap()
		x := newIndex(t, definition)
		for i, h := range hashes {
			x.Set("key:"+strconv.Itoa(i), i%64, h, math.MaxInt64)
		}
		used := heap() - before
		if ratio := float64(x.Bytes()) / used; ratio < 0.8 || ratio > 1.3 {
			t.Errorf("%.40s: Bytes() = %d, want close to the heap growth of %.0f", definition, x.Bytes(), used)
		}
	}
	runtime.KeepAlive(hashes)
}
