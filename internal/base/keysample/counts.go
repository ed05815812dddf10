package keysample

import (
	"cmp"
	"slices"
)

const (
	// maxTrackedKeys is the maximum number of keys tracked at a time.
	maxTrackedKeys = 256
	// evictionSamples is the number of candidates examined when a key has to be evicted. The
	// candidate with the lowest count is evicted.
	evictionSamples = 8
	// MaxKeyBytes is the maximum length of a tracked key, which bounds memory usage.
	MaxKeyBytes = 1 << 10
)

// Key is a frequently accessed key and its usage counts.
type Key struct {
	Key []byte
	// Reads and Writes are in calls per second when returned by a Sampler. The HOTKEYS command uses
	// them for microseconds or bytes instead.
	Reads, Writes float64
	// inherited is the count taken over from the key that this one replaced. It protects the key
	// from eviction, but is not reported as usage.
	inherited float64
	samples   int // the number of calls to Add since the key entered the table
}

func (k *Key) score() float64 { return k.Reads + k.Writes + k.inherited }

// Counts tracks the keys with the highest counts in bounded memory, using the Space-Saving
// algorithm (Metwally et al., 2005). When the table is full, a new key replaces a key with a low
// count and inherits that count. As a result, a hot key stays in the table no matter how many rare
// keys pass through it.
type Counts map[string]*Key

// Add adds amount to the read or write count of key. Keys longer than 1 KiB are ignored.
func (c Counts) Add(key []byte, write bool, amount float64) {
	if len(key) > MaxKeyBytes {
		return
	}
	k := c[string(key)]
	if k == nil {
		k = &Key{Key: slices.Clone(key)}
		if len(c) == maxTrackedKeys {
			lowest := c.lowest()
			delete(c, string(lowest.Key))
			k.inherited = lowest.score()
		}
		c[string(key)] = k
	}
	k.samples++
	if write {
		k.Writes += amount
	} else {
		k.Reads += amount
	}
}

// lowest returns the key with the lowest count in a small random sample. Scanning the whole table
// would take longer than executing a command.
func (c Counts) lowest() (lowest *Key) {
	// The sample is random because Go randomizes the order of map iteration.
	seen := 0
	for _, k := range c {
		if lowest == nil || k.score() < lowest.score() {
			lowest = k
		}
		seen++
		if seen == evictionSamples {
			break
		}
	}
	return lowest
}

// Sorted returns a copy of the entries in descending order of reads plus writes. Inherited counts
// are ignored.
func (c Counts) Sorted() []Key {
	all := make([]Key, 0, len(c))
	for _, k := range c {
		all = append(all, *k)
	}
	slices.SortFunc(all, func(a, b Key) int {
		return cmp.Or(cmp.Compare(b.Reads+b.Writes, a.Reads+a.Writes), slices.Compare(a.Key, b.Key))
	})
	return all
}
