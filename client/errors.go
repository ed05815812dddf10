package client

import (
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// sentinel is the type of the Err… values. errors.Is matches an *Error with the same status.
type sentinel struct {
	status Status
	text   string
}

func sentinelOf(status wire.Status, text string) error { return &sentinel{Status(status), text} }

func (s *sentinel) Error() string { return "vegadb: " + s.text }

// The errors to test for with errors.Is.
var (
	// ErrNotFound: the key does not exist.
	ErrNotFound = sentinelOf(wire.NotFound, "not found")
	// ErrAlreadyExists: the call has IfAbsent, but the key exists.
	ErrAlreadyExists = sentinelOf(wire.AlreadyExists, "already exists")
	// ErrConditionFailed: another condition of the call is not met.
	ErrConditionFailed = sentinelOf(wire.ConditionFailed, "condition not met")
	// ErrVersionMismatch: the call has IfVersion, but the entry has another version, which is in
	// Error.Version.
	ErrVersionMismatch = sentinelOf(wire.VersionMismatch, "version mismatch")
	// ErrInvalidArgument: an argument is invalid, or two arguments contradict each other.
	ErrInvalidArgument = sentinelOf(wire.InvalidArgument, "invalid argument")
	// ErrWrongType: the value has another type than the operation needs.
	ErrWrongType = sentinelOf(wire.WrongType, "wrong type of value")
	// ErrNotInteger: Increment of a value that is not an integer.
	ErrNotInteger = sentinelOf(wire.NotInteger, "value is not an integer")
	// ErrOverflow: the result of Increment does not fit into an int64.
	ErrOverflow = sentinelOf(wire.Overflow, "integer overflow")
	// ErrTooLarge: a key, value or batch exceeds the server's limit.
	ErrTooLarge = sentinelOf(wire.TooLarge, "too large")
	// ErrUnsupported: the server does not support this operation.
	ErrUnsupported = sentinelOf(wire.Unsupported, "not supported by the server")
	// ErrUnauthenticated: the user name or password is wrong or missing.
	ErrUnauthenticated = sentinelOf(wire.Unauthenticated, "unauthenticated")
	// ErrPermission: the user has no permission for this operation.
	ErrPermission = sentinelOf(wire.PermissionDenied, "permission denied")
	// ErrBusy: the server was overloaded until the deadline. Nothing was changed.
	ErrBusy = sentinelOf(wire.Busy, "server is busy")
	// ErrCompacted: the changes since the position of a Watcher or Feed are not remembered any more.
	ErrCompacted = sentinelOf(wire.Compacted, "changes are not remembered any more")
	// ErrOtherTimeline: the position of a Watcher or Feed is after writes that the cluster no longer has. Its
	// data was set back to a copy, or has lost them in a power cut or a repair.
	ErrOtherTimeline = sentinelOf(wire.OtherTimeline, "the position is on another timeline")
	// ErrMemoryLimit: the server has reached its memory limit. Nothing was changed.
	ErrMemoryLimit = sentinelOf(wire.MemoryLimit, "memory limit reached")
	// ErrNoSpace: the server's disk is full. Nothing was changed.
	ErrNoSpace = sentinelOf(wire.NoSpace, "no space on the server's disk")
	// ErrReadOnly: the cluster is a standby. Nothing was changed.
	ErrReadOnly = sentinelOf(wire.ReadOnly, "the cluster is a standby")
	// ErrNoReplicas: a new cluster is still forming, or the partition has fewer voters than the setting
	// min-replicas. Nothing was changed. The client has retried until the deadline.
	ErrNoReplicas = sentinelOf(wire.NoReplicas, "not enough replicas")
	// ErrTimeout: the deadline passed before a read was answered, or before a write was executed. The write
	// has not taken effect.
	ErrTimeout = sentinelOf(wire.Timeout, "timed out")
	// ErrUnknownOutcome: a write was sent but not answered before the deadline passed or the context was
	// cancelled. It may have taken effect, or may still do so. If the server does not support sessions, a
	// broken connection also causes this error.
	ErrUnknownOutcome = sentinelOf(wire.UnknownOutcome, "unknown outcome")
	// ErrUnavailable: the client cannot reach a server, or no server can execute the request now. For
	// example, the server is starting or stopping, or the partition has no leader. Nothing was changed.
	ErrUnavailable = sentinelOf(wire.Unavailable, "unavailable")
	// ErrCorrupt: the server found data with a wrong checksum.
	ErrCorrupt = sentinelOf(wire.Corrupt, "stored data is corrupt")
	// ErrInternal: a bug or fault in the server.
	ErrInternal = sentinelOf(wire.Internal, "internal server error")
	// ErrProtocol: the server does not speak the protocol, or no version that this client supports.
	ErrProtocol = sentinelOf(wire.ProtocolError, "protocol error")
	// ErrCanceled: the context was cancelled before a read was answered, or before a write was sent.
	// errors.Is(err, context.Canceled) is true as well.
	ErrCanceled error = &sentinel{statusCanceled, "canceled"}
	// ErrClosed: the client was closed.
	ErrClosed error = &sentinel{statusClosed, "client is closed"}
)

// Error is the error of every failed call.
type Error struct {
	Op         string        // operation, such as "GET"
	Key        string        // the key, if there is one
	Node       string        // address of the node that answered or was asked
	Status     Status        // kind of error
	Version    uint64        // if a condition was not met: the entry's current version, 0 if there is no entry
	Message    string        // message of the server or the client
	RetryAfter time.Duration // how long the server asks to wait before the next try; 0: no value
	Cause      error         // underlying error: of a context or the network, or ErrClosed
}

// maxKeyInError is the maximum length of a key in an error message.
const maxKeyInError = 64

// Error returns a description in one line.
func (e *Error) Error() string {
	text := "vegadb: " + e.Op
	if len(e.Key) > maxKeyInError {
		text += fmt.Sprintf(" %q…", e.Key[:maxKeyInError])
	} else if e.Key != "" {
		text += fmt.Sprintf(" %q", e.Key)
	}
	if e.Node != "" {
		text += " on " + e.Node
	}
	text += ": " + e.Status.String()
	if e.Message != "" {
		text += ": " + e.Message
	}
	if e.Cause != nil && e.Cause.Error() != e.Message { // a cause may be the typed form of the message
		text += ": " + e.Cause.Error()
	}
	if e.RetryAfter > 0 {
		text += fmt.Sprintf(" (retry after %v)", e.RetryAfter)
	}
	return text
}

// Is reports whether target is the Err… value for the status of e.
func (e *Error) Is(target error) bool {
	s, ok := target.(*sentinel)
	return ok && s.status == e.Status.class()
}

// makeUnknown turns the error of the last attempt into that of a write with an unknown outcome. It
// removes every statement that nothing was executed, because that is true of one attempt only.
func (e *Error) makeUnknown() {
	if e.Status != statusUnknownOutcome {
		e.Message = ""
	}
	e.Status = statusUnknownOutcome
	e.Message = wire.UnknownText(e.Message)
	e.RetryAfter = 0
	if _, refusal := errors.AsType[*Error](e.Cause); refusal {
		e.Cause = nil
	}
}

// class maps statuses to the one that callers compare with.
func (s Status) class() Status {
	switch wire.Status(s) {
	case wire.UnsupportedVersion:
		return statusProtocolError
	case wire.ShuttingDown, wire.Loading, wire.NotLeader, wire.WrongEpoch, wire.NeedsCoordinator:
		return statusUnavailable
	case wire.SessionExpired:
		return statusUnknownOutcome
	}
	return s
}

// Unwrap returns the cause, for example so that errors.Is(err, context.DeadlineExceeded) works.
func (e *Error) Unwrap() error { return e.Cause }
