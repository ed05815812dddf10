package wire

import (
	"errors"
	"fmt"
)

// Error is an error that carries the status to send in the reply. The decoders in this package
// return only predeclared Error values, so reporting an error does not allocate.
type Error struct {
	Status Status
	Text   string
}

func (e *Error) Error() string { return "wire: " + e.Text }

// NewError returns an Error with the given status and text.
func NewError(status Status, text string) *Error { return &Error{status, text} }

// Errorf returns an Error with the given status and a formatted text.
func Errorf(status Status, format string, args ...any) *Error {
	return &Error{status, fmt.Sprintf(format, args...)}
}

// Framing errors. After one of these, the start of the next frame cannot be determined, so the
// server sends a reply with request ID 0 and closes the connection.
var (
	ErrFrameTooLarge = &Error{TooLarge, "frame exceeds the connection's size limit"}
	ErrFrameTooShort = &Error{ProtocolError, "frame is shorter than its header"}
	ErrMagic         = &Error{ProtocolError, "connection does not start with the magic bytes"}
	ErrHelloTooLarge = &Error{ProtocolError, "handshake exceeds the size limit"}
	ErrHello         = &Error{ProtocolError, "handshake is malformed"}
)

// Errors that affect a single request or reply. The framing is still intact, so the server sends an
// error reply for that request and keeps the connection open.
var (
	ErrUnknownOp      = &Error{Unsupported, "unknown operation"}
	ErrUnknownFlag    = &Error{Unsupported, "unknown header flag"}
	ErrUnknownOpFlag  = &Error{Unsupported, "unknown flag for this operation"}
	ErrTruncated      = &Error{InvalidArgument, "body is too short"}
	ErrTrailing       = &Error{InvalidArgument, "body has extra bytes at the end"}
	ErrNoDatabase     = &Error{InvalidArgument, "database number is out of range"}
	ErrKeyTooLarge    = &Error{TooLarge, "key exceeds the size limit"}
	ErrValueTooLarge  = &Error{TooLarge, "value is longer than max-value-bytes"}
	ErrBatchTooLarge  = &Error{TooLarge, "batch has too many items"}
	ErrConflict       = &Error{InvalidArgument, "request has conflicting options"}
	ErrNeedsExpiry    = &Error{InvalidArgument, "exactly one of TTL and expire-at is required"}
	ErrNotAWrite      = &Error{InvalidArgument, "operation cannot be part of a write batch"}
	ErrUnknownLevel   = &Error{InvalidArgument, "unknown consistency, acks or durability level"}
	ErrBadExpiry      = &Error{InvalidArgument, "expiry is zero or too far in the future"}
	ErrBadTopology    = &Error{InvalidArgument, "topology refers to a node that it does not list"}
	ErrNoCommand      = &Error{InvalidArgument, "command is empty"}
	ErrBackup         = &Error{InvalidArgument, "invalid combination of backup partition, token and offset"}
	ErrRESPVersion    = &Error{InvalidArgument, "RESP version must be 2 or 3"}
	ErrTopologyLimits = &Error{TooLarge, "topology has too many partitions"}
)

// StatusOf returns the status that err carries. It returns OK if err is nil, and Internal if err
// does not wrap an *Error.
func StatusOf(err error) Status {
	if err == nil {
		return OK
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Status
	}
	return Internal
}
