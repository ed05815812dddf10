package nodeclient

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// sentinel is the type of the Err variables. Under errors.Is, a sentinel matches any
// *Error whose status belongs to the same class (see Status.class).
type sentinel struct {
	status Status
	text   string
}

// NewSentinel returns an error that, under errors.Is, matches every failure with the given status.
func NewSentinel(status wire.Status, text string) error { return &sentinel{Status(status), text} }

func (s *sentinel) Error() string { return "vegadb: " + s.text }

// The kinds of failure that the servers distinguish. Package client exports and documents them.
var (
	ErrUnauthenticated       = NewSentinel(wire.Unauthenticated, "unauthenticated")
	ErrPermission            = NewSentinel(wire.PermissionDenied, "permission denied")
	ErrTimeout               = NewSentinel(wire.Timeout, "timed out")
	ErrUnknownOutcome        = NewSentinel(wire.UnknownOutcome, "unknown outcome")
	ErrUnavailable           = NewSentinel(wire.Unavailable, "unavailable")
	ErrProtocol              = NewSentinel(wire.ProtocolError, "protocol error")
	ErrCanceled        error = &sentinel{StatusCanceled, "canceled"}
	ErrClosed          error = &sentinel{statusClosed, "client is closed"}
	ErrClusterReplaced error = &sentinel{statusClusterReplaced, "the cluster was replaced"}
	ErrNoGroup         error = &sentinel{StatusNoGroup, "no such consumer group"}
	ErrScript          error = &sentinel{StatusScriptError, "the script failed"}
)

// Error describes a failed call. Its fields have the same meaning as those of client.Error.
type Error struct {
	Op, Key, Node string
	Status        Status
	Version       uint64
	Message       string
	RetryAfter    time.Duration
	Cause         error
}

// Unwrap returns e.Cause.
func (e *Error) Unwrap() error { return e.Cause }

// export applies Options.ExportError to err if it is an *Error.
func (c *Client) export(err error) error {
	if e, ok := err.(*Error); ok {
		return c.opts.ExportError(*e)
	}
	return err
}

// maxKeyInError is the number of bytes of a key that an error message includes. Longer keys are
// truncated.
const maxKeyInError = 64

// Error returns a one-line description of the failure.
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
	if e.Cause != nil && e.Cause.Error() != e.Message { // do not print the same text twice
		text = strings.TrimSuffix(text, ".") + ": " + e.Cause.Error()
	}
	if e.RetryAfter > 0 {
		text += fmt.Sprintf(" (retry after %v)", e.RetryAfter)
	}
	return text
}

// Is reports whether target is the Err variable that corresponds to e's status. It is called by
// [errors.Is].
func (e *Error) Is(target error) bool {
	s, ok := target.(*sentinel)
	return ok && s.status == e.Status.class()
}

// MakeUnknown converts e, the error from the last attempt of a write, into an unknown-outcome
// error. It removes any message or cause that implies that nothing was executed, because such a
// statement is true only of that one attempt.
func (e *Error) MakeUnknown() {
	if e.Status != statusUnknownOutcome {
		e.Message = ""
	}
	e.Status = statusUnknownOutcome
	e.Message = wire.UnknownText(e.Message)
	e.RetryAfter = 0
	if _, isRejection := errors.AsType[*Error](e.Cause); isRejection {
		e.Cause = nil
	}
}

// class maps s to the status of the Err variable that it matches. Several protocol statuses share
// one variable, because callers handle them in the same way.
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

// Status is a wire.Status, or one of the statuses below that only a client generates.
type Status uint16

// Protocol statuses that the client also uses for errors that it generates itself.
const (
	statusUnavailable    = Status(wire.Unavailable)
	statusUnknownOutcome = Status(wire.UnknownOutcome)
	statusTimeout        = Status(wire.Timeout)
	statusProtocolError  = Status(wire.ProtocolError)
)

// Statuses that exist only in this client and are never sent by a server.
const (
	statusClosed          Status = 0xFF00
	StatusCanceled        Status = 0xFF01
	statusClusterReplaced Status = 0xFF02
	StatusNoGroup         Status = 0xFF03
	StatusScriptError     Status = 0xFF04
)

// String returns the name under which the status is documented, such as "NOT_FOUND".
func (s Status) String() string {
	switch s {
	case statusClosed:
		return "CLOSED"
	case StatusCanceled:
		return "CANCELED"
	case statusClusterReplaced:
		return "CLUSTER_REPLACED"
	case StatusNoGroup:
		return "NO_GROUP"
	case StatusScriptError:
		return "SCRIPT_ERROR"
	}
	return wire.Status(s).Name()
}
