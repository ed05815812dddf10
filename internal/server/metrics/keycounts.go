package metrics

import (
	"cmp"
	"slices"
)

const (
	// hotTracked is the number of keys that are counted at the same time.
	hotTracked = 256
	// hotCompared is the number of keys of which the one with the lowest count makes room for a new one.
	hotCompared = 8
	// hotKeyBytes is the longest key that is counted; the memory is limited.
	hotKeyBytes = 1 << 10
)

// HotKey is a key that clients use often.
type HotKey struct {
	Key []byte
	// Reads and Writes are calls per second in HotKeys, and microseconds or bytes for HOTKEYS.
	Reads, Writes float64
	// inherited is the count that the key has taken over from another one. It is no use of this key.
	inherited float64
}

func (k *HotKey) uses() float64 { return k.Reads + k.Writes + k.inherited }

// KeyCounts finds the keys with the highest counts in limited memory, with the Space-Saving algorithm
// (Metwally et al., 2005): a key that is not counted yet replaces one with a low count, and continues from
// there. So a hot key stays, and many rare keys cannot push it out.
type KeyCounts map[string]*HotKey

// Add counts a use of a key. Keys above 1 KiB are ignored.
func (c KeyCounts) Add(key []byte, write bool, amount float64) {
	if len(key) > hotKeyBytes {
		return
	}
	k := c[string(key)]
	if k == nil {
		k = &HotKey{Key: slices.Clone(key)}
		if len(c) == hotTracked {
			lowest := c.lowest()
			delete(c, string(lowest.Key))
			k.inherited = lowest.uses()
		}
		c[string(key)] = k
	}
	if write {
		k.Writes += amount
	} else {
		k.Reads += amount
	}
}

// lowest returns the key with the lowest count among a few random ones. Comparing all would cost
// more than a command.
func (c KeyCounts) lowest() (lowest *HotKey) {
	seen := 0
	for _, k := range c {
		if lowest == nil || k.uses() < lowest.uses() {
			lowest = k
		}
		seen++
		if seen == hotCompared {
			break
		}
	}
	return lowest
}

// Sorted returns copies of the keys, the one with most of its own uses first.
func (c KeyCounts) Sorted() []HotKey {
	all := make([]HotKey, 0, len(c))
	for _, k := range c {
		all = append(all, *k)
	}
	slices.SortFunc(all, func(a, b HotKey) int {
		return cmp.Or(cmp.Compare(b.Reads+b.Writes, a.Reads+a.Writes), slices.Compare(a.Key, b.Key))
	})
	return all
}
