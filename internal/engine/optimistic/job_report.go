package optimistic

import (
	"errors"
	"hash/maphash"

	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file records what a job has done, and reports it once, however often the job has run.

// statistics holds the counters and events of one attempt. Only the attempt that commits is
// reported.
type statistics struct {
	hits, misses uint32
	missed       [][]byte // keys for keymiss events
	written      [][]byte // keys for Caller.Tracker
	script       string   // see request.Reply.Script
	calls        []callCount
	reason       wire.Reason          // a condition that a proxy has to know about
	monitorLines request.MonitorLines // script commands for MONITOR, if the job is monitored
	outOfMemory  bool                 // the memory limit rejected a write
	// sampled is the number of commands that were sampled for the hot keys, and accesses holds some
	// of them.
	sampled    int
	accesses   []keysample.Access
	nextSample keysample.Countdown
}

// A callCount counts the calls of one command within a job.
type callCount struct {
	spec          *command.Spec
	inScript      bool
	calls, errors uint64
	failure       []byte // the first error reply
}

func (c *callCount) add(reply []byte) {
	c.calls++
	c.errors += request.CountError(reply)
	if c.errors > 0 && c.failure == nil {
		c.failure = request.ErrorExcerpt(reply)
	}
}

func (s *statistics) countCall(spec *command.Spec, inScript bool, reply []byte) {
	for i := range s.calls {
		if c := &s.calls[i]; c.spec == spec && c.inScript == inScript {
			c.add(reply)
			return
		}
	}
	s.calls = append(s.calls, callCount{spec: spec, inScript: inScript})
	s.calls[len(s.calls)-1].add(reply)
}

// report adds the job's monitored script commands, used keys and statistics to its reply.
func (j *job) report(out *request.Reply) {
	s := &j.statistics
	result := &out.Head.Result
	result.Reason = s.reason
	start := len(out.W.Buf)
	if j.request.ScriptCalls != nil {
		*j.request.ScriptCalls = string(s.monitorLines.Text)
	} else if len(s.monitorLines.Text) > 0 {
		out.W.Bulk(s.monitorLines.Text)
		result.ScriptCallBytes = uint32(len(out.W.Buf) - start)
	}
	if used, ok := j.request.Tracker.(*request.UsedKeys); ok {
		start = len(out.W.Buf)
		used.AppendTo(out.W)
		result.UsedKeyBytes = uint32(len(out.W.Buf) - start)
	}
	out.Script = s.script
	out.Hits = s.hits
	out.Misses = s.misses
	for _, count := range s.calls {
		j.conn.client.CountCalls(count.spec, count.calls, count.errors, count.failure, count.inScript)
	}
	e := j.conn.runner
	j.countRejection()
	for _, access := range s.accesses {
		access.Weight *= float64(s.sampled) / float64(len(s.accesses))
		e.HotKeys.Add(access, j.request.Now)
	}
}

// countRejection counts a finished job if the memory limit has rejected its commit or one of its
// writes. It omits a job that a proxy will resend on its own, which is counted then.
func (j *job) countRejection() {
	rejected := j.outcome == outcomeRejected
	lackedMemory := j.statistics.outOfMemory || (rejected && errors.Is(j.err, memory.ErrLimit))
	isGrouped := j.request.NamesPredecessor || j.request.Bundled
	isResent := isGrouped && (rejected || j.outcome == outcomeFailed)
	if lackedMemory && !isResent {
		j.conn.runner.Limiter.Rejected.Add(1)
	}
}

// reportKeys sends keymiss events for the keys that the job did not find, and notifies its tracker
// of the keys that it wrote. The indexOf function returns the index of the log entry that wrote a
// key.
func (j *job) reportKeys(indexOf func(key []byte) uint64) {
	for _, key := range j.statistics.missed {
		j.conn.runner.Host.KeyMissed(key)
	}
	for _, key := range j.statistics.written {
		j.request.Tracker.Wrote(key, j.conn.runner.Versions.VersionOffset().Version(indexOf(key)))
	}
}

// maxRememberedLines bounds the memory of a lineHistory.
const maxRememberedLines = 1024

var lineSeed = maphash.MakeSeed()

// A lineHistory keeps a job that runs again from repeating the lines that it has written to the
// server's log or to the ACL log. Such lines cannot wait for the commit, because they matter most for
// a script that never finishes.
type lineHistory struct {
	hashes  []uint64 // of the first lines, as the latest attempt to reach them wrote them
	written int      // highest number of lines in any attempt
	next    int      // number of lines in the running attempt
}

// isNew records the running attempt's next line. It returns false if an earlier attempt has written
// the same line at the same position. Beyond maxRememberedLines, only the position is compared.
func (h *lineHistory) isNew(line string) bool {
	i := h.next
	h.next++
	isNew := i >= h.written
	h.written = max(h.written, h.next)
	switch hash := maphash.String(lineSeed, line); {
	case i < len(h.hashes):
		isNew = h.hashes[i] != hash
		h.hashes[i] = hash
	case i < maxRememberedLines:
		h.hashes = append(h.hashes, hash)
	}
	return isNew
}
