package resp

import (
	"errors"
	"fmt"
)

// Error is an error reply of RESP: a code in capital letters for programs, and a text for people. Example:
// {"WRONGTYPE", "Operation against a key …"}.
type Error struct{ Code, Text string }

func (e *Error) Error() string { return e.Code + " " + e.Text }

// Errorf returns an Error with a formatted text.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

// NewError returns an error with a code and a text.
func NewError(code, text string) *Error { return &Error{Code: code, Text: text} }

// Err returns an error with the general code ERR.
func Err(text string) *Error { return &Error{Code: "ERR", Text: text} }

// Errf is Err with a formatted text.
func Errf(format string, args ...any) *Error { return Errorf("ERR", format, args...) }

// ErrHTTP means that the client speaks HTTP. Most likely it is a browser that an attacker has misled. Close
// the connection without a reply.
var ErrHTTP = errors.New("resp: the peer sent an HTTP request; HTTP is served on the admin address")

// protocolError returns an error after which the connection must be closed, because the position of the
// next command is unknown.
func protocolError(text string) *Error {
	return Err("Protocol error: " + text)
}
