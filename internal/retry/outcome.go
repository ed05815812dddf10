package retry

import "github.com/prakashpandey/vegadb/internal/protocol/wire"

// Outcome describes how one attempt to send a request ended.
type Outcome uint8

const (
	Untried      Outcome = iota
	Replied              // the server replied, or its reply is known in advance
	LostUnsent           // the connection was missing or failed before anything was sent
	LostSent             // the connection failed, and some of the request may have been sent
	Stalled              // sent on an unresponsive connection, then moved to another one
	TimedOut             // the deadline passed before the request was sent
	TimedOutSent         // the deadline passed after the request was sent
	Canceled             // the caller canceled the request before it was sent
	CanceledSent         // the caller canceled the request after it was sent
)

// Unanswered reports whether the request may have reached the server even though no reply arrived.
func (o Outcome) Unanswered() bool {
	switch o {
	case LostSent, Stalled, TimedOutSent, CanceledSent:
		return true
	}
	return false
}

// Lost reports whether the attempt failed because of a connection problem.
func (o Outcome) Lost() bool { return o == LostUnsent || o == LostSent || o == Stalled }

// Request holds the properties of a request that determine whether it can be retried.
//
// A client can make a write safe to retry by tagging it with a session ID and a sequence number.
// The server stores the result under that pair, and returns it instead of executing the write
// again. The session usually belongs to the client itself, but a proxy that forwards a write uses
// the session of the original sender.
type Request struct {
	Writes      bool // may change data or settings
	Numbered    bool // has a session and sequence number, so the server can detect a retry
	OwnsSession bool // the session belongs to this client, which may replace it
	NoRedirect  bool // cannot go to another node, like a batch that spans partitions
	Pinned      bool // cannot change connections, like the next page of a scan
}

// Idempotent reports whether the request is safe to retry even if it may already have been
// executed. That is true for reads, and for writes whose session prevents them from taking effect
// twice.
func (r Request) Idempotent() bool { return !r.Writes || r.Numbered }

// Decides reports whether status s is the result of executing a write, and so settles its outcome.
// This includes errors that depend on the stored value, such as WrongType. Every other status
// explains why the server has no result to return.
func Decides(s wire.Status) bool {
	// The statuses below InvalidArgument, such as OK and NotFound, are ordinary results rather than
	// errors.
	return s < wire.InvalidArgument || s == wire.WrongType || s == wire.NotInteger || s == wire.Overflow
}

// Permanent reports whether a new connection to the same address would probably be rejected with
// the same status. For a cluster client, reaching a node of a different cluster is not a permanent
// error, because that node may simply have taken over an old address.
func Permanent(s wire.Status, clustered bool) bool {
	switch s {
	case wire.Unauthenticated, wire.PermissionDenied, wire.UnsupportedVersion:
		return true
	case wire.ProtocolError, wire.InvalidArgument:
		return !clustered
	}
	return false
}
