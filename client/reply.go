package client

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// reply reads the reply of a Redis command, in RESP version 2. After the first error it returns
// only zero values, so that a function can read a whole reply and check err at the end.
type reply struct {
	rest []byte
	err  *Error // the command's own error, or that of a malformed reply
}

// next returns the next value, and only the length of an array.
func (r *reply) next() resp.Reply {
	value, rest, ok := resp.CutReply(r.rest)
	if r.err != nil || !ok {
		r.malformed()
		return resp.Reply{}
	}
	r.rest = rest
	if value.Kind == '-' {
		r.err = commandError(string(value.Bulk))
		return resp.Reply{}
	}
	return value
}

func (r *reply) malformed() {
	if r.err == nil {
		r.err = &Error{
			Status:  statusProtocolError,
			Message: "the reply has another form than that of this command",
		}
	}
}

// missing sets the error to ErrNotFound.
func (r *reply) missing() {
	if r.err == nil {
		r.err = &Error{Status: Status(wire.NotFound)}
	}
}

// expect is next for a value that must be of one kind.
func (r *reply) expect(kind byte) resp.Reply {
	value := r.next()
	if value.Kind != kind {
		r.malformed()
		return resp.Reply{Null: true}
	}
	return value
}

// bulk returns a string. ok is false for null.
func (r *reply) bulk() (s string, ok bool) {
	value := r.expect('$')
	return string(value.Bulk), !value.Null
}

// array returns the number of elements that follow. ok is false for null.
func (r *reply) array() (n int, ok bool) {
	value := r.expect('*')
	return value.Following(), !value.Null
}

// The functions below each read one kind of reply, for runCommand and queueWrite.

func asInt(r *reply) int64 { return r.expect(':').N }

func asBool(r *reply) bool { return r.expect(':').N > 0 }

// asNothing accepts a status such as OK, and every number.
func asNothing(r *reply) (none struct{}) {
	if kind := r.next().Kind; kind != '+' && kind != ':' {
		r.malformed()
	}
	return none
}

func asText(r *reply) string {
	s, ok := r.bulk()
	if !ok {
		r.missing()
	}
	return s
}

func asFloat(r *reply) float64 {
	f, err := strconv.ParseFloat(asText(r), 64)
	if err != nil {
		r.malformed()
	}
	return f
}

func asTexts(r *reply) []string { return listOf(r, asText) }

// asPopped reads the reply of a command such as LPOP, or of one such as BLPOP, which also has the key.
func asPopped(r *reply) string {
	if bytes.HasPrefix(r.rest, []byte("*")) {
		if _, ok := r.array(); !ok {
			r.missing()
		}
		asText(r)
	}
	return asText(r)
}

// listOf reads an array of elements. Null counts as an empty one.
func listOf[T any](r *reply, as func(*reply) T) []T {
	n, _ := r.array()
	all := make([]T, 0, n)
	for range n {
		all = append(all, as(r))
	}
	return all
}

// asMap reads a list of name, value, name, value, …
func asMap(r *reply) map[string]string {
	n, ok := r.array()
	if !ok {
		return nil
	}
	all := make(map[string]string, n/2)
	for range n / 2 {
		name := asText(r)
		all[name] = asText(r)
	}
	return all
}

// commandStatus maps the beginnings of a command's errors to statuses.
var commandStatus = []struct {
	text   string
	status wire.Status
}{
	{"WRONGTYPE", wire.WrongType},
	{"OOM", wire.MemoryLimit},
	{"NOPERM", wire.PermissionDenied},
	{"NOGROUP", wire.NotFound},
	{"BUSYGROUP", wire.AlreadyExists},
	{"ERR no such key", wire.NotFound},
	{"ERR unknown", wire.Unsupported},
	{"ERR value is not an integer", wire.NotInteger},
	{"ERR hash value is not an integer", wire.NotInteger},
	{"ERR increment or decrement would overflow", wire.Overflow},
	{"TRYAGAIN", wire.Busy},
	{"BUSY ", wire.Busy},
	{"CLUSTERDOWN", wire.Unavailable},
	{"LOADING", wire.Loading},
	{"MISCONF", wire.NoSpace},
	{"READONLY", wire.ReadOnly},
	{"NOREPLICAS", wire.NoReplicas},
	{"NOAUTH", wire.Unauthenticated},
	{"WRONGPASS", wire.Unauthenticated},
}

// commandError returns the error for an error reply. Such a command has changed nothing.
func commandError(text string) *Error {
	for _, known := range commandStatus {
		if strings.HasPrefix(text, known.text) {
			return &Error{Status: Status(known.status), Message: text}
		}
	}
	return &Error{Status: statusInvalidArgument, Message: text}
}
