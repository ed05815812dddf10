package client

import (
	"bytes"
	"context"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// DoRaw executes a Redis command and returns its undecoded reply in the given RESP version, which
// must be 2 or 3. It is intended for programs that relay replies to other clients; most programs
// should use [Client.Do] instead. An error reply from the command is returned as a reply rather
// than as an error.
//
//	reply, err := c.DoRaw(ctx, [][]byte{[]byte("APPEND"), []byte("log"), []byte("x")}, false, 2)
//
// DoRaw supports only commands that operate on keys. Except in EVAL, FCALL and their variants,
// args[1] must be a key; use [Client.DoKey] if it is not. If [Options.Database] is not 0, it supports
// only scripts and commands whose keys are at fixed positions, and returns [ErrInvalidArgument] for
// others, such as XREAD.
//
// Set readOnly if the command does not modify data, which allows the client to retry it at any
// time. The server rejects the call if readOnly is set for a command that can write. DoRaw accepts
// the read options if readOnly is set, and the write options otherwise (see [Option]).
func (c *Client) DoRaw(
	ctx context.Context, args [][]byte, readOnly bool, respVersion int, opts ...Option,
) ([]byte, error) {
	return c.DoKey(ctx, routingKey(args), args, readOnly, respVersion, opts...)
}

// DoKey is like [Client.DoRaw], but sends the command to the partition that owns key. Use it for
// commands whose first argument is not a key.
//
// For a script that declares no keys, pass a nil key. The cluster then redirects the script to the
// node that owns the keys it accesses.
func (c *Client) DoKey(
	ctx context.Context, key []byte, args [][]byte, readOnly bool, respVersion int, opts ...Option,
) ([]byte, error) {
	cl := c.begin(wire.OpCommand, "")
	defer c.release(cl)
	allowed := writeOptions
	if readOnly {
		cl.Req.OpFlags |= wire.CommandReads
		allowed = readOptions
	}
	if err := cl.apply(opts, allowed); err != nil {
		return nil, err
	}
	if len(args) == 0 {
		return nil, cl.invalidArgument("the command is empty")
	}
	if respVersion != 2 && respVersion != 3 {
		return nil, cl.invalidArgument("the RESP version must be 2 or 3")
	}
	if isScript(string(args[0])) {
		cl.Name = string(args[0])
	}
	if c.prefix != "" {
		words := resp.Words(args)
		name := commandName(words)
		positions := keyPositions(name, words)
		if len(positions) == 0 && !isScript(name) {
			return nil, cl.invalidArgument("the command's keys cannot be located, so it works only in database 0")
		}
		c.storeKeys(name, words, positions)
		args = resp.Args(words...)
		if key != nil {
			key = append([]byte(c.prefix), key...)
		}
	}
	cl.Tag = key
	if c.nodes.Routes() != nil && len(args) > 2 {
		c.routeRawCommand(cl, args)
	}
	cl.Body = wire.AppendCommand(cl.Body[:0], uint8(respVersion), args)
	cl.Value = cl.Body
	if err := c.do(ctx, cl); err != nil {
		return nil, err
	}
	return cl.Dst, nil
}

// routeRawCommand is like routeCommand, but accepts the byte slice arguments of DoKey. It skips
// commands that have at most one key, which need no special routing.
func (c *Client) routeRawCommand(cl *call, args [][]byte) {
	name := strings.ToLower(string(args[0]))
	if shape := knownCommands[name]; shape.first == shape.last && !isScript(name) {
		return
	}
	words := resp.Words(args)
	c.routeCommand(cl, name, words, keyPositions(name, words))
}

// Admin sends an administrative request to a node and returns the reply. Both are encoded as JSON,
// in the format described under ADMIN in docs/protocol.md. Use [WithNode] to select the node; by
// default, any node may be used. Except for "top", the user must be an administrator.
func (c *Client) Admin(ctx context.Context, request []byte, opts ...Option) ([]byte, error) {
	return c.doOnNode(ctx, wire.OpAdmin, request, opts)
}

// doOnNode sends a request that has no key to the node selected by WithNode, or to any node by
// default, and returns the reply body.
func (c *Client) doOnNode(ctx context.Context, op wire.Op, request []byte, opts []Option) ([]byte, error) {
	cl := c.begin(op, "")
	defer c.release(cl)
	if err := c.applyAt(cl, opts, optNode); err != nil {
		return nil, err
	}
	return c.nodes.Ask(ctx, cl.Target, op, request)
}

// routingKey returns the key by which DoRaw routes a command, or nil if the command declares no
// keys.
func routingKey(args [][]byte) []byte {
	if len(args) > 0 && len(args[0]) > 3 && bytes.EqualFold(args[0][:3], nodeclient.ViewOf("ft.")) {
		return database.IndexKey(0) // search commands name an index instead of a key
	}
	if len(args) < 2 {
		return nil
	}
	if !isScript(string(args[0])) {
		return args[1]
	}
	// The arguments are "EVAL script numkeys key...", so the first key, if any, is at index 3.
	if len(args) < 4 || string(args[2]) == "0" {
		return nil
	}
	return args[3]
}
