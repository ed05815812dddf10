//go:build integration || long

package app_test

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file implements the Redis commands of fakeProxyClient, an in-memory fake cluster for testing
// the router (the proxy in front of a cluster). The fake supports only a few string commands, which
// it applies to the map f.data. It also fails the test if the router sends a command to the wrong
// partition (shard); f.slots.Of returns the partition that owns a key.
//
// The router forwards Redis commands in FORWARD requests (see package forward), and uses COMMAND
// requests for the polls of blocking commands.

// decodeCommands returns the commands in a FORWARD or COMMAND request and their RESP version.
// inTransaction is set for a transaction, and for a bundle of pipelined commands.
func decodeCommands(t testing.TB, req *wire.Request) (commands [][]string, proto int, inTransaction bool) {
	if req.Op == wire.OpCommand {
		var in wire.CommandArgs
		headErr := in.Decode(req.Body)
		args, err := in.AppendAll(nil)
		if err := cmp.Or(headErr, err); err != nil {
			t.Errorf("cannot decode a COMMAND request: %v", err)
		}
		return [][]string{resp.Words(args)}, int(in.RESPVersion), false
	}
	decoder := forward.Decoder{Commands: types.Table(), Users: auth.NewUsers(types.Table(), false)}
	var r request.Request
	proto, err := decoder.Decode(&r, req.Body)
	if err != nil {
		t.Errorf("cannot decode a FORWARD request: %v", err)
	}
	for _, cmd := range r.Commands {
		commands = append(commands, resp.Words(cmd.Args))
	}
	return commands, proto, r.Form != request.Single
}

// firstCommand returns the arguments of the first command in a request.
func firstCommand(t testing.TB, req *wire.Request) []string {
	commands, _, _ := decodeCommands(t, req)
	return commands[0]
}

// command executes a request that contains either a single Redis command or a bundle of
// them, and returns the RESP reply. It also checks that the router flagged the request correctly as
// a read or a write. f.mu must be held.
func (f *fakeProxyClient) command(partition int, req *wire.Request) []byte {
	commands, proto, inTransaction := decodeCommands(f.t, req)
	var replies [][]byte
	writes := slices.ContainsFunc(commands, func(args []string) bool { return !isRead(args) })
	queries := strings.Fields("FT.SEARCH FT.AGGREGATE FT.HYBRID FT.TAGVALS FT.CURSOR FT.INFO")
	if len(commands) == 1 && slices.Contains(queries, commands[0][0]) {
		writes = false
	}
	// Requests flagged with CommandJob are sent as writes even if they only read.
	if storesReply := writes || req.OpFlags&wire.CommandJob != 0; storesReply != req.Writes() {
		f.t.Errorf("%q was sent with read flag = %v, want the opposite", commands, !req.Writes())
	}
	for i, args := range commands {
		// A cross-partition bundle is sent to its first key's partition, so each later command has
		// to be mapped to its own partition.
		if i > 0 && (!writes || req.OpFlags&(wire.CommandAcross|wire.CommandJob) != 0 || f.spans(args)) {
			partition = f.slots.Of([]byte(args[1]))
		}
		replies = append(replies, f.execute(partition, args, proto))
	}
	if !inTransaction {
		return replies[0]
	}
	return request.Array(replies)
}

// resolve returns the command spec for args, or nil if args is invalid, along with the arguments as
// byte slices.
func resolve(args []string) (spec *command.Spec, raw [][]byte) {
	for _, arg := range args {
		raw = append(raw, []byte(arg))
	}
	spec, _ = types.Table().Resolve(raw)
	return spec, raw
}

func isRead(args []string) bool {
	spec, _ := resolve(args)
	return spec != nil && spec.Kind == command.KindRead
}

// spans reports whether a command's keys span multiple partitions. The command must be valid.
func (f *fakeProxyClient) spans(args []string) bool {
	spec, raw := resolve(args)
	keys := spec.KeysOf(raw)
	for i := range keys.Len() {
		if f.slots.Of(keys.At(i)) != f.slots.Of(keys.At(0)) {
			return true
		}
	}
	return false
}

// execute runs a single Redis command against the fake's data. f.mu must be held.
func (f *fakeProxyClient) execute(partition int, args []string, proto int) []byte {
	f.executed = append(f.executed, strings.Join(args, " "))
	w := &resp.Writer{Proto: proto}
	raw := make([][]byte, len(args))
	for i, arg := range args {
		raw[i] = []byte(arg)
	}
	spec, err := types.Table().Resolve(raw)
	if err != nil {
		f.t.Errorf("Resolve(%q) failed: %v", args, err)
		return nil
	}
	// A router with a stale view is expected to misroute requests, so skip the routing check in
	// that case.
	if keys := spec.KeysOf(raw); keys.Len() > 0 && f.staleSlots == nil {
		if p := f.slots.Of(keys.At(0)); p != partition {
			f.t.Errorf("%q was sent to partition %d, want partition %d, which owns its first key", args, partition, p)
		}
	}
	value := ""
	found := false
	if len(args) > 1 {
		value, found = f.data[args[1]]
	}
	bulk := func(value string, found bool) {
		if !found {
			w.Null()
			return
		}
		w.BulkString(value)
	}
	switch spec.Name {
	case "get", "getrange":
		bulk(value, found)
	case "set":
		f.data[args[1]] = args[2]
		w.OK()
	case "append":
		f.data[args[1]] = value + args[2]
		w.Int(int64(len(value) + len(args[2])))
	case "incr":
		// The leading zero makes a missing key count as 0.
		n, err := strconv.ParseInt("0"+value, 10, 64)
		if err != nil {
			w.Errorf("ERR", "value is not an integer or out of range")
			break
		}
		f.data[args[1]] = strconv.FormatInt(n+1, 10)
		w.Int(n + 1)
	case "eval":
		// The arguments are EVAL script 1 key arg. The fake ignores the script's source, appends
		// arg to the key, and returns the new length.
		if len(args) != 5 {
			w.Errorf("ERR", "the fake does not implement '%s'", args[0])
			break
		}
		f.data[args[3]] += args[4]
		w.Int(int64(len(f.data[args[3]])))
	case "strlen":
		w.Int(int64(len(value)))
	case "del", "unlink", "exists", "touch":
		n := 0
		for _, key := range args[1:] {
			if _, ok := f.data[key]; ok {
				n++
			}
			if spec.Kind == command.KindWrite {
				delete(f.data, key)
			}
		}
		w.Int(int64(n))
	case "mget":
		w.Array(len(args) - 1)
		for _, key := range args[1:] {
			value, found := f.data[key]
			bulk(value, found)
		}
	case "mset":
		for i := 1; i < len(args); i += 2 {
			f.data[args[i]] = args[i+1]
		}
		w.OK()
	default:
		w.Errorf("ERR", "the fake does not implement '%s'", args[0])
	}
	return w.Buf
}

// appendCommand appends the encoded body of a COMMAND request to dst.
func appendCommand(dst []byte, proto int, args [][]byte) []byte {
	start := len(dst)
	dst = wire.BeginCommand(dst, uint8(proto))
	for _, arg := range args {
		dst = wire.AppendSized(dst, arg)
	}
	wire.FinishCommand(dst, start, len(args))
	return dst
}
