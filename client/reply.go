package client

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// reply parses the RESP2 reply to a Redis command. After the first error, its methods return only
// zero values, so a parser can read a whole reply and check err once at the end.
type reply struct {
	rest []byte
	err  *Error // the command's error reply, or a parse error
}

// next returns the next value. For an array, it consumes only the header, which gives the length.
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

// malformed sets the error to ErrProtocol, unless an error has already occurred.
func (r *reply) malformed() {
	if r.err == nil {
		r.err = &Error{
			Status:  statusProtocolError,
			Message: "the reply does not have the format expected for this command",
		}
	}
}

// missing sets the error to ErrNotFound, unless an error has already occurred.
func (r *reply) missing() {
	if r.err == nil {
		r.err = &Error{Status: Status(wire.NotFound)}
	}
}

// expect is like next, but treats the reply as malformed unless the value has the given RESP type.
func (r *reply) expect(kind byte) resp.Reply {
	value := r.next()
	if value.Kind != kind {
		r.malformed()
		return resp.Reply{Null: true}
	}
	return value
}

// bulk reads a bulk string. It returns false if the value is null.
func (r *reply) bulk() (s string, ok bool) {
	value := r.expect('$')
	return string(value.Bulk), !value.Null
}

// array reads an array header and returns the number of elements that follow. It returns false if
// the array is null.
func (r *reply) array() (n int, ok bool) {
	value := r.expect('*')
	return value.Following(), !value.Null
}

// Each of the following functions parses one kind of reply. They are passed to runCommand and
// queueWrite.

func asInt(r *reply) int64 { return r.expect(':').N }

func asBool(r *reply) bool { return r.expect(':').N > 0 }

// asNothing accepts and discards a status reply, such as OK, or an integer.
func asNothing(r *reply) (none struct{}) {
	if kind := r.next().Kind; kind != '+' && kind != ':' {
		r.malformed()
	}
	return none
}

// asText parses a bulk string. A null reply results in ErrNotFound.
func asText(r *reply) string {
	s, ok := r.bulk()
	if !ok {
		r.missing()
	}
	return s
}

// asBytes is like asText, but returns a byte slice, which is nil after an error.
func asBytes(r *reply) []byte {
	if s := asText(r); r.err == nil {
		return []byte(s)
	}
	return nil
}

func asFloat(r *reply) float64 {
	f, err := strconv.ParseFloat(asText(r), 64)
	if err != nil {
		r.malformed()
	}
	return f
}

func asTexts(r *reply) []string { return listOf(r, asText) }

// asPopped parses the element returned by a command such as LPOP. It also accepts the reply of a
// blocking variant such as BLPOP, which is an array of the key and the element.
func asPopped(r *reply) string {
	if bytes.HasPrefix(r.rest, []byte("*")) {
		if _, ok := r.array(); !ok {
			r.missing()
		}
		asText(r)
	}
	return asText(r)
}

// listOf parses an array, calling parse for each element. It treats a null array as empty.
func listOf[T any](r *reply, parse func(*reply) T) []T {
	n, _ := r.array()
	all := make([]T, 0, n)
	for range n {
		all = append(all, parse(r))
	}
	return all
}

// asMap parses an array of alternating names and values.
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

// commandStatus maps prefixes of Redis error replies to statuses.
var commandStatus = []struct {
	text   string
	status wire.Status
}{
	{"WRONGTYPE", wire.WrongType},
	{"OOM", wire.MemoryLimit},
	{"NOPERM", wire.PermissionDenied},
	{"ERR ACL failure in script", wire.PermissionDenied},
	{"NOGROUP", wire.Status(nodeclient.StatusNoGroup)},
	{"BUSYGROUP", wire.AlreadyExists},
	{"ERR no such key", wire.NotFound},
	{"ERR could not perform this operation on a key that doesn't exist", wire.NotFound},
	{"ERR new objects must be created at the root", wire.NotFound},
	{"ERR Path does not exist", wire.NotFound},
	{"ERR wrong static path", wire.NotFound},
	{"ERR numeric overflow", wire.Overflow},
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

// commandError converts the text of an error reply to an *Error. The text determines only which
// Err variable the error matches, and not whether the command was executed.
func commandError(text string) *Error {
	for _, known := range commandStatus {
		if strings.HasPrefix(text, known.text) {
			return &Error{Status: Status(known.status), Message: text}
		}
	}
	return &Error{Status: statusInvalidArgument, Message: text}
}
