package client

import (
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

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

const (
	statusCanceled    = Status(nodeclient.StatusCanceled)
	statusScriptError = Status(nodeclient.StatusScriptError)
	// statusFirstOfClient is the lowest of the statuses that exist only in the client.
	statusFirstOfClient Status = 0xFF00
)

// String returns the name under which the status is documented, such as "NOT_FOUND".
func (s Status) String() string { return nodeclient.Status(s).String() }

// OK reports whether s indicates success.
func (s Status) OK() bool { return wire.Status(s) == wire.OK }
