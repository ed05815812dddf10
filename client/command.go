package client

import (
	"context"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// DoRaw is Do for programs that pass replies on: it returns the reply in RESP version 2 or 3, also if it
// is an error. Keys are those that the server stores, whatever Options.Database is. For example:
//
//	reply, err := c.DoRaw(ctx, [][]byte{[]byte("APPEND"), []byte("log"), []byte("x")}, false, 2)
//
// Only commands with keys are possible. args[1] must be a key, except in EVAL, FCALL and their
// relatives; otherwise use DoKey.
//
// readOnly means that the command only reads, so the client may repeat it at any time. The server refuses
// the call if the command can write. Options: those of reads or of writes.
func (c *Client) DoRaw(
	ctx context.Context, args [][]byte, readOnly bool, respVersion int, opts ...Option,
) ([]byte, error) {
	return c.DoKey(ctx, routingKey(args), args, readOnly, respVersion, opts...)
}

// DoKey is like DoRaw, for commands whose first argument is not a key. The command goes to the partition of
// key. For a script without declared keys, key is nil: the nodes redirect it to the keys that it uses.
func (c *Client) DoKey(
	ctx context.Context, key []byte, args [][]byte, readOnly bool, respVersion int, opts ...Option,
) ([]byte, error) {
	cl := c.begin(wire.OpCommand, "")
	defer c.release(cl)
	allowed := writeOptions
	if readOnly {
		cl.req.OpFlags |= wire.CommandReads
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
	cl.tag = key
	if c.routes.Load() != nil && len(args) > 2 {
		c.describeRaw(cl, args)
	}
	cl.body = wire.AppendCommand(cl.body[:0], uint8(respVersion), args)
	cl.value = cl.body
	if err := c.do(ctx, cl); err != nil {
		return nil, err
	}
	return cl.dst, nil
}

// describeRaw is describe for the arguments of DoKey.
func (c *Client) describeRaw(cl *call, args [][]byte) {
	name := strings.ToLower(string(args[0]))
	if shape := knownCommands[name]; shape.first == shape.last && !slices.Contains(scriptCommands, name) {
		return
	}
	words := resp.Words(args)
	c.describe(cl, name, words, keyPlaces(name, words))
}

// Admin sends an administrative request to a node and returns the reply, both as JSON. docs/protocol.md
// describes the requests under ADMIN. WithNode selects the node; by default, any node is used. The user
// must be an administrator.
func (c *Client) Admin(ctx context.Context, request []byte, opts ...Option) ([]byte, error) {
	return c.askNode(ctx, wire.OpAdmin, request, opts)
}

// askNode sends a request that has no key to the node that WithNode names, or to any node, and returns
// the body of the reply.
func (c *Client) askNode(ctx context.Context, op wire.Op, request []byte, opts []Option) ([]byte, error) {
	cl := c.begin(op, "")
	defer c.release(cl)
	if err := c.applyAt(cl, opts, optNode); err != nil {
		return nil, err
	}
	cl.value = request
	if err := c.do(ctx, cl); err != nil {
		return nil, err
	}
	return cl.dst, nil
}
