package client

import "github.com/prakashpandey/vegadb/internal/protocol/wire"

// Status is the status code of a reply; docs/protocol.md lists them. It is meant for logs and tools. To
// handle errors, use errors.Is with the Err… values.
type Status uint16

// Statuses of the protocol that the client also gives to errors of its own.
const (
	statusUnavailable     = Status(wire.Unavailable)
	statusInvalidArgument = Status(wire.InvalidArgument)
	statusUnknownOutcome  = Status(wire.UnknownOutcome)
	statusTimeout         = Status(wire.Timeout)
	statusProtocolError   = Status(wire.ProtocolError)
)

// Statuses that only this client uses; no server sends them.
const (
	statusClosed   Status = 0xFF00
	statusCanceled Status = 0xFF01
)

// String returns the name in the documentation, such as "NOT_FOUND".
func (s Status) String() string {
	switch s {
	case statusClosed:
		return "CLOSED"
	case statusCanceled:
		return "CANCELED"
	}
	return wire.Status(s).Name()
}

// OK reports success.
func (s Status) OK() bool { return wire.Status(s) == wire.OK }
