package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Store executes requests, and is safe for concurrent use.
//
// A table is a Store. So are a client, a table with a log, a router, and a node of a cluster. Most steps take
// a Store, add one ability, and return a Store again. That is why they fit together.
type Store interface {
	Do(Request) Reply
}

// Op is the operation of a request.
type Op byte

// The operations. Zero is left out, so that a buffer of zeros is never a valid request.
const (
	Get    Op = 1
	Put    Op = 2
	Delete Op = 3
)

// Request is one operation on one key. Keys and values may contain any bytes. They are strings because a
// string never changes, so goroutines can share it without a copy.
type Request struct {
	Op    Op
	Key   string
	Value string // only for Put
}

// requestHeaderBytes is the size of the op and of the key's length.
const requestHeaderBytes = 3

// Check returns an error if the request has an unknown operation, or does not fit into a frame.
func (r Request) Check() error {
	if r.Op != Get && r.Op != Put && r.Op != Delete {
		return fmt.Errorf("unknown operation %d", r.Op)
	}
	if requestHeaderBytes+len(r.Key)+len(r.Value) > MaxFrameBytes {
		return ErrTooLarge
	}
	return nil
}

// Encode returns the bytes of a request that has passed Check.
func (r Request) Encode() []byte {
	b := []byte{byte(r.Op)}
	b = binary.BigEndian.AppendUint16(b, uint16(len(r.Key)))
	b = append(b, r.Key...)
	return append(b, r.Value...)
}

// DecodeRequest is the inverse of Encode. The bytes come from outside, so it trusts none of them.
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

// ParseRequest makes a request from the words of a command line, such as "put", "colour" and "blue".
func ParseRequest(words []string) (Request, error) {
	switch {
	case len(words) == 2 && words[0] == "get":
		return Request{Op: Get, Key: words[1]}, nil
	case len(words) == 3 && words[0] == "put":
		return Request{Op: Put, Key: words[1], Value: words[2]}, nil
	case len(words) == 2 && words[0] == "delete":
		return Request{Op: Delete, Key: words[1]}, nil
	}
	return Request{}, errors.New("give one of: get KEY, put KEY VALUE, delete KEY")
}

// String returns the request for people.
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
