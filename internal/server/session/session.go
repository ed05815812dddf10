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
	// Deliver passes a finished pending reply to the session's goroutine, which then calls
	// Session.Complete.
	Deliver(w *PendingReply)
	// Disconnect closes the connection asynchronously, without waiting for unsent replies.
	Disconnect()
	// Trim arranges for Session.Trim to be called on the session's goroutine.
	Trim()
	// HasInput is described at netloop.Socket.
	HasInput() bool
}

// Session holds the state of one client connection.
//
// A Session is not protected by a lock. Its driver and front end use it from one goroutine at a
// time, which this package calls "the session's goroutine". Other goroutines may access only the
// first two groups of fields.
type Session struct {
	// These fields identify the connection. They are set before the first input arrives and never
	// change.

	Shared       *Shared
	Link         Link
	ID           uint64 // as returned by CLIENT ID
	RemoteAddr   netip.AddrPort
	LocalAddr    netip.AddrPort
	RedisCluster bool // connected to the Redis Cluster port; see redis_cluster.go
	Discovery    bool // connected to sentinel-addr, where logging in is not possible
	OnTLSPort    bool // connected to tls-addr

	// These fields are shared with other goroutines.

	// Status holds the data for CLIENT LIST and for enforcing timeouts.
	Status Status
	// State tells the backends whether the client is still waiting for its replies.
	State request.ClientState
	// Account holds the connection's charges against buffer-limit. They are all released when the
	// connection is closed.
	Account budget.Account
	// Spare is set while the connection is restricted to operator commands because memory is short.
	// See connections.go.
	Spare atomic.Bool
	// Messages counts the Pub/Sub messages, invalidations and MONITOR lines that the client has not read.
	Messages UnreadMessages
	// Disconnecting is set once another goroutine has started to close the connection and has
	// logged the reason.
	Disconnecting atomic.Bool
	// closeRecorded is set once the end of the connection has been counted.
	closeRecorded atomic.Bool
	// authorized is canceled, by calling revoke, when the connection's login is revoked. Requests
	// that are still waiting for other nodes are then no longer retried.
	authorized context.Context
	revoke     context.CancelFunc

	// Input: bytes arrive in input, and the front end turns them into requests.

	input    inputBuffer
	Protocol metrics.Protocol // unknown until the first byte arrives
	FrontEnd FrontEnd         // RESP, unless the first byte selects the native protocol
	Login    Login

	portsCheckedAt  uint64 // the topology version that canRedirect last checked
	portMissing     bool   // some node in that topology has no Redis Cluster port
	waitsForUnpause bool   // the next request is blocked by CLIENT PAUSE

	flow

	// Execution: data requests go to Backend.

	// Backend is either Engine or Proxy. Until the node is ready, it is a loadingBackend, which
	// rejects every request.
	Backend request.Backend
	Engine  request.LocalBackend // serves this node's data; nil in a router
	Proxy   request.Backend      // serves the whole cluster's data; nil until needed

	// Refresh caches these values once per batch of input, so that individual requests do not have
	// to read them.

	Now   int64 // in Unix milliseconds
	Ready bool  // the node has loaded its data
	Busy  Busy  // a script has been running for too long

	// These fields describe the current request. They are reused to avoid allocating for each
	// request.

	Request request.Request
	Reply   request.Reply      // the result, unless the backend deferred it
	command [1]request.Command // backs Request.Commands for a single command
	args    [][]byte           // parsed arguments, which point into the input
	muted   bool               // the client does not want the reply (CLIENT REPLY)
	// requestReusable is set if the next command can reuse Request by replacing only command.
	// Filling in the whole Request for each command would add 5% to the cost of a GET.
	requestReusable bool

	// Output: a reply goes to Out, directly or through Queue. Gate then holds it until the log is safe.

	Queue ReplyQueue
	Out   resp.Writer // Out.Buf is the output buffer in both protocols
	Gate  Gate
	// unordered is set for the native protocol, which sends each reply as soon as it is ready.
	unordered bool

	// Accounting.

	Memory Memory // tracks the bytes charged to Account
	Meter  Meter  // records command counts and latencies
}

// Status is the part of a session that any goroutine may read. All times are in Unix milliseconds.
type Status struct {
	// These fields are displayed by CLIENT LIST.

	OpenedAt   int64
	LastActive atomic.Int64  // the time of the last request or reply
	Protocol   atomic.Uint32 // a copy of Session.Protocol
	Subscribed atomic.Bool   // the client has subscribed to channels
	Proxied    atomic.Bool   // the client sees the cluster as one server; see AttachProxy
	Info       atomic.Pointer[ClientInfo]
	Activity   ClientActivity

	// These fields describe the user.

	user      atomic.Pointer[auth.User]   // a copy of Login.User; see LoadUser
	login     atomic.Pointer[loginRecord] // nil if not logged in
	HelloUser atomic.Pointer[auth.User]   // a native client's user as of the handshake

	// The reaper uses these fields to enforce timeouts (reaper.go).

	LoggedIn   atomic.Bool  // the client has logged in or does not need to
	hashing    atomic.Bool  // the server is checking the client's password
	excusedMs  atomic.Int64 // server-side delay, excluded from handshake-timeout
	working    atomic.Bool  // input is being executed, so no timeout applies
	pending    atomic.Bool  // a reply is pending, so the client is not idle
	frameSince atomic.Int64 // when the incomplete request began, or 0 if none
	OutSince   atomic.Int64 // when waiting output last made progress, or 0 if none
	finalError atomic.Bool  // a final error has been queued; see failOutput
	trimmed    atomic.Int64 // when the reaper last freed the session's buffers
}

// KeepBufferBytes is the size of the largest buffer that an idle connection retains.
const KeepBufferBytes = 4 << 10

// Refresh reads the clock, the node's state and the user's current permissions. The session calls
// it once per batch of input, and all requests in the batch use the cached results.
func (s *Session) Refresh() {
	s.Now = s.Shared.NowMs()
	if !s.Ready {
		s.chooseBackend()
	}

	engine := s.Shared.Engine
	scriptOverdue := s.Ready && engine != nil && engine.ScriptOverdue(s.Status.Proxied.Load())
	s.Busy.update(scriptOverdue, s.Now)

	s.requestReusable = false // the time and permissions in Request are stale
	s.Login.CurrentUser()
}

// Idle reports whether the session has replied to all requests received so far.
func (s *Session) Idle() bool { return s.Queue.Open == 0 && !s.paused && len(s.Gate.Delayed) == 0 }

// Trim frees the buffers that the session retains for reuse, so that an idle connection uses little
// memory. It does nothing while a request is in progress or only partially received.
func (s *Session) Trim() {
	if !s.Idle() || s.input.unread() > 0 {
		return
	}

	s.input = inputBuffer{}
	s.args = nil
	s.Queue.Free = nil
	s.Queue.freeCount = 0
	s.Queue.spare = nil
	for _, backend := range s.backends() {
		backend.Trim()
	}
	s.FrontEnd.Trim()
	s.Memory.Recount()
}

// SetSubscribed records whether the client has subscriptions, which exempt it from idle-timeout.
func (s *Session) SetSubscribed(subscribed bool) { s.Status.Subscribed.Store(subscribed) }

// Closed reports whether the driver has closed the connection. It is safe for concurrent use.
func (s *Session) Closed() bool { return s.State.Closed.Load() }

// Interrupt cancels the connection's blocked requests, such as BLPOP. It is safe for concurrent
// use.
func (s *Session) Interrupt(why Interruption) {
	if front := s.LoadFrontEnd(); front != nil {
		front.Interrupt(why) // RESP commands wait in the front end
	}
	if s.Engine != nil {
		s.Engine.Interrupt() // native requests wait in the engine
	}
}

// HangUp is called when the client has closed its side of the connection. It cancels blocked
// requests, because a BLPOP could otherwise remove an element that no client would receive. Other
// requests continue to run, even if the client is no longer reading their replies. HangUp is safe
// for concurrent use.
func (s *Session) HangUp() {
	s.State.HungUp.Store(true)
	s.Interrupt(ClientHungUp)
}
