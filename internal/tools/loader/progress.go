package loader

import (
	"sync"
	"sync/atomic"
)

// Progress holds the counters of a Load or a Pipe, which may be read while it is running. A Pipe
// counts commands as records.
type Progress struct {
	Loaded  atomic.Int64 // records stored
	Unknown atomic.Int64 // records that may or may not have been stored when the load failed
	Bad     atomic.Int64 // invalid lines and rejected records
	Empty   atomic.Int64 // rows skipped because they have a key but no value
	Expired atomic.Int64 // records skipped because they had already expired
	Present atomic.Int64 // records skipped because their keys exist; see ErrPresent
	Setup   atomic.Int64 // commands among Loaded that only affect the connection, such as SELECT
	Bytes   atomic.Int64 // total size of stored keys and values
	// Repeated counts the records that have the key of an earlier record. Only the first
	// MaxRememberedKeys keys are recognized.
	Repeated atomic.Int64

	read atomic.Int64 // number of records read

	mu           sync.Mutex
	isIncomplete atomic.Bool // some record was not stored, and was not to be skipped
	firstMissing int64       // the number of the first such record; guarded by mu
}

// Completed returns the number of leading input records that are known to have been stored or
// skipped, once the load has returned. To resume a failed load, pass this number as its Skip option.
func (p *Progress) Completed() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isIncomplete.Load() {
		return p.firstMissing
	}
	return p.read.Load()
}

func (p *Progress) advance(records int64) { p.read.Add(records) }

// stopAt records that resuming must include the record with the given number. It reports whether
// that is the first such record in the input.
func (p *Progress) stopAt(number int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isIncomplete.Swap(true) && p.firstMissing < number {
		return false
	}
	p.firstMissing = number
	return true
}
