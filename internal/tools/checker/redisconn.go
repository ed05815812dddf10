package checker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// NotExecuted reports whether an error reply guarantees that the command had no effect. See the
// table of errors in docs/consistency.md.
func NotExecuted(reply string) bool {
	switch code, _, _ := strings.Cut(reply, " "); code {
	case "CLUSTERDOWN", "TRYAGAIN", "MOVED", "LOADING", "BUSY", "CROSSSLOT",
		"MISCONF", "NOREPLICAS", "OOM", "EXECABORT", "UNBLOCKED", "SHUTDOWN":
		return true
	}
	return strings.HasPrefix(reply, "ERR nothing was written")
}

// redisConn is a minimal Redis client with no cluster support. Its errors follow the convention of
// package client: a failed command may have taken effect only if the error matches
// client.ErrUnknownOutcome.
type redisConn struct {
	dial func(context.Context) (net.Conn, error)
	conn net.Conn // nil while disconnected
	in   *resp.ReplyReader
}

func (c *redisConn) close() {
	if c.conn != nil {
		_ = c.conn.Close() // no data is buffered
		c.conn = nil
	}
}

// do executes a command, connecting first if necessary. After an unexpected error it closes the
// connection, which also discards any MULTI or WATCH state.
func (c *redisConn) do(ctx context.Context, args []string) (any, error) {
	if c.conn == nil {
		conn, err := c.dial(ctx)
		if err != nil {
			return nil, err
		}
		c.conn = conn
		c.in = resp.NewReplyReader(conn)
	}
	reply, err := c.exchange(ctx, args)
	// "no such key" is a normal reply to the workload's RENAME (see moveToken), so the connection
	// stays open.
	if err == nil || strings.Contains(err.Error(), noSuchKey) {
		return reply, err
	}
	c.close()
	if NotExecuted(err.Error()) {
		return nil, err
	}
	return nil, fmt.Errorf("%w: %w", client.ErrUnknownOutcome, err)
}

// prepare executes a command that cannot change any data before EXEC. Its errors therefore never
// match client.ErrUnknownOutcome.
func (c *redisConn) prepare(ctx context.Context, args []string) error {
	if _, err := c.do(ctx, args); err != nil {
		return errors.New(err.Error())
	}
	return nil
}

// exchange sends one command and reads its reply. An error reply is returned as an error.
func (c *redisConn) exchange(ctx context.Context, args []string) (any, error) {
	deadline, _ := ctx.Deadline()
	if err := c.conn.SetDeadline(deadline); err != nil {
		return nil, err
	}
	if _, err := c.conn.Write(resp.AppendCommand(nil, args)); err != nil {
		return nil, err
	}
	v, err := c.in.ReadValue()
	if err != nil {
		return nil, err
	}
	if err := v.Err(); err != nil {
		return nil, err
	}
	return goValue(&v)
}

// goValue converts a reply in the same way as client.Do. An error inside an array makes the whole
// reply an error. Its outcome is unknown, because the other commands in the EXEC were still
// executed.
func goValue(v *resp.Value) (any, error) {
	switch {
	// Kind is the RESP type byte: '-' for an error, ':' for an integer, and '*' for an array.
	case v.Null:
		return nil, nil
	case v.Kind == '-':
		return nil, fmt.Errorf("one of the commands failed: %w", v.Err())
	case v.Kind == ':':
		return v.N, nil
	case v.Kind != '*':
		return string(v.Bulk), nil
	}
	elements := make([]any, len(v.Elements))
	for i := range elements {
		element, err := goValue(&v.Elements[i])
		if err != nil {
			return nil, err
		}
		elements[i] = element
	}
	return elements, nil
}
