package protocol

import (
	"errors"
	"fmt"
)

// Status is the outcome of a request.
//
// A function call has two outcomes: it has worked, or it has failed. A request over a network has a third one:
// the caller does not know. Much of a distributed store's code keeps Refused and Unknown apart.
type Status byte

const (
	OK       Status = 1 // executed
	NotFound Status = 2 // executed, and the key had no value
	Invalid  Status = 3 // not executed, and another attempt would fail too
	Refused  Status = 4 // not executed, but another attempt may work, later or at another node
	Unknown  Status = 5 // perhaps executed, perhaps not, perhaps later
)

// Reply is the answer to a request.
type Reply struct {
	Status Status
	Value  string // the value that a Get has found, or the reason of a failure
}

// Failure returns a reply with the status Invalid, Refused or Unknown, and with its reason.
func Failure(status Status, reason error) Reply {
	return Reply{Status: status, Value: reason.Error()}
}

// Executed reports whether the request has certainly been executed.
func (r Reply) Executed() bool {
	return r.Status == OK || r.Status == NotFound
}

// Encode returns the bytes of a reply.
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

// String returns the reply for people.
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
