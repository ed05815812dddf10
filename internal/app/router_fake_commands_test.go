//go:build integration || long

package app_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file implements the Redis commands of fakeProxyClient, an in-memory fake cluster for testing
// the router (the proxy in front of a cluster). The fake supports only a few string commands, which
// it applies to the map f.data. It also fails the test if the router sends a command to the wrong
// partition (shard); f.slots.Of returns the partition that owns a key.
//
// The router forwards Redis commands in the body of a COMMAND request of the native binary
// protocol. A bundle is a group of pipelined commands that it sends as a single VEGA EXEC command.
// For example, GET a and SET b 1 become:
//
//	VEGA EXEC 0 2 GET a 3 SET b 1
//
// The 0 is the number of watched keys, and each command is preceded by its number of words.

// commandArgs decodes the body of a COMMAND request into its arguments and RESP version.
func commandArgs(t testing.TB, req *wire.Request) (args []string, proto int) {
	var in wire.CommandArgs
	if err := in.Decode(req.Body); err != nil {
		t.Errorf("cannot decode COMMAND request: %v", err)
		return nil, 2
	}
	for {
		arg, ok, err := in.Next()
		if err != nil {
			t.Errorf("cannot decode COMMAND argument: %v", err)
		}
		if !ok {
			return args, int(in.RESPVersion)
		}
		args = append(args, string(arg))
	}
}

// command executes a COMMAND request, which contains either a single Redis command or a bundle of
// them, and returns the RESP reply. It also checks that the router flagged the request correctly as
// a read or a write. f.mu must be held.
func (f *fakeProxyClient) command(partition int, req *wire.Request) []byte {
	_, proto := commandArgs(f.t, req)
	commands, inTransaction := commandsOf(f.t, req)
	var replies [][]byte
	writes := slices.ContainsFunc(commands, func(args []string) bool { return !isRead(args) })
	queries := strings.Fields("FT.SEARCH FT.AGGREGATE FT.HYBRID FT.TAGVALS FT.CURSOR FT.INFO")
	isQuery := func(arg string) bool { return slices.Contains(queries, arg) }
	// Search queries count as reads. Look at all the arguments, because the router wraps a query in
	// VEGA AS, the command that runs another command on behalf of a user.
	if len(commands) == 1 && slices.ContainsFunc(commands[0], isQuery) {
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

// commandsOf returns the commands in a request. If the request is a VEGA EXEC transaction, it
// returns the commands inside it and sets inTransaction.
func commandsOf(t testing.TB, req *wire.Request) (commands [][]string, inTransaction bool) {
	args, _ := commandArgs(t, req)
	if len(args) < 3 || args[0] != "vega" || args[1] != "exec" {
		return [][]string{args}, false
	}
	// The format is VEGA EXEC numkeys [key version]... [count argument...]... Skip the first three
	// words and the watched keys, and then read one counted command at a time.
	keys, _ := strconv.Atoi(args[2])
	for args = args[3+2*keys:]; len(args) > 0; {
		n, _ := strconv.Atoi(args[0])
		commands = append(commands, args[1:1+n])
		args = args[1+n:]
	}
	return commands, true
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
