package resp

import (
	"errors"
	"fmt"
)

// Error is a RESP error reply. It consists of an uppercase code for programs and a message for
// people, for example {"WRONGTYPE", "Operation against a key …"}.
type Error struct{ Code, Text string }

func (e *Error) Error() string { return e.Code + " " + e.Text }

// Errorf returns an Error with the given code and a formatted message.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

// NewError returns an Error with the given code and message.
func NewError(code, text string) *Error { return &Error{Code: code, Text: text} }

// Err returns an Error with the generic code ERR.
func Err(text string) *Error { return &Error{Code: "ERR", Text: text} }

// Errf is like Err, but formats the message.
func Errf(format string, args ...any) *Error { return Errorf("ERR", format, args...) }

// ErrHTTP means that the client sent an HTTP request. The client is most likely a browser that an
// attacker has directed to this port. The caller should close the connection without replying.
var ErrHTTP = errors.New("resp: the peer sent an HTTP request; HTTP is served on the admin address")

// protocolError returns an error after which the connection must be closed, because the parser can
// no longer tell where the next command starts.
func protocolError(text string) *Error {
	return Err("Protocol error: " + text)
}
