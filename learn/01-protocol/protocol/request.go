package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A Store executes requests. It must be safe for concurrent use.
//
// A table is a Store, and so are a client, a table with a log, a router and a cluster node. Most
// steps wrap an existing Store to add one capability, and the result is again a Store. This is what
// lets the steps fit together.
type Store interface {
	Do(Request) Reply
}

// Op identifies the operation that a request performs.
type Op byte

// The operations start at 1, so that a zeroed buffer is never a valid request.
const (
	Get    Op = 1
	Put    Op = 2
	Delete Op = 3
)

// Request is a single operation on a single key. Keys and values may contain arbitrary bytes. They
// are stored as strings because strings are immutable, so goroutines can share them without
// copying.
type Request struct {
	Op    Op
	Key   string
	Value string // used only by Put
}

// requestHeaderBytes is the combined size of the op and key length fields.
const requestHeaderBytes = 3

// Check returns an error if the request has an unknown operation or is too large for a frame.
func (r Request) Check() error {
	if r.Op != Get && r.Op != Put && r.Op != Delete {
		return fmt.Errorf("unknown operation %d", r.Op)
	}
	if requestHeaderBytes+len(r.Key)+len(r.Value) > MaxFrameBytes {
		return ErrTooLarge
	}
	return nil
}

// Encode returns the request in its wire format. The request must have passed Check.
func (r Request) Encode() []byte {
	b := []byte{byte(r.Op)}
	b = binary.BigEndian.AppendUint16(b, uint16(len(r.Key)))
	b = append(b, r.Key...)
	return append(b, r.Value...)
}

// DecodeRequest is the inverse of Encode. Its input comes from the network, so it validates every
// field.
func DecodeRequest(b []byte) (Request, error) {
	if len(b) < requestHeaderBytes {
		return Request{}, errors.New("the request is shorter than its header")
	}
	keyBytes := int(binary.BigEndian.Uint16(b[1:]))
	rest := b[requestHeaderBytes:]
	if keyBytes > len(rest) {
		return Request{}, errors.New("the key is longer than the request")
	}
	r := Request{Op: Op(b[0]), Key: string(rest[:keyBytes]), Value: string(rest[keyBytes:])}
	return r, r.Check()
}

// ParseRequest builds a request from command-line arguments, such as "put", "color" and "blue".
func ParseRequest(words []string) (Request, error) {
	switch {
	case len(words) == 2 && words[0] == "get":
		return Request{Op: Get, Key: words[1]}, nil
	case len(words) == 3 && words[0] == "put":
		return Request{Op: Put, Key: words[1], Value: words[2]}, nil
	case len(words) == 2 && words[0] == "delete":
		return Request{Op: Delete, Key: words[1]}, nil
	}
	return Request{}, errors.New("expected one of: get KEY, put KEY VALUE, delete KEY")
}

// String formats the request for display.
func (r Request) String() string {
	switch r.Op {
	case Get:
		return fmt.Sprintf("get %q", r.Key)
	case Put:
		return fmt.Sprintf("put %q %q", r.Key, r.Value)
	case Delete:
		return fmt.Sprintf("delete %q", r.Key)
	}
	return fmt.Sprintf("operation %d", r.Op)
}
