package session

import (
	"context"
	"net/netip"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Link is the session's handle on its driver. It is safe for concurrent use.
type Link interface {
	// Deliver hands a finished pending reply to the session's goroutine, which then calls Session.Complete.
	Deliver(w *PendingReply)
	// Disconnect closes the connection soon, without waiting for unsent replies.
	Disconnect()
	// Trim makes the session's goroutine call Session.Trim.
	Trim()
}

// Session is the state of one client connection.
//
// It has no lock. Its driver and its front end use it from one goroutine at a time, which the comments call
// "the session's goroutine". Other goroutines may use only the first two groups of fields.
type Session struct {
	// The identity of the connection. These fields are set before the first input, and never change.

	Shared       *Shared
	Link         Link
	ID           uint64 // as in CLIENT ID
	RemoteAddr   netip.AddrPort
	LocalAddr    netip.AddrPort
	RedisCluster bool // the client has connected to the Redis Cluster port: see redis_cluster.go
	Discovery    bool // the client has connected to sentinel-addr, and can never log in

	// State that is shared with other goroutines.

	// Status has the data for CLIENT LIST and for the timeouts.
	Status Status
	// State tells the backends whether the client still waits for its replies.
	State request.ClientState
	// Account is the connection's share of buffer-limit. Closing the connection returns all its bytes.
	Account budget.Account
	// replyBytes is the part of Account that holds replies.
	replyBytes atomic.Int64
	// evicted is set once the connection was told to close and free its requests: see evict.
	evicted atomic.Bool
	// Spare is set while the connection is only for operators: see connections.go.
	Spare atomic.Bool
	// Messages counts the Pub/Sub messages, invalidations and MONITOR lines that the client has not read.
	Messages UnreadMessages
	// Disconnecting is set once another goroutine has started to close the connection, and has logged the reason.
	Disconnecting atomic.Bool
	// authorized ends when revoke is called, because the user has lost the connection. Its requests that still
	// wait for other nodes then get no further attempt.
	authorized context.Context
	revoke     context.CancelFunc

	// Input: bytes arrive in input, and the front end turns them into requests.

	input    inputBuffer
	Protocol metrics.Protocol // unknown until the first byte arrives
	FrontEnd FrontEnd         // the one for RESP, unless the first byte selects the native protocol
	Login    Login

	portsCheckedAt  uint64 // the version of the topology that canRedirect has checked
	portMissing     bool   // in that topology, a node has no Redis Cluster port
	waitsForUnpause bool   // CLIENT PAUSE is stopping the next request

	// Flow control. CanResume decides when a paused session continues.

	// Paused is set while the session buffers its input instead of executing it.
	Paused bool
	// Barrier keeps the session paused until work on another goroutine is done, such as a password check.
	Barrier bool
	// Postponed is set while the front end holds a parsed request that cannot run yet: see FrontEnd.RunPostponed.
	Postponed bool
	// Closing is set when the session ignores further input. The driver sends the remaining replies, and then
	// closes the connection.
	Closing bool
	// leaveError and leaveReason are the arguments of Leave. leaveError is nil before that call.
	leaveError  error
	leaveReason metrics.CloseReason
	// abrupt makes a closing session drop its remaining replies, because the client does not read them.
	abrupt bool
	// delay describes the request that waits for buffers: see backpressure.go.
	delay struct {
		since   int64        // the time of its first attempt in unix ms; zero if no request waits
		bytes   atomic.Int64 // the size of its reply
		isWrite bool
	}

	// Execution: requests for data go to Backend.

	// Backend is Engine or Proxy. Until the node is ready, it is a loadingBackend, which refuses everything.
	Backend request.Backend
	Engine  request.LocalBackend // the data of this node; nil in a router
	Proxy   request.Backend      // the data of the whole cluster; nil until the session needs it
	// Switched is set while requests are still pending on the previous Backend. Only sessions of the Redis Cluster
	// port switch backends. New requests must wait meanwhile, because a backend orders only its own requests.
	Switched bool

	// Values that Refresh reads once for each batch of input, so that a request does not have to.

	Now   int64 // unix ms
	Ready bool  // the node has loaded its data
	Busy  Busy  // a script has been running for too long

	// The current request. The next one reuses these fields, so a request allocates nothing.

	Request request.Request
	Command [1]request.Command // the storage of Request.Commands for a single command
	Args    [][]byte           // the storage for parsed arguments, which point into the input
	Hint    request.Hint       // the location of the first key, if it was prefetched
	Reply   request.Reply      // the result, unless the backend has deferred it
	Muted   bool               // the client does not want the reply (CLIENT REPLY)
	// RequestReusable is set if the next command can use Request as it is, and only has to replace Command.
	// Filling in all of Request for each command would add 5% to the cost of a GET.
	RequestReusable bool

	// Output: a reply goes to Out, directly or through Queue. Gate then holds it until the log is safe.

	Queue ReplyQueue
	Out   resp.Writer // Out.Buf is the output buffer in both protocols
	Gate  Gate
	// unordered is set for the native protocol, which sends each reply as soon as it is ready.
	unordered bool

	// Accounting.

	Memory Memory // the bytes that are charged to Account
	Meter  Meter  // the counts and latencies of commands
}

// Status is the part of a session that any goroutine may read. All times are in unix ms.
type Status struct {
	// What CLIENT LIST shows.

	OpenedAt   int64
	LastActive atomic.Int64  // the time of the last request or reply
	Protocol   atomic.Uint32 // a copy of Session.Protocol
	Subscribed atomic.Bool   // the client has subscribed to channels
	Proxied    atomic.Bool   // the client sees the cluster as one server: see AttachProxy
	Info       atomic.Pointer[ClientInfo]
	Activity   ClientActivity

	// The user.

	user      atomic.Pointer[auth.User]   // a copy of Login.User: see LoadUser
	login     atomic.Pointer[loginRecord] // nil: not logged in
	HelloUser atomic.Pointer[auth.User]   // the user of a native client, as it was during the handshake

	// What the reaper needs to enforce the timeouts (reaper.go).

	LoggedIn   atomic.Bool  // the client has logged in, or needs no login
	hashing    atomic.Bool  // the server is checking the client's password
	excusedMs  atomic.Int64 // delays caused by the server, which handshake-timeout does not count
	working    atomic.Bool  // the server is executing the client's input, so no timeout applies
	pending    atomic.Bool  // a request has no reply yet, so the client is not idle
	frameSince atomic.Int64 // when an incomplete request started to arrive; 0: there is none
	OutSince   atomic.Int64 // when the client last read some of the waiting output; 0: no output waits
	refused    atomic.Bool  // the client has exceeded an output limit: see refuseOutput
	trimmed    atomic.Int64 // when the reaper last freed the session's buffers
}

// KeepBufferBytes is the maximum size of a buffer that an idle connection keeps.
const KeepBufferBytes = 4 << 10

// KeepArgs is the maximum capacity of an argument list that is kept for the next command.
const KeepArgs = 64

// Refresh reads the clock, the node's state and the user's current rights. The session calls it once for each
// batch of input, and all requests of that batch use the results.
func (s *Session) Refresh() {
	s.Now = s.Shared.NowMs()
	if !s.Ready {
		s.chooseBackend()
	}

	engine := s.Shared.Engine
	scriptOverdue := s.Ready && engine != nil && engine.ScriptOverdue(s.Status.Proxied.Load())
	s.Busy.update(scriptOverdue, s.Now)

	s.RequestReusable = false // Request has the old time and the old rights
	s.Login.CurrentUser()
}

// Idle reports whether all requests so far have been answered.
func (s *Session) Idle() bool { return s.Queue.Open == 0 && !s.Paused && len(s.Gate.Delayed) == 0 }

// Trim frees the buffers that the session keeps for reuse, so that an idle connection needs little memory. It does
// nothing while a request is in progress or incomplete.
func (s *Session) Trim() {
	if !s.Idle() || s.input.unread() > 0 {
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

// DropArgs clears all references to the arguments of the executed commands. They point into the input buffer, and
// would keep the garbage collector from freeing it.
func (s *Session) DropArgs() {
	s.RequestReusable = false
	s.Command[0].Args = nil
	s.Request.Commands = nil
	s.Request.Checks = nil

	if cap(s.Args) > KeepArgs {
		s.Args = nil
		return
	}
	clear(s.Args[:cap(s.Args)]) // an earlier command may have had more arguments
	s.Args = s.Args[:0]
}

// Fail closes the connection after the remaining replies. It counts and logs the reason, unless the session is
// already closing.
func (s *Session) Fail(reason metrics.CloseReason, err error) {
	if s.Closing {
		return
	}
	s.Closing = true
	s.Shared.recordClose(s, reason, err)
}

// Leave is like Fail, but first waits until every request that has arrived has its reply. Meanwhile, the front end
// should reject new requests.
func (s *Session) Leave(reason metrics.CloseReason, err error) {
	s.leaveReason = reason
	s.leaveError = err
}

// Leaving reports whether Leave has been called.
func (s *Session) Leaving() bool { return s.leaveError != nil }

// Closed reports whether the driver has closed the connection. It is safe for concurrent use.
func (s *Session) Closed() bool { return s.State.Closed.Load() }

// Interrupt ends the blocked requests of the connection, such as BLPOP. It is safe for concurrent use.
func (s *Session) Interrupt(why Interruption) {
	if front := s.LoadFrontEnd(); front != nil {
		front.Interrupt(why) // RESP commands wait in the front end
	}
	if s.Engine != nil {
		s.Engine.Interrupt() // native requests wait in the engine
	}
}

// HangUp is called when the client has closed its side of the connection. It ends the blocked requests, because
// a BLPOP could otherwise remove an element that no client receives. Other requests continue, even if the client
// no longer reads their replies. It is safe for concurrent use.
func (s *Session) HangUp() {
	s.State.HungUp.Store(true)
	s.Interrupt(ClientHungUp)
}
