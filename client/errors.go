package client

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// These errors classify the ways in which a call can fail. Calls return an [*Error] with further
// details, so test for them with [errors.Is] rather than ==.
var (
	// ErrNotFound is returned when the key, or the requested element of its value, does not exist.
	ErrNotFound = nodeclient.NewSentinel(wire.NotFound, "not found")
	// ErrNoGroup is returned when a consumer group or its stream does not exist. It does not match
	// ErrNotFound, with which Group.Read reports that there are no new messages.
	ErrNoGroup = nodeclient.ErrNoGroup
	// ErrAlreadyExists is returned when a write with IfAbsent finds that the key exists, and by
	// Group.Create when the group exists.
	ErrAlreadyExists = nodeclient.NewSentinel(wire.AlreadyExists, "already exists")
	// ErrConditionFailed is returned when a condition that has no more specific error, such as
	// IfLater, is not met.
	ErrConditionFailed = nodeclient.NewSentinel(wire.ConditionFailed, "condition not met")
	// ErrVersionMismatch is returned when the entry's version differs from the version that a
	// conditional write requires. Error.Version holds the current version.
	ErrVersionMismatch = nodeclient.NewSentinel(wire.VersionMismatch, "version mismatch")
	// ErrInvalidArgument is returned when an argument or option is invalid, or when two of them
	// conflict.
	ErrInvalidArgument = nodeclient.NewSentinel(wire.InvalidArgument, "invalid argument")
	// ErrWrongType is returned when the key holds a value of a type that the operation does not
	// support.
	ErrWrongType = nodeclient.NewSentinel(wire.WrongType, "wrong type of value")
	// ErrNotInteger is returned by Increment when the current value is not an integer.
	ErrNotInteger = nodeclient.NewSentinel(wire.NotInteger, "value is not an integer")
	// ErrOverflow is returned by Increment when the result does not fit in an int64.
	ErrOverflow = nodeclient.NewSentinel(wire.Overflow, "integer overflow")
	// ErrTooLarge is returned when a key, value or batch exceeds the server's limits.
	ErrTooLarge = nodeclient.NewSentinel(wire.TooLarge, "too large")
	// ErrUnsupported is returned when the server does not support the operation.
	ErrUnsupported = nodeclient.NewSentinel(wire.Unsupported, "not supported by the server")
	// ErrUnauthenticated is returned when the user name or password is missing or incorrect.
	ErrUnauthenticated = nodeclient.ErrUnauthenticated
	// ErrPermission is returned when the user does not have permission to perform the operation.
	ErrPermission = nodeclient.ErrPermission
	// ErrScript is returned when a script ran and then returned or raised an error, whatever the text of
	// that error. The script keeps the writes that it made before. See also [Error.CommandError].
	ErrScript = nodeclient.ErrScript
	// ErrBusy is returned when the server remained overloaded until the deadline. No data was
	// changed.
	ErrBusy = nodeclient.NewSentinel(wire.Busy, "server is busy")
	// ErrCompacted is returned by a Watcher or Feed when the cluster no longer retains the changes
	// that follow its position.
	ErrCompacted = nodeclient.NewSentinel(wire.Compacted, "changes are no longer retained")
	// ErrOtherTimeline is returned by a Watcher or Feed whose position includes writes that the
	// cluster no longer has. This happens when the cluster's data was rolled back to an earlier
	// copy, or when the writes were lost in a power failure or a repair.
	ErrOtherTimeline = nodeclient.NewSentinel(wire.OtherTimeline, "the position is on another timeline")
	// ErrMemoryLimit is returned when the server has reached its memory limit. No data was changed.
	ErrMemoryLimit = nodeclient.NewSentinel(wire.MemoryLimit, "memory limit reached")
	// ErrNoSpace is returned when the server's disk is full. No data was changed.
	ErrNoSpace = nodeclient.NewSentinel(wire.NoSpace, "no space on the server's disk")
	// ErrReadOnly is returned for a write to a standby cluster. No data was changed.
	ErrReadOnly = nodeclient.NewSentinel(wire.ReadOnly, "the cluster is a standby")
	// ErrNoReplicas is returned when a new cluster is still forming, or when the partition has
	// fewer voting replicas than the min-replicas setting requires. The client retries until the
	// deadline before returning this error. No data was changed.
	ErrNoReplicas = nodeclient.NewSentinel(wire.NoReplicas, "not enough replicas")
	// ErrTimeout is returned when the deadline passes before a read has received its reply or
	// before a write has been executed. A write that fails with ErrTimeout has not taken effect.
	ErrTimeout = nodeclient.ErrTimeout
	// ErrUnknownOutcome is returned when a write was sent, but the deadline passed or the context
	// was canceled before a reply arrived. The write may have taken effect, or may still take
	// effect later. If sessions are not in use, a broken connection also causes this error.
	ErrUnknownOutcome = nodeclient.ErrUnknownOutcome
	// ErrUnavailable is returned when the client cannot reach a server, or when no server can
	// currently execute the request, for example because the server is starting up or shutting
	// down, or because the partition has no leader. No data was changed.
	ErrUnavailable = nodeclient.ErrUnavailable
	// ErrCorrupt is returned when the server detects a checksum mismatch in its data.
	ErrCorrupt = nodeclient.NewSentinel(wire.Corrupt, "stored data is corrupt")
	// ErrInternal is returned when the request fails because of a bug or an unexpected failure in
	// the server. A write may have taken effect.
	ErrInternal = nodeclient.NewSentinel(wire.Internal, "internal server error")
	// ErrProtocol is returned when the server does not speak a version of the native protocol that
	// this client supports, or sends a malformed reply.
	ErrProtocol = nodeclient.ErrProtocol
	// ErrCanceled is returned when the context is canceled before a read has received its reply or
	// before a write has been sent. The returned error also matches context.Canceled.
	ErrCanceled = nodeclient.ErrCanceled
	// ErrClosed is returned by calls on a Client that has been closed.
	ErrClosed = nodeclient.ErrClosed
	// ErrClusterReplaced is returned once a different cluster has taken over the addresses of the
	// client's cluster, for example after a restore from a backup. The error is permanent: the
	// client has closed its connections, and all of its calls, watches, feeds and subscriptions
	// fail. Versions, positions and cached values from the old cluster are no longer valid. To use
	// the new cluster, discard them and open a new Client.
	//
	// A single node of another cluster does not cause this error. Neither does a standalone server
	// or a router that returns with different data, which the client continues to use.
	ErrClusterReplaced = nodeclient.ErrClusterReplaced
)

// Error describes a failed call. Use [errors.Is] with the Err variables to determine the kind of
// failure, and [errors.As] to access the details.
type Error struct {
	// Op is the name of the operation, such as "GET".
	Op string
	// Key is the key that the operation accessed, if any.
	Key string
	// Node is the address of the node that replied, or of the last node that the client tried.
	Node string
	// Status is the status code that identifies the kind of failure.
	Status Status
	// Version is the entry's current version if the call failed because a condition was not met. It
	// is 0 if the entry does not exist.
	Version uint64
	// Message is a human-readable explanation from the server or the client. It may be empty.
	Message string
	// RetryAfter is how long the server asked the client to wait before retrying, or 0 if the
	// server gave no hint.
	RetryAfter time.Duration
	// Cause is the underlying error, if any, such as a context error, a network error or ErrClosed.
	Cause error

	effect        Effect // what the reply revealed beyond its status; see Client.annotate
	missingScript bool   // the server has stated that it lacks the script of an EVALSHA
}

// Effect states whether a failed call was executed. See [Error.Effect].
type Effect uint8

const (
	// NotExecuted means that the call changed nothing, so it is safe to retry.
	NotExecuted Effect = iota
	// Executed means that the server ran the call, and that any writes it made remain in effect. This
	// is the case for a script that failed, even before its first write, and for a write whose reply
	// could not be decoded.
	Executed
	// MaybeExecuted means that the call may have changed data, or may still do so.
	MaybeExecuted
)

// String returns a description of the effect, such as "not executed".
func (e Effect) String() string {
	switch e {
	case NotExecuted:
		return "not executed"
	case Executed:
		return "executed"
	}
	return "maybe executed"
}

// Effect reports whether the failed call was executed. It is [MaybeExecuted] for
// [ErrUnknownOutcome] and [ErrInternal], and [NotExecuted] for nearly all other errors.
//
// The main exception is [ErrScript], because a script keeps the writes that it made before it failed, as
// in Redis.
func (e *Error) Effect() Effect {
	isFromServer := e.Status < statusFirstOfClient
	if isFromServer && wire.EffectOf(wire.Status(e.Status)) == wire.MaybeExecuted {
		return MaybeExecuted
	}
	return e.effect
}

// CommandError interprets an [ErrScript] as the error of a Redis command, so that WRONGTYPE, for
// example, matches [ErrWrongType]. Use it only if the script passes on the errors of its commands and
// has none of its own, and remember that the script may have written data. It returns any other error
// unchanged.
func (e *Error) CommandError() *Error {
	if e.Status != statusScriptError {
		return e
	}
	interpreted := *e
	interpreted.Status = commandError(e.Message).Status
	return &interpreted
}

// Unwrap returns e.Cause, so that checks such as errors.Is(err, context.DeadlineExceeded) work.
func (e *Error) Unwrap() error { return e.Cause }

// Error returns a one-line description of the failure.
func (e *Error) Error() string { return e.internal().Error() }

// Is reports whether target is the Err variable that corresponds to e's status. It is called by
// [errors.Is].
func (e *Error) Is(target error) bool { return e.internal().Is(target) }

// internal converts e to the error type of package nodeclient.
func (e *Error) internal() *nodeclient.Error {
	return &nodeclient.Error{Op: e.Op, Key: e.Key, Node: e.Node, Status: nodeclient.Status(e.Status),
		Version: e.Version, Message: e.Message, RetryAfter: e.RetryAfter, Cause: e.Cause}
}

// publicError converts an error of package nodeclient, including its cause, to an Error.
func publicError(e nodeclient.Error) *Error {
	if cause, ok := e.Cause.(*nodeclient.Error); ok {
		e.Cause = publicError(*cause)
	}
	return &Error{Op: e.Op, Key: e.Key, Node: e.Node, Status: Status(e.Status),
		Version: e.Version, Message: e.Message, RetryAfter: e.RetryAfter, Cause: e.Cause}
}
