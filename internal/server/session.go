package server

import (
	"errors"
	"net/netip"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// link connects a session with its driver. It is safe for concurrent use.
type link interface {
	// deliver passes a finished wait to the session's goroutine, which calls Complete.
	deliver(w *wait)
	// close closes the connection soon. It may be called from any goroutine.
	close()
	// trim lets the session free its buffers.
	trim()
}

// Session is the state of one connection. The package comment says which goroutine may use it.
type Session struct {
	srv    *Server
	link   link
	id     uint64
	remote netip.AddrPort
	local  netip.AddrPort

	proto   metrics.Protocol
	closing bool        // send the output, then close
	abrupt  bool        // close at once, because the client does not read its replies
	cut     atomic.Bool // closed by cutOff, which has already counted it
	login   login
	// account is the connection's part of buffer-limit. Any goroutine may use it. It is closed with
	// the connection, which returns all its bytes.
	account budget.Account
	memory  sessionMemory

	input  inputBuffer
	parked bool // the session reads no more input, see canResume
	// barrier stops the session until work on another goroutine is done.
	barrier bool

	queue requestQueue
	gate  gate

	// backend executes the requests for data. It is one of the other two: see chooseBackend.
	backend request.Backend
	engine  request.Backend // nil in a router
	proxy   request.Backend // nil at a data port
	// switched is set while requests are pending that an earlier backend executes.
	switched bool
	state    request.ClientState

	// Values that refresh has read.
	now              int64 // unix ms
	ready, clustered bool
	busy             bool // a script has exceeded busy-reply-threshold

	// The present request. These are fields, so that they need no allocation.
	request request.Request
	// samePipeline is set while request needs only another command to be the next Request. Making it
	// anew would cost a twentieth of a GET.
	samePipeline bool
	command      [1]request.Command
	args         [][]byte
	hint         request.Hint // of its first key
	reply        request.Reply

	batch metrics.Batch
	// counts has the counters for this session's commands.
	counts *metrics.Counters
	parent *otlp.Parent // trace of the client that the commands belong to; nil: none

	w resp.Writer // w.Buf is the session's output, in both protocols

	resp   respSession
	native nativeSession

	meta sessionMeta
}

// inputBuffer holds input that is not processed yet: buf[off:].
type inputBuffer struct {
	buf []byte
	off int
}

// sessionMeta is the part of a session that other goroutines may read, for example for CLIENT LIST.
type sessionMeta struct {
	openedAt   int64                      // unix ms
	lastActive atomic.Int64               // time of the last request or reply
	frameSince atomic.Int64               // unix ms; since then a command is incomplete; 0: none
	outSince   atomic.Int64               // unix ms; since then output is unread; 0: none
	refused    atomic.Bool                // see refuseOutput
	greeted    atomic.Bool                // logged in, or no login necessary
	listening  atomic.Bool                // the client has subscribed to channels
	blocked    atomic.Pointer[blocked]    // nil: no command waits for keys
	subscriber atomic.Pointer[subscriber] // nil: not needed yet
	proxied    atomic.Bool                // Session.proxy is set
	proto      atomic.Uint32
	info       atomic.Pointer[clientInfo]
	user       atomic.Pointer[auth.User] // login.user; see sharedUser
	unread     unreadMessages
	work       clientWork
	monitor    atomic.Bool          // the client sees the commands of others
	push       atomic.Pointer[push] // nil: the client wants no topologies
	// trimmed is the time of the last call of trim.
	trimmed atomic.Int64
}

// Closing reports whether the connection must be closed after all earlier requests were answered and sent.
// The session reads no more input.
func (s *Session) Closing() bool { return s.closing }

// keepBufferBytes is the maximum size of a buffer that an idle connection keeps.
const keepBufferBytes = 4 << 10

// Input processes received bytes. It copies what it cannot process yet, so the caller may reuse data.
func (s *Session) Input(data []byte) {
	if s.closing {
		return
	}
	s.refresh()
	s.meta.lastActive.Store(s.now)
	var n int
	if s.input.off == len(s.input.buf) { // nothing is left from before: parse data directly
		n = s.consume(data)
		s.input.keep(data[n:])
	} else {
		s.input.compact()
		if !s.makeRoomForInput(len(data)) {
			return
		}
		s.input.buf = append(s.input.buf, data...)
		n = s.consume(s.input.buf[s.input.off:])
		s.input.off += n
		s.input.release()
	}
	s.chargeUnread()
	s.finishInput(n > 0)
}

// refresh reads the clock and the state of the node once for all available input. The state may change
// in the meantime. That is safe: a node that gets its first peer still leads all its partitions for a much
// longer time, and refuses writes that were planned for a single node.
func (s *Session) refresh() {
	srv := s.srv
	s.now = srv.nowMs()
	s.ready = srv.local.Ready()
	s.clustered = srv.local.Clustered()
	s.busy = srv.engine != nil && srv.engine.ScriptOverdue()
	s.samePipeline = false
	if s.proxy != nil {
		s.chooseBackend()
	}
}

// resume processes waiting input.
func (s *Session) resume() {
	s.parked = false
	s.refresh()
	if s.resp.resumeHeld() && s.input.off < len(s.input.buf) {
		s.input.off += s.consume(s.input.buf[s.input.off:])
		s.input.release()
	}
	s.finishInput(true)
}

func (s *Session) consume(data []byte) int {
	if len(data) == 0 || s.parked || s.closing {
		return 0
	}
	if s.proto == metrics.ProtocolUnknown {
		s.recognise(data[0])
	}
	s.batch.Begin()
	n := 0
	if s.proto == metrics.ProtocolNative {
		n = s.native.consume(data)
	} else {
		n = s.resp.consume(data)
	}
	s.endBatch()
	return n
}

func (s *Session) recognise(first byte) {
	s.proto = metrics.ProtocolOf(first)
	s.meta.proto.Store(uint32(s.proto))
	s.srv.stats.Connections[s.proto].Add(1)
	s.srv.stats.Connections[metrics.ProtocolUnknown].Add(-1)
}

// keep copies input that was not processed.
func (b *inputBuffer) keep(rest []byte) {
	b.buf = append(b.buf[:0], rest...)
	b.off = 0
	if len(rest) == 0 && cap(b.buf) > keepBufferBytes {
		b.buf = nil
	}
}

// compact moves unread input to the start of the buffer when the processed part is larger. So the bytes of
// a long pipeline are moved only a few times.
func (b *inputBuffer) compact() {
	if b.off > len(b.buf)-b.off {
		b.buf = b.buf[:copy(b.buf, b.buf[b.off:])]
		b.off = 0
	}
}

func (b *inputBuffer) release() {
	if b.off == len(b.buf) {
		b.keep(nil)
	}
}

// finishInput checks the limits of buffered input. progress is true if commands were processed; then the
// remaining input counts as new.
func (s *Session) finishInput(progress bool) {
	s.publishWork()
	s.publishUnread()
	if !s.resp.held.full {
		s.memory.request = 0
	}
	s.recount()
	s.limitNewOutput()
	unread := len(s.input.buf) - s.input.off
	limit := s.srv.live.Current()
	if max := limit.MaxQueryBytes + limit.MaxPipelineBytes; int64(unread) > max {
		s.fail(metrics.ClosedInputLimit, errors.New("unread input exceeds max-query-bytes + max-pipeline-bytes"))
	}
	switch {
	case unread == 0 || s.parked:
		s.meta.frameSince.Store(0)
	case progress || s.meta.frameSince.Load() == 0:
		s.meta.frameSince.Store(s.now)
	}
}

// publishUnread tells the backends how much input waits.
func (s *Session) publishUnread() {
	unread := int64(len(s.input.buf) - s.input.off + BoolInt(s.resp.held.full))
	if unread != s.state.Unread.Load() {
		s.state.Unread.Store(unread)
		s.state.Stalled.Store(s.srv.pausesInput(int(unread)))
		if unread == 0 {
			s.state.Pipelines.Add(1)
		}
	}
}

// pauseInput is the amount of unread input above which the driver stops reading, if the session is waiting.
const pauseInput = 1 << 20

// crowdedOutput is the amount of output above which the session executes no more commands until some of it
// was sent. A few bytes of input can create much output.
const crowdedOutput = 1 << 20

// crowded stops the session if it has enough output for now.
func (s *Session) crowded() bool {
	if !s.muchOutput() {
		return false
	}
	s.parked = true
	return true
}

// muchOutput reports whether the driver must take the output before the session continues.
func (s *Session) muchOutput() bool {
	n := len(s.w.Buf)
	return n >= chargeStep && (n >= crowdedOutput || s.srv.scarce())
}

// full reports whether the driver must stop reading.
func (s *Session) full() bool { return s.parked && s.srv.pausesInput(len(s.input.buf)-s.input.off) }

// pausesInput reports whether a waiting session with so many bytes of unread input reads no more.
func (s *Server) pausesInput(unread int) bool {
	return unread > pauseInput || unread > freeBytes && s.scarce()
}

// idle reports whether everything that was asked for has been answered.
func (s *Session) idle() bool { return s.queue.open == 0 && !s.parked && len(s.gate.held) == 0 }

// trim gives back what the session keeps for reuse. A connection that is idle
// then holds little more than its place in the tables of connections.
func (s *Session) trim() {
	if !s.idle() || s.input.off < len(s.input.buf) || s.resp.parser.Pending() {
		return
	}
	s.input = inputBuffer{}
	s.args = nil
	s.queue.free, s.queue.freeCount = nil, 0
	s.queue.spare = nil
	for _, backend := range s.backends() {
		backend.Trim()
	}
	s.resp.held = heldCommand{}
	s.resp.scratch.Buf = nil
	s.resp.parser = resp.Parser{Limits: s.resp.parser.Limits}
	s.recount()
}

// fail ends the connection for a reason that the operator should see.
func (s *Session) fail(reason metrics.CloseReason, err error) {
	if s.closing {
		return
	}
	s.closing = true
	s.srv.noteClose(s, reason, err)
}

// closed reports whether the driver has closed the connection. It is safe for concurrent use.
func (s *Session) closed() bool { return s.state.Closed.Load() }
