package server

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync"
)

// errorCodes counts the error replies to RESP clients by their first word, for INFO errorstats. It is safe for concurrent use.
type errorCodes struct {
	mu     sync.Mutex
	counts map[string]*uint64 // guarded by mu
}

// Scripts can make up codes, so their number and their length have limits.
const (
	maxErrorCodes = 128
	maxErrorCode  = 32
)

// count counts a reply that begins with a minus sign.
func (e *errorCodes) count(reply []byte) {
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
		if n = new(uint64); e.counts == nil {
			e.counts = map[string]*uint64{}
		}
		e.counts[string(code)] = n
	}
	*n++
}

func (e *errorCodes) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.counts = nil
}

func infoErrorStats(s *Server, b *infoText) {
	e := &s.stats.errorCodes
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, code := range slices.Sorted(maps.Keys(e.counts)) {
		b.Field("errorstat_"+code, fmt.Sprint("count=", *e.counts[code]))
	}
}
