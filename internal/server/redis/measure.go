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

// Measuring commands for SLOWLOG, COMMANDLOG and HOTKEYS. Usually the session times whole batches, and only
// commands from config.LargeBytes on come here. With low limits, or while HOTKEYS collects, each command does.

// serveMeasured is serve with a clock.
func serveMeasured(s *frontEnd, spec *command.Spec, args [][]byte) {
	each := s.conn.Meter.TimesEach()
	use := keyUse(s, spec, args)
	if each {
		s.conn.Meter.Subject.Reset()
	}
	last := s.conn.Queue.Tail
	mark := len(s.out.Buf)
	began := time.Now()
	s.serve(spec, args)
	took := time.Since(began) + s.conn.Meter.Waited
	replyBytes := len(s.out.Buf) - mark
	if s.conn.Postponed {
		return // it is served again
	}
	var deferred *session.PendingReply // see measureDeferred
	if w := s.conn.Queue.Tail; w != last {
		deferred = w
	}
	if each {
		noteSizes(s, spec, args, replyBytes)
		if deferred != nil {
			deferred.SlowArgs = metrics.SlowWords(spec, args)
			deferred.Began = began
		} else {
			noteIfSlow(s, spec, args, took)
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

// measureDeferred is the rest of the measuring for a reply that has come later.
func measureDeferred(s *frontEnd, w *session.PendingReply, replyBytes int) {
	note := noteOf(w)
	if note.use != nil {
		recordUse(s, note.use, replyBytes)
	}
	c := s.settings()
	if note.spec == nil || !reaches(replyBytes, c.LargeReplyBytes) {
		return
	}
	logged := w.Subject.Describe(note.spec.FullName())
	logged.Args = w.SlowArgs
	s.shared.NoteLarge(s.conn, &s.shared.LargeReplies, c.LargeRepliesKept, logged.Words(), replyBytes)
}

// noteIfSlow adds a command to SLOWLOG if it has reached the limit.
func noteIfSlow(s *frontEnd, spec *command.Spec, args [][]byte, took time.Duration) {
	if took < s.shared.SlowLimit() {
		return
	}
	meter := &s.conn.Meter
	c := meter.Subject.Describe(spec.FullName())
	c.Args = metrics.SlowWords(spec, args)
	s.shared.NoteSlow(s.conn, c, took, request.Runs{Count: 1, Time: took - meter.Waited})
}

// noteLarge is noteSizes, unless serveMeasured will call that.
func noteLarge(s *frontEnd, spec *command.Spec, args [][]byte, replyBytes int) {
	if !s.conn.Postponed && !s.conn.Meter.TimesEach() {
		noteSizes(s, spec, args, replyBytes)
	}
}

// noteSizes adds a command to the logs whose limits it has reached. replyBytes is 0 for a deferred reply.
func noteSizes(s *frontEnd, spec *command.Spec, args [][]byte, replyBytes int) {
	shared := s.shared
	c := s.settings()
	if size := requestBytes(args); reaches(size, c.LargeRequestBytes) {
		shared.NoteLarge(s.conn, &shared.LargeRequests, c.LargeRequestsKept, metrics.SlowWords(spec, args), size)
	}
	if reaches(replyBytes, c.LargeReplyBytes) {
		shared.NoteLarge(s.conn, &shared.LargeReplies, c.LargeRepliesKept, metrics.SlowWords(spec, args), replyBytes)
	}
}

// reaches compares a size with a limit of COMMANDLOG, which is -1 for never.
func reaches(bytes, limit int) bool { return bytes > 0 && limit >= 0 && bytes >= limit }

// requestBytes returns the size of a command in RESP.
func requestBytes(args [][]byte) int {
	var digits [20]byte
	header := func(n int) int { return len(strconv.AppendInt(digits[:0], int64(n), 10)) + len("*\r\n") }
	size := header(len(args))
	for _, arg := range args {
		size += header(len(arg)) + len(arg) + len("\r\n")
	}
	return size
}

// keyUse returns a command for HOTKEYS, with copies of its keys; nil if HOTKEYS does not collect. EXEC has the
// keys and the bytes of its commands.
func keyUse(s *frontEnd, spec *command.Spec, args [][]byte) *hotkeys.Use {
	if !s.service.hotKeys.Active() || !s.conn.Meter.OfClient() {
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

func recordUse(s *frontEnd, use *hotkeys.Use, replyBytes int) {
	use.Bytes += int64(replyBytes)
	if !s.service.hotKeys.Record(use, s.shared.Clock()) {
		s.service.Hooks.followProfiler(&s.service.hotKeys)
	}
}
