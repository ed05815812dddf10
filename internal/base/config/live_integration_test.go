//go:build integration || long

package config

import (
	"fmt"
	"sync"
	"testing"
)

func TestSet_ConcurrentSetsAreNotLost(t *testing.T) {
	l := NewLive(Default())
	var wg sync.WaitGroup
	for _, name := range []string{"memory-limit", "max-connections", "max-connections-per-address"} {
		wg.Go(func() {
			// Each goroutine counts up its own setting from 1<<20, which is valid for all three. No
			// final value may be overwritten by another goroutine's stale copy.
			for i := range 200 {
				if _, err := l.Set([]Pair{{name, fmt.Sprint(1<<20 + i)}}, nil); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if c := l.Current(); c.MemoryLimit != 1<<20+199 || c.MaxConnections != 1<<20+199 || c.MaxConnectionsPerAddress != 1<<20+199 {
		t.Errorf("Current() = %+v, want the last value of each writer", c)
	}
}
