package metrics

import (
	"bytes"
	"sync"
)

// ErrorCodes counts the error replies to RESP clients by their first word, for INFO errorstats.
// It is safe for concurrent use.
type ErrorCodes struct {
	mu     sync.Mutex
	counts map[string]*uint64 // guarded by mu
}

// Scripts can make up codes, so their number and their length have limits.
const (
	maxErrorCodes = 128
	maxErrorCode  = 32
)

// Count counts a reply that begins with a minus sign.
func (e *ErrorCodes) Count(reply []byte) {
	code := []byte("ERR")
	if end := bytes.IndexAny(reply[:min(len(reply), maxErrorCode)], " :\r"); end > 1 && reply[end] == ' ' {
		code = reply[1:end]
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	n := e.counts[string(code)]
	if n == nil {
		if len(e.counts) == maxErrorCodes {
			return
		}
		n = new(uint64)
		if e.counts == nil {
			e.counts = map[string]*uint64{}
		}
		e.counts[string(code)] = n
	}
	*n++
}

func (e *ErrorCodes) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.counts = nil
}

// Counts returns the number of replies for each code.
func (e *ErrorCodes) Counts() map[string]uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	counts := make(map[string]uint64, len(e.counts))
	for code, n := range e.counts {
		counts[code] = *n
	}
	return counts
}
