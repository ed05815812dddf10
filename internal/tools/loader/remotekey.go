package loader

import (
	"context"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// remoteKey executes Redis commands on one key of a VegaDB. After the first error it executes
// nothing, and all replies are empty.
type remoteKey struct {
	ctx context.Context
	db  *client.Client
	key []byte
	err error // a resp.ServerError if the server has refused a command
}

func (k *remoteKey) read(command string, args ...[]byte) resp.Value {
	return k.do(true, append([][]byte{[]byte(command), k.key}, args...))
}

func (k *remoteKey) do(readOnly bool, args [][]byte) (v resp.Value) {
	if k.err != nil {
		return v
	}
	reply, err := k.db.DoKey(k.ctx, k.key, args, readOnly, 2)
	if err == nil {
		v, err = resp.ParseValue(reply)
	}
	k.err = err
	return v
}

// ignore clears the error if it is a reply with this prefix, and reports whether it was.
func (k *remoteKey) ignore(prefix string) bool {
	refused, ok := k.err.(resp.ServerError)
	if ok = ok && strings.HasPrefix(string(refused), prefix); ok {
		k.err = nil
	}
	return ok
}

func decimal[N int | int64](n N) []byte { return strconv.AppendInt(nil, int64(n), 10) }
