package hyperloglog

import (
	"hash/maphash"
	"sync/atomic"
	"unsafe"
)

// Estimates remembers the estimates of recently counted values. It recognizes a value by a randomly
// seeded 64-bit hash of its bytes, which takes a small fraction of the time to count it, so nothing has
// to be invalidated when a value changes. It is safe for concurrent use.
type Estimates struct {
	seed  maphash.Seed
	slots [1024]atomic.Pointer[knownCount]
}

type knownCount struct{ hash, count uint64 }

// NewEstimates returns an empty cache.
func NewEstimates() *Estimates { return &Estimates{seed: maphash.MakeSeed()} }

// Count returns the same result as the function Count.
func (e *Estimates) Count(values ...[]byte) (uint64, error) {
	if len(values) != 1 {
		return Count(values...)
	}
	// Unlike maphash.Bytes, Comparable hashes a long string in a single pass.
	hash := maphash.Comparable(e.seed, unsafe.String(unsafe.SliceData(values[0]), len(values[0])))
	slot := &e.slots[hash%uint64(len(e.slots))]
	if known := slot.Load(); known != nil && known.hash == hash {
		return known.count, nil
	}
	count, err := Count(values...)
	if err == nil {
		slot.Store(&knownCount{hash, count})
	}
	return count, err
}
