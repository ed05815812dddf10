package session

import (
	"net/netip"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Link connects a session with its driver. It is safe for concurrent use.
type Link interface {
	// Deliver passes a finished pending reply to the session's goroutine, which calls Complete.
	Deliver(w *PendingReply)
	// Disconnect closes the connection soon. It may be called from any goroutine.
	Disconnect()
	// Trim lets the session free its buffers.
	Trim()
}

// Session is the state of one connection. The package comment says which goroutine may use it.
type Session struct {
	Shared     *Shared
	Link       Link
	ID         uint64
	RemoteAddr netip.AddrPort
	LocalAddr  netip.AddrPort

	Protocol      metrics.Protocol
	Closing       bool        // send the output, then close
	abrupt        bool        // close at once, because the client does not read its replies
	Disconnecting atomic.Bool // closed by Disconnect, which has already counted it
	Login         Login
	// Account is the connection's part of buffer-limit. Any goroutine may use it. It is closed with
	// the connection, which returns all its bytes.
	Account budget.Account
	Memory  Memory

	input  inputBuffer
	Paused bool // the session reads no more input, see CanResume
	// Barrier stops the session until work on another goroutine is done.
	Barrier bool

	Queue ReplyQueue
	Gate  Gate

	// RedisCluster is set for a client of the Redis Cluster port: see redis_cluster.go.
	RedisCluster bool
	// Backend executes the requests for data. It is Engine or Proxy as soon as Ready is set: see chooseBackend.
	Backend request.Backend
	Engine  request.LocalBackend // nil in a router
	Proxy   request.Backend      // nil until it is needed
	// Switched is set at the Redis Cluster port while requests are pending that the other backend executes.
	Switched bool
	State    request.ClientState

	// Values that Refresh has read.
	Now   int64 // unix ms
	Ready bool
	Busy  Busy

	// The present request. These are fields, so that they need no allocation.
	Request request.Request
	// RequestReusable is set while Request needs only another command to be the next Request. Making it
	// anew would cost a twentieth of a GET.
	RequestReusable bool
	Command         [1]request.Command
	Args            [][]byte
	Hint            request.Hint // of its first key
	Reply           request.Reply

	Meter    Meter
	Messages UnreadMessages

	Out resp.Writer // w.Buf is the session's output, in both protocols

	// FrontEnd is that of RESP until the first byte shows another protocol.
	FrontEnd  FrontEnd
	unordered bool // replies are sent when they are ready, not in the order of the requests
	Postponed bool // the front end has a parsed request that waits: see FrontEnd.RunPostponed
	Muted     bool // the present request gets no reply

	Status Status
}

// Status is the part of a session that other goroutines may read, for example for CLIENT LIST.
type Status struct {
	OpenedAt   int64        // unix ms
	LastActive atomic.Int64 // time of the last request or reply
	frameSince atomic.Int64 // unix ms; since then a command is incomplete; 0: none
	working    atomic.Bool  // the server is executing the connection's input
	pending    atomic.Bool  // a request has no reply yet, so the client is not idle
	OutSince   atomic.Int64 // unix ms; since then output is unread; 0: none
	refused    atomic.Bool  // see refuseOutput
	// HelloUser is the user as it was when a native client logged in.
	HelloUser  atomic.Pointer[auth.User]
	LoggedIn   atomic.Bool  // logged in, or no login necessary
	hashing    atomic.Bool  // the server is checking a password
	excusedMs  atomic.Int64 // time that handshake-timeout does not count: earlier checks, and the start
	Subscribed atomic.Bool  // the client has subscribed to channels
	Proxied    atomic.Bool  // the client sees one server: see AttachProxy
	Protocol   atomic.Uint32
	Info       atomic.Pointer[ClientInfo]
	user       atomic.Pointer[auth.User] // login.user; see LoadUser
	Activity   ClientActivity
	// trimmed is the time of the last call of Trim.
	trimmed atomic.Int64
}

// KeepBufferBytes is the maximum size of a buffer that an idle connection keeps.
const KeepBufferBytes = 4 << 10

// Refresh reads the clock, the user and the node's state once for all available input.
func (s *Session) Refresh() {
	shared := s.Shared
	s.Now = shared.NowMs()
	if !s.Ready {
		s.chooseBackend()
	}
	s.Busy.update(s.Ready && shared.Engine != nil && shared.Engine.ScriptOverdue(s.Status.Proxied.Load()), s.Now)
	s.RequestReusable = false
	s.Login.CurrentUser()
}

// Idle reports whether everything that was asked for has been answered.
func (s *Session) Idle() bool { return s.Queue.Open == 0 && !s.Paused && len(s.Gate.Delayed) == 0 }

// Trim gives back what the session keeps for reuse. A connection that is idle
// then holds little more than its entry in the tables of connections.
func (s *Session) Trim() {
	if !s.Idle() || s.input.off < len(s.input.buf) {
		return
	}
	s.input = inputBuffer{}
	s.Args = nil
	s.Queue.Free = nil
	s.Queue.freeCount = 0
	s.Queue.spare = nil
	for _, backend := range s.backends() {
		backend.Trim()
	}
	s.FrontEnd.Trim()
	s.Memory.Recount()
}

// Fail ends the connection for a reason that the operator should see.
func (s *Session) Fail(reason metrics.CloseReason, err error) {
	if s.Closing {
		return
	}
	s.Closing = true
	s.Shared.recordClose(s, reason, err)
}

// Closed reports whether the driver has closed the connection. It is safe for concurrent use.
func (s *Session) Closed() bool { return s.State.Closed.Load() }

// Interrupt ends all requests that wait for keys. It is safe for concurrent use.
func (s *Session) Interrupt(why Interruption) {
	if front := s.LoadFrontEnd(); front != nil {
		front.Interrupt(why)
	}
	if s.Engine != nil {
		s.Engine.Interrupt()
	}
}

// hangUp ends the waiting of a client that has closed its side of the connection. Otherwise an element
// could be removed for nobody. A script may go on for a while, because the client may still read its reply.
func (s *Session) hangUp() {
	s.State.HungUp.Store(true)
	s.Interrupt(ClientHungUp)
}

// DropArgs clears the references to the input, and frees a large argument list.
func (s *Session) DropArgs() {
	s.RequestReusable = false
	s.Command[0].Args = nil
	s.Request.Commands = nil
	s.Request.Checks = nil
	if cap(s.Args) > 64 {
		s.Args = nil
		return
	}
	clear(s.Args[:cap(s.Args)]) // an earlier command may have had more arguments
	s.Args = s.Args[:0]
}
