package search

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Scans start at random times and advance at very different speeds, so that they join a sweep
// midway or are left behind, while the table grows. Each must return all keys that existed when it
// started.
func TestScan_ReturnsEveryMatchingKeyWhileSharingASweep(t *testing.T) {
	data := enginetest.Standalone(t)
	table := data.Partition([]byte("{tag}")).Table
	r := rand.New(rand.NewPCG(suite.Seed(t), 0))
	var written []string
	write := func(n int) {
		for range n {
			key := fmt.Sprintf("%d:{tag}%060d", r.IntN(30), len(written))
			enginetest.Write(t, data, "HSET "+key+" n 1")
			written = append(written, key)
		}
	}
	write(3000)

	type running struct {
		*scan
		missing  map[string]bool
		progress float64
	}
	var s sweeps
	var scans [8]*running
	for finished := 0; finished < 60; {
		i := r.IntN(1 + r.IntN(len(scans))) // the last scans rarely have a turn
		if scans[i] == nil {
			prefix := []string{"", "1", "2", "17:"}[r.IntN(4)]
			c := s.start(sweepID{table, 0}, store.KindHash, []string{prefix, prefix + "1"})
			scans[i] = &running{scan: c, missing: map[string]bool{}}
			for _, key := range written {
				if strings.HasPrefix(key, prefix) {
					scans[i].missing[key] = true
				}
			}
		}
		c := scans[i]
		for _, key := range c.next(&c.progress) {
			delete(c.missing, key)
		}
		if c.progress == 1 {
			if len(c.missing) > 0 {
				t.Fatalf("the scan of %q ended without %d of its keys", c.prefixes, len(c.missing))
			}
			scans[i] = nil
			finished++
		}
		write(r.IntN(2))
	}
}
