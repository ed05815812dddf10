package redis

import (
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/redis/hotkeys"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file measures commands for SLOWLOG, COMMANDLOG and HOTKEYS. Reading the clock for every
// command is expensive, so the connection normally times each batch of pipelined commands as a
// whole, and only commands of at least config.LargeBytes are examined here. When the thresholds are
// low, or while HOTKEYS is collecting, every command is measured individually.
//
// A command either writes its reply immediately, or is deferred or postponed. A deferred command
// has started, and a session.PendingReply holds its place in the reply queue until the result
// arrives. A postponed command could not start and will be executed again later.

// serveMeasured executes a command with frontEnd.serve, and records its duration and the sizes of
// its request and reply.
func serveMeasured(s *frontEnd, spec *command.Spec, args [][]byte) {
	timed := s.conn.Meter.TimesEach()
	use := keyUse(s, spec, args)
	if timed {
		s.conn.Meter.Subject.Reset()
	}
	prevTail := s.conn.Queue.Tail
	mark := len(s.out.Buf)
	began := time.Now()
	s.serve(spec, args)
	// Include any time that the command spent waiting for its read barrier, the check that the
	// replica is up to date.
	took := time.Since(began) + s.conn.Meter.Waited
	replyBytes := len(s.out.Buf) - mark
	if s.conn.Postponed() {
		return // the command is measured when it is retried
	}
	// If serve added an entry to the reply queue, the reply is not ready yet, and measureDeferred
	// completes the measurement.
	var deferred *session.PendingReply
	if w := s.conn.Queue.Tail; w != prevTail {
		deferred = w
	}
	if timed {
		logSizes(s, spec, args, replyBytes)
		if deferred != nil {
			deferred.SlowArgs = metrics.SlowWords(spec, args)
			deferred.Began = began
		} else {
			logIfSlow(s, spec, args, took)
		}
	}
	if use == nil {
		return
	}
	use.Time = took
	if deferred != nil {
		noteOf(deferred).use = use
	} else {
		recordUse(s, use, replyBytes)
	}
}

// measureDeferred completes the measurement of a command whose reply arrived asynchronously.
func measureDeferred(s *frontEnd, w *session.PendingReply, replyBytes int) {
	note := noteOf(w)
	if note.use != nil {
		recordUse(s, note.use, replyBytes)
	}
	c := s.settings()
	if note.spec == nil || !reachesThreshold(replyBytes, c.LargeReplyBytes) {
		return
	}
	logged := w.Subject.Describe(note.spec.FullName())
	logged.Args = w.SlowArgs
	s.shared.Stats.NoteLarge(s.conn, &s.shared.Stats.LargeReplies, c.LargeRepliesKept, logged.Words(), replyBytes)
}

// logIfSlow adds a command to the SLOWLOG if its duration reached the threshold.
func logIfSlow(s *frontEnd, spec *command.Spec, args [][]byte, took time.Duration) {
	if took < s.shared.Stats.SlowLimit() {
		return
	}
	meter := &s.conn.Meter
	c := meter.Subject.Describe(spec.FullName())
	c.Args = metrics.SlowWords(spec, args)
	s.shared.Stats.NoteSlow(s.conn, c, took, request.Runs{Count: 1, Time: took - meter.Waited})
}

// logLarge calls logSizes, unless the command was postponed or serveMeasured is going to do so.
func logLarge(s *frontEnd, spec *command.Spec, args [][]byte, replyBytes int) {
	if !s.conn.Postponed() && !s.conn.Meter.TimesEach() {
		logSizes(s, spec, args, replyBytes)
	}
}

// logSizes adds a command to the large-request and large-reply logs if it reached their thresholds.
// replyBytes is 0 if the reply is deferred.
func logSizes(s *frontEnd, spec *command.Spec, args [][]byte, replyBytes int) {
	stats := &s.shared.Stats
	c := s.settings()
	if size := requestBytes(args); reachesThreshold(size, c.LargeRequestBytes) {
		stats.NoteLarge(s.conn, &stats.LargeRequests, c.LargeRequestsKept, metrics.SlowWords(spec, args), size)
	}
	if reachesThreshold(replyBytes, c.LargeReplyBytes) {
		stats.NoteLarge(s.conn, &stats.LargeReplies, c.LargeRepliesKept, metrics.SlowWords(spec, args), replyBytes)
	}
}

// reachesThreshold reports whether a size reaches a COMMANDLOG threshold. A threshold of -1
// disables the log.
func reachesThreshold(bytes, limit int) bool { return bytes > 0 && limit >= 0 && bytes >= limit }

// requestBytes returns the size of a command's RESP encoding.
func requestBytes(args [][]byte) int {
	var digits [20]byte
	header := func(n int) int { return len(strconv.AppendInt(digits[:0], int64(n), 10)) + len("*\r\n") }
	size := header(len(args))
	for _, arg := range args {
		size += header(len(arg)) + len(arg) + len("\r\n")
	}
	return size
}

// keyUse returns the HOTKEYS record for a command, with copies of its keys, or nil if HOTKEYS is
// not collecting. The record for EXEC includes the keys and sizes of all queued commands.
func keyUse(s *frontEnd, spec *command.Spec, args [][]byte) *hotkeys.Use {
	if !s.service.hotKeys.Active() || !s.conn.Meter.ServesClient() {
		return nil
	}
	use := new(hotkeys.Use)
	add := func(spec *command.Spec, args [][]byte) {
		use.Bytes += int64(requestBytes(args))
		use.Write = use.Write || spec.Flags&command.FlagWrite != 0
		for key := range spec.KeysOf(args).All {
			use.Keys = append(use.Keys, key)
		}
	}
	add(spec, args)
	if spec.Tag == command.TagExec {
		for _, queued := range s.transaction.queue {
			add(queued.Spec, queued.Args)
		}
	}
	use.Keys = request.CloneArgs(use.Keys)
	return use
}

// recordUse passes a finished command to the HOTKEYS profiler, and disables the hook if the
// profiler is no longer collecting.
func recordUse(s *frontEnd, use *hotkeys.Use, replyBytes int) {
	use.Bytes += int64(replyBytes)
	if !s.service.hotKeys.Record(use, s.shared.Clock()) {
		s.service.Hooks.followProfiler(&s.service.hotKeys)
	}
}
