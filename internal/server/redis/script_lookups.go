package redis

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// scriptLookups remembers what this process has learned about the cluster's scripts, so that a pipeline does not
// wait for the same question again. It has two kinds of entries: the searches of FindScript that have failed, and
// the SCRIPT LOAD and SCRIPT EXISTS commands that have found all their scripts. It is safe for concurrent use.
type scriptLookups struct {
	flushes atomic.Uint64 // counts SCRIPT FLUSH, also where Shared.ScriptFlushes does not: without a cluster

	mu    sync.Mutex
	times map[string]int64 // in unix ms, by a SHA-1 digest of the lookup; guarded by mu
}

const (
	maxScriptLookups = 4096
	maxLookupBytes   = 256 << 10 // the digest of a longer command would delay the event loop
	maxBeforeLookup  = 512       // pending replies; each lookup among them has a goroutine
	// lookupLifetimeMs limits how long a script is assumed to exist, because it can also be evicted.
	lookupLifetimeMs = 10_000
)

func (l *scriptLookups) add(key string, time int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.times == nil || len(l.times) == maxScriptLookups {
		l.times = map[string]int64{}
	}
	l.times[key] = time
}

// timeOf returns 0 for an unknown lookup.
func (l *scriptLookups) timeOf(key string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.times[key]
}

// isScriptLookup accepts nil.
func isScriptLookup(spec *command.Spec) bool {
	return spec != nil && (spec.Tag == command.TagScriptLoad || spec.Tag == command.TagScriptExists)
}

// lookupKey identifies a SCRIPT LOAD or SCRIPT EXISTS until the next SCRIPT FLUSH. It is empty for other commands.
func (s *Service) lookupKey(spec *command.Spec, args [][]byte) string {
	if !isScriptLookup(spec) || memoryOf(args) > maxLookupBytes {
		return ""
	}
	return script.Digest(fmt.Sprintf("%d %d %s", s.ScriptFlushes()+s.lookups.flushes.Load(), spec.ID, args[2:]))
}

// repeatsScriptLookup reports whether the command with this lookupKey is about scripts that the cluster already has.
// It is still executed, but it neither affects the connection's other requests nor depends on them.
func (s *frontEnd) repeatsScriptLookup(key string) bool {
	forwarder, ok := s.conn.Backend.(*proxy.ConnBackend)
	if !ok || !s.conn.UsesProxy() || key == "" || s.conn.Queue.Open >= maxBeforeLookup {
		return false
	}
	if s.shared.NowMs()-s.service.lookups.timeOf(key) > lookupLifetimeMs {
		return false
	}
	forwarder.InterruptReads()
	return true
}
