package resp

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// maxReply limits both the number of bytes in a string and the number of elements in an aggregate.
const maxReply = 512 << 20

// ErrMalformed means that the input is not a valid RESP2 or RESP3 reply, or is truncated.
var ErrMalformed = errors.New("not a RESP reply")

// Reply is a single reply as a client reads it. For an aggregate (an array, map, set or push), it
// holds only the length, and the elements follow as separate replies.
type Reply struct {
	Kind byte   // the first byte: one of + - : $ * in RESP2, and also _ # , ( = ! % ~ > in RESP3
	Bulk []byte // the text, except for integers and aggregates; its memory is reused
	N    int64  // an integer's value, a bulk string's length, or an aggregate's announced length
	Null bool
}

// Following returns the number of element replies that follow r. Each pair in a map counts as two.
func (r *Reply) Following() int {
	switch r.Kind {
	case '*', '~', '>':
		return int(r.N)
	case '%':
		return 2 * int(r.N)
	}
	return 0
}

// hasBody reports whether N bytes and CR LF follow the reply's first line.
func (r *Reply) hasBody() bool {
	return !r.Null && (r.Kind == '$' || r.Kind == '=' || r.Kind == '!')
}

// parseLine parses the first line of a reply, including its CR LF. The result's Bulk aliases line.
func parseLine(line []byte) (Reply, error) {
	if len(line) < 3 || line[len(line)-2] != '\r' {
		return Reply{}, malformed(line)
	}
	r := Reply{Kind: line[0]}
	text := line[1 : len(line)-2]
	switch r.Kind {
	case '+', '-', '#', ',', '(':
		r.Bulk = text
	case '_':
		r.Null = true
	case ':', '$', '=', '!', '*', '%', '~', '>':
		n, err := strconv.ParseInt(string(text), 10, 64)
		isLength := r.Kind != ':'
		switch {
		case err != nil, isLength && (n < -1 || n > maxReply):
			return Reply{}, malformed(line)
		case isLength && n == -1:
			r.Null = true
		default:
			r.N = n
		}
	default:
		return Reply{}, malformed(line)
	}
	return r, nil
}

func malformed(line []byte) error { return fmt.Errorf("%w: %.60q", ErrMalformed, line) }

// CutReply parses the reply at the start of b without allocating. r.Bulk aliases b. For an
// aggregate, the elements are left in rest, which is guaranteed to be long enough to hold that many
// minimal replies. ok is false if the reply is malformed or truncated.
func CutReply(b []byte) (r Reply, rest []byte, ok bool) {
	// Without a newline, end is 0, and parseLine rejects the empty line.
	end := bytes.IndexByte(b, '\n') + 1
	r, err := parseLine(b[:end])
	if err != nil {
		return Reply{}, nil, false
	}
	rest = b[end:]
	if r.hasBody() {
		if int64(len(rest)) < r.N || !bytes.HasPrefix(rest[r.N:], []byte("\r\n")) {
			return Reply{}, nil, false
		}
		r.Bulk = rest[:r.N:r.N]
		rest = rest[r.N+2:]
	}
	// The shortest reply is "_\r\n". Rejecting an impossible count lets callers preallocate safely.
	const shortestReply = 3
	if r.Following() > len(rest)/shortestReply {
		return Reply{}, nil, false
	}
	return r, rest, true
}

// CutValue splits b after its first reply, including all of that reply's nested elements. ok is
// false if the reply is malformed or truncated.
func CutValue(b []byte) (value, rest []byte, ok bool) {
	rest = b
	// left counts the replies still to be read. Each aggregate adds its elements, so nesting needs
	// no recursion.
	for left := 1; left > 0; left-- {
		var r Reply
		if r, rest, ok = CutReply(rest); !ok {
			return nil, nil, false
		}
		left += r.Following()
	}
	size := len(b) - len(rest)
	return b[:size:size], rest, true
}

// ServerError is an error reply, such as "OOM command not allowed …".
type ServerError string

func (e ServerError) Error() string { return string(e) }

// Class returns the error code, which is the first word of the reply.
func (e ServerError) Class() string {
	class, _, _ := strings.Cut(string(e), " ")
	return class
}

// ErrorClass returns the Class of the ServerError in err's chain, or "" if there is none.
func ErrorClass(err error) string {
	reply, _ := errors.AsType[ServerError](err)
	return reply.Class()
}

// Err returns a ServerError if r is an error reply, and nil otherwise.
func (r *Reply) Err() error {
	if r.Kind == '-' || r.Kind == '!' {
		return ServerError(r.Bulk)
	}
	return nil
}

// Describe returns a short description of r for use in error messages.
func (r *Reply) Describe() string {
	if r.Kind == '*' || r.Kind == ':' {
		return fmt.Sprintf("%c%d", r.Kind, r.N)
	}
	return fmt.Sprintf("%c%.60q", r.Kind, r.Bulk)
}
