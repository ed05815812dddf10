package resp

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// maxReply limits the length of a string (bytes) and of an aggregate (elements).
const maxReply = 512 << 20

// ErrMalformed means that bytes are not a reply in RESP2 or RESP3, or are cut short.
var ErrMalformed = errors.New("not a RESP reply")

// Reply is one reply, as a client reads it. For an aggregate (array, map, set, push) it contains
// only the length; the elements follow as separate replies.
type Reply struct {
	Kind byte   // the first byte: one of + - : $ * in RESP2, and also _ # , ( = ! % ~ > in RESP3
	Bulk []byte // the text of all kinds but integers and aggregates; its memory is reused
	N    int64  // an integer's value, a bulk string's length, or an aggregate's announced length
	Null bool
}

// Following returns the number of replies that follow as elements: two for each pair of a map.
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

// parseLine parses the first line of a reply, with its CR LF. Bulk points into the line.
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

// CutReply parses the reply at the front of b without allocating. Bulk points into b. The elements
// of an aggregate are in rest, which is long enough for their number. ok is false if the reply is
// malformed or cut short.
func CutReply(b []byte) (r Reply, rest []byte, ok bool) {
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
	const shortestReply = 3
	if r.Following() > len(rest)/shortestReply {
		return Reply{}, nil, false
	}
	return r, rest, true
}

// CutValue splits b after its first reply with all elements, however deeply they are nested. ok is
// false if the reply is malformed or cut short.
func CutValue(b []byte) (value, rest []byte, ok bool) {
	rest = b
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

// Class returns the first word of the reply.
func (e ServerError) Class() string {
	class, _, _ := strings.Cut(string(e), " ")
	return class
}

// ErrorClass returns the Class of the error reply in err's chain, or "" if there is none.
func ErrorClass(err error) string {
	reply, _ := errors.AsType[ServerError](err)
	return reply.Class()
}

// Err returns the error if the reply is one, as a ServerError.
func (r *Reply) Err() error {
	if r.Kind == '-' || r.Kind == '!' {
		return ServerError(r.Bulk)
	}
	return nil
}

// Describe returns the reply for messages.
func (r *Reply) Describe() string {
	if r.Kind == '*' || r.Kind == ':' {
		return fmt.Sprintf("%c%d", r.Kind, r.N)
	}
	return fmt.Sprintf("%c%.60q", r.Kind, r.Bulk)
}
