package protocol

import (
	"errors"
	"fmt"
)

// Status is the outcome of a request.
//
// A local function call either succeeds or fails. A request over a network has a third possible
// outcome, which is that the caller does not know what happened. Much of the code in a distributed
// store exists to distinguish Refused from Unknown.
type Status byte

const (
	OK       Status = 1 // executed
	NotFound Status = 2 // executed, but the key does not exist
	Invalid  Status = 3 // not executed, and a retry would fail too
	Refused  Status = 4 // not executed, but a retry may succeed later or on another node
	Unknown  Status = 5 // may or may not have been executed, and may still be
)

// Reply is the response to a request.
type Reply struct {
	Status Status
	Value  string // the value that a Get found, or the reason for a failure
}

// Failure returns a reply that carries the reason for a failure. The status must be Invalid,
// Refused or Unknown.
func Failure(status Status, reason error) Reply {
	return Reply{Status: status, Value: reason.Error()}
}

// Executed reports whether the request is known to have been executed.
func (r Reply) Executed() bool {
	return r.Status == OK || r.Status == NotFound
}

// Encode returns the reply in its wire format.
func (r Reply) Encode() []byte {
	return append([]byte{byte(r.Status)}, r.Value...)
}

// DecodeReply is the inverse of Encode.
func DecodeReply(b []byte) (Reply, error) {
	if len(b) == 0 || Status(b[0]) < OK || Status(b[0]) > Unknown {
		return Reply{}, errors.New("the reply has no valid status")
	}
	return Reply{Status: Status(b[0]), Value: string(b[1:])}, nil
}

// String formats the reply for display.
func (r Reply) String() string {
	switch r.Status {
	case OK:
		if r.Value == "" {
			return "OK"
		}
		return fmt.Sprintf("OK %q", r.Value)
	case NotFound:
		return "not found"
	case Invalid:
		return "invalid: " + r.Value
	case Refused:
		return "refused: " + r.Value
	case Unknown:
		return "outcome unknown: " + r.Value
	}
	return fmt.Sprintf("status %d", r.Status)
}
