package loader

import (
	"context"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A Caller runs a complete command on a server and returns its RESP2 reply. It returns an error
// reply as a resp.ServerError.
type Caller func(args [][]byte) (resp.Value, error)

// remoteKey runs Redis commands against one key in a VegaDB cluster. Errors are sticky: after the
// first error, further commands are skipped and return empty replies, so callers need to check err
// only once.
type remoteKey struct {
	ctx context.Context
	db  *client.Client
	key []byte
	// call, if not nil, is used instead of db. The server may then be Redis or Valkey.
	call Caller
	err  error // a resp.ServerError if the server rejected a command
}

// read runs the read-only command "command key args..." and returns its reply.
func (k *remoteKey) read(command string, args ...[]byte) resp.Value {
	return k.do(true, append([][]byte{[]byte(command), k.key}, args...))
}

// do runs a complete command and returns its RESP2 reply. It records any error in k.err.
func (k *remoteKey) do(readOnly bool, args [][]byte) (v resp.Value) {
	if k.err != nil {
		return v
	}
	if k.call != nil {
		v, k.err = k.call(args)
		return v
	}
	reply, err := k.db.DoKey(k.ctx, k.key, args, readOnly, 2)
	if err == nil {
		v, err = resp.ParseValue(reply)
	}
	k.err = err
	return v
}

// ignore clears k.err if it is an error reply that starts with prefix, and reports whether it did.
func (k *remoteKey) ignore(prefix string) bool {
	reply, ok := k.err.(resp.ServerError)
	if ok = ok && strings.HasPrefix(string(reply), prefix); ok {
		k.err = nil
	}
	return ok
}

// decimal formats n as a command argument.
func decimal[N int | int64](n N) []byte { return strconv.AppendInt(nil, int64(n), 10) }
