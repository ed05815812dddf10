//go:build integration || long

package store

import (
	"fmt"
	"strings"
	"testing"
)

// Each member has about 304 bytes, so storing it in both trees would take more than 600. The limit
// of 420 allows for one copy plus overhead, whatever scores and prefixes the members share.
func TestSortedSet_StoresLongMembersOnce(t *testing.T) {
	const count = 2000
	long := strings.Repeat("x", 300)
	for name, at := range map[string]func(i int) Element{
		"distinct scores": func(i int) Element { return Element{Key: fmt.Append(nil, long, i), Score: float64(i)} },
		"one score":       func(i int) Element { return Element{Key: fmt.Append(nil, i, long)} },
		"one prefix":      func(i int) Element { return Element{Key: fmt.Append(nil, long, i)} },
		"many prefixes":   func(i int) Element { return Element{Key: fmt.Append(nil, i%30, long, i)} },
	} {
		for _, bulk := range []bool{false, true} {
			table := New(Options{Stripes: 1})
			openLocked(table, "z", func(c *Collection) {
				if bulk {
					c.Fill(count, at)
				}
				for i := range count {
					// Multiplying by a prime adds the members in a scattered order.
					c.Add(at(i * 7919 % count))
				}
				checkMembers(t, c)
			})
			if got := table.Stats().Data / count; got > 420 {
				t.Errorf("%s, bulk %v: a member of about 304 bytes uses %d bytes, want at most 420", name, bulk, got)
			}
			table.Close()
		}
	}
}
