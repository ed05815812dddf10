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
	// elsewhere takes the writes instead of db; it may be nil.
	elsewhere func(args [][]byte) error
}

func (k *remoteKey) read(command string, args ...[]byte) resp.Value {
	return k.do(true, append([][]byte{[]byte(command), k.key}, args...))
}

func (k *remoteKey) write(command string, args ...[]byte) {
	k.do(false, append([][]byte{[]byte(command), k.key}, args...))
}

// writeEach executes a command many times in one request. args has for each time the number of
// arguments, and then these.
func (k *remoteKey) writeEach(command string, args [][]byte) {
	if k.elsewhere != nil {
		for len(args) > 0 {
			n, _ := resp.ParseInt(args[0])
			k.write(command, args[1:1+n]...)
			args = args[1+n:]
		}
		return
	}
	if string(args[0]) == strconv.Itoa(len(args)-1) { // only once; it may be too large for a script
		k.write(command, args[1:]...)
		return
	}
	const script = `local i = 2 while i <= #ARGV do local n = tonumber(ARGV[i]) redis.call(ARGV[1], KEYS[1], unpack(ARGV, i + 1, i + n)) i = i + n + 1 end`
	k.do(false, append([][]byte{[]byte("EVAL"), []byte(script), []byte("1"), k.key, []byte(command)}, args...))
}

func (k *remoteKey) do(readOnly bool, args [][]byte) (v resp.Value) {
	if k.err != nil {
		return v
	}
	if k.elsewhere != nil {
		k.err = k.elsewhere(args)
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
