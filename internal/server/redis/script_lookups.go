package redis

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// scriptLookups caches the results of cluster-wide script lookups. A script may be known only to
// another server, so looking up its digest can take a network round trip, and a pipeline would
// otherwise wait for the same lookup repeatedly. The cache holds two kinds of entries:
//
//   - Searches that failed. If a pipeline contains 100 EVALSHA commands for an unknown script,
//     Service.FindScript searches once and reuses the result for all commands that had arrived by
//     then.
//   - SCRIPT LOAD or SCRIPT EXISTS commands that found all of their scripts. When a client repeats
//     such a command, the rest of its pipeline need not wait for it. See repeatsScriptLookup.
//
// It is safe for concurrent use.
type scriptLookups struct {
	// flushes counts SCRIPT FLUSH commands. Unlike Process.ScriptFlushes, it also counts them when
	// there is no cluster.
	flushes atomic.Uint64

	mu    sync.Mutex
	times map[string]int64 // lookup time in Unix ms, keyed by SHA-1 digest; guarded by mu
}

const (
	maxScriptLookups = 4096
	maxLookupBytes   = 256 << 10 // hashing a longer command would stall the event loop
	maxBeforeLookup  = 512       // limit on pending replies, since each lookup needs a goroutine
	// lookupLifetimeMs limits how long a script is assumed to still exist, because scripts can be
	// evicted as well as flushed.
	lookupLifetimeMs = 10_000
)

// add records a lookup at the given time, in Unix milliseconds. A full cache is simply emptied
// first.
func (l *scriptLookups) add(key string, time int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.times == nil || len(l.times) == maxScriptLookups {
		l.times = map[string]int64{}
	}
	l.times[key] = time
}

// timeOf returns the time of the lookup with the given key, or 0 if it is not cached.
func (l *scriptLookups) timeOf(key string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.times[key]
}

// isScriptLookup reports whether spec is SCRIPT LOAD or SCRIPT EXISTS. spec may be nil.
func isScriptLookup(spec *command.Spec) bool {
	return spec != nil && (spec.Tag == command.TagScriptLoad || spec.Tag == command.TagScriptExists)
}

// lookupKey returns the cache key for a SCRIPT LOAD or SCRIPT EXISTS command. The key changes with
// every SCRIPT FLUSH. lookupKey returns "" for other commands and for very long ones.
func (s *Service) lookupKey(spec *command.Spec, args [][]byte) string {
	if !isScriptLookup(spec) || memoryOf(args) > maxLookupBytes {
		return ""
	}
	return script.Digest(fmt.Sprintf("%d %d %s", s.process.ScriptFlushes()+s.lookups.flushes.Load(), spec.ID, args[2:]))
}

// repeatsScriptLookup reports whether the command with the given lookupKey concerns only scripts
// that the cluster is known to have. Such a command is still executed, but it is independent of the
// connection's other requests and can overlap with them.
func (s *frontEnd) repeatsScriptLookup(key string) bool {
	forwarder, ok := s.conn.Backend.(*proxy.ConnBackend)
	if !ok || !s.conn.UsesProxy() || key == "" || s.conn.Queue.Open >= maxBeforeLookup {
		return false
	}
	if s.shared.NowMs()-s.service.lookups.timeOf(key) > lookupLifetimeMs {
		return false
	}
	// This command will stay pending, so tell the proxy, which forwards the connection's commands
	// to other nodes, to end its current sequence of reads. Otherwise, each read between two such
	// commands would wait for its own read barrier, the check that a replica is up to date.
	forwarder.Pipeline().InterruptReads()
	return true
}
