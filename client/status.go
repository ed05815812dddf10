package client

import "github.com/prakashpandey/vegadb/internal/protocol/wire"

// Status is the status code of a reply. The codes are listed in docs/protocol.md.
//
// Status codes are intended for logs and tools. To handle errors, use [errors.Is] with the Err
// variables instead.
type Status uint16

// Protocol statuses that the client also uses for errors that it generates itself.
const (
	statusUnavailable     = Status(wire.Unavailable)
	statusInvalidArgument = Status(wire.InvalidArgument)
	statusUnknownOutcome  = Status(wire.UnknownOutcome)
	statusTimeout         = Status(wire.Timeout)
	statusProtocolError   = Status(wire.ProtocolError)
)

// Statuses that exist only in this client and are never sent by a server.
const (
	statusClosed          Status = 0xFF00
	statusCanceled        Status = 0xFF01
	statusClusterReplaced Status = 0xFF02
)

// String returns the name under which the status is documented, such as "NOT_FOUND".
func (s Status) String() string {
	switch s {
	case statusClosed:
		return "CLOSED"
	case statusCanceled:
		return "CANCELED"
	case statusClusterReplaced:
		return "CLUSTER_REPLACED"
	}
	return wire.Status(s).Name()
}

// OK reports whether s indicates success.
func (s Status) OK() bool { return wire.Status(s) == wire.OK }
