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

// NotExecuted reports whether an error reply promises that its command has had no effect. See the
// table of errors in docs/consistency.md.
func NotExecuted(reply string) bool {
	switch code, _, _ := strings.Cut(reply, " "); code {
	case "CLUSTERDOWN", "TRYAGAIN", "MOVED", "LOADING", "BUSY", "CROSSSLOT",
		"MISCONF", "NOREPLICAS", "OOM", "EXECABORT", "UNBLOCKED", "SHUTDOWN":
		return true
	}
	return strings.HasPrefix(reply, "ERR nothing was written")
}

// redisConn is a client of the Redis protocol that knows nothing of clusters. Its errors are like
// those of package client: only after client.ErrUnknownOutcome may a command have had an effect.
type redisConn struct {
	dial func(context.Context) (net.Conn, error)
	conn net.Conn // nil: not connected
	in   *resp.ReplyReader
}

func (c *redisConn) close() {
	if c.conn != nil {
		_ = c.conn.Close() // nothing is left to send
		c.conn = nil
	}
}

// do executes a command. An unexpected error closes the connection, which also ends a MULTI or a WATCH.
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
	if err == nil || strings.Contains(err.Error(), noSuchKey) {
		return reply, err
	}
	c.close()
	if NotExecuted(err.Error()) {
		return nil, err
	}
	return nil, fmt.Errorf("%w: %w", client.ErrUnknownOutcome, err)
}

// prepare executes a command that has no effect on the data before EXEC.
func (c *redisConn) prepare(ctx context.Context, args []string) error {
	if _, err := c.do(ctx, args); err != nil {
		return errors.New(err.Error())
	}
	return nil
}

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

// goValue converts a reply as client.Do does. An error inside an array is an error of the whole
// reply, with an unknown outcome: the other commands of an EXEC were executed.
func goValue(v *resp.Value) (any, error) {
	switch {
	case v.Null:
		return nil, nil
	case v.Kind == '-':
		return nil, fmt.Errorf("one of the commands has failed: %w", v.Err())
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
