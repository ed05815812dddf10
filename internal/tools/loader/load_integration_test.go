//go:build integration || long

package loader

import (
	"context"
	"io"
	"runtime"
	"testing"
)

func TestLoad_KeepsMemoryBounded(t *testing.T) {
	const size = 32 << 20
	in, err := NewInput(io.LimitReader(endlessReader{}, size), Options{Name: "f", Format: Lines})
	if err != nil {
		t.Fatal(err)
	}
	var peakHeap uint64
	store := func(_ context.Context, batch []Record, _ func(int, error)) error {
		// Sample the heap about once every 65,536 lines.
		if batch[0].Line%(1<<16) < 256 {
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			peakHeap = max(peakHeap, stats.HeapAlloc)
		}
		return nil
	}
	p := &Progress{}
	if err := Load(context.Background(), in, LoadOptions{Store: store, Concurrency: 1}, p); err != nil {
		t.Fatal(err)
	}
	// Each line is 8 bytes. A peak below the 32 MiB input shows that Load does not hold all of it.
	if p.Loaded.Load() != size/8 || peakHeap > 24<<20 {
		t.Fatalf("loaded %d records with a peak heap of %d MiB, want all records and at most 24 MiB",
			p.Loaded.Load(), peakHeap>>20)
	}
}
