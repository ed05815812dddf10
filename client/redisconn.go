package client

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A redisConn is a connection that uses the Redis protocol (RESP3). The client uses it for features
// that the native protocol does not provide, namely subscriptions and commands without keys. It
// must be used by only one goroutine at a time.
type redisConn struct {
	address string
	nc      net.Conn
	replies *resp.ReplyReader
	detach  func() bool // unregisters the callback that aborts the connection on Client.Close
}

// dialRedis opens a Redis protocol connection to the first node that accepts it. It uses only
// nodes with a native connection, whose handshake has shown that they belong to the cluster.
func (c *Client) dialRedis(ctx context.Context) (rc *redisConn, err error) {
	nodes := c.reachableNodes()
	if len(nodes) == 0 {
		cl := c.begin(wire.OpPing, "")
		defer c.release(cl)
		cn, err := c.connection(ctx, cl)
		if err != nil {
			return nil, err
		}
		nodes = []*node{cn.link.node}
	}
	for _, n := range nodes {
		rc, err = c.dialRedisAt(ctx, n)
		if err == nil {
			return rc, nil
		}
		if errors.Is(err, ErrUnauthenticated) { // further attempts would hit the limit on failed logins
			break
		}
	}
	if rejection, ok := errors.AsType[*Error](err); ok {
		return nil, rejection
	}
	return nil, c.interrupted(ctx, err)
}

// dialRedisAt opens a Redis protocol connection to n and logs in.
func (c *Client) dialRedisAt(ctx context.Context, n *node) (*redisConn, error) {
	address := n.address
	native := n.link(0).conn.Load()
	ctx, cancel := context.WithTimeout(ctx, c.opts.DialTimeout)
	defer cancel()
	nc, err := c.opts.Dial(ctx, "tcp", address)
	if err == nil && c.opts.TLS != nil {
		nc, err = handshakeTLS(ctx, nc, c.opts.TLS, address)
	}
	if err != nil {
		return nil, err
	}
	rc := &redisConn{address: address, nc: nc, replies: resp.NewReplyReader(nc)}
	rc.detach = context.AfterFunc(c.ctx, rc.abort)
	if err := rc.logIn(ctx, &c.opts); err != nil {
		rc.close()
		return nil, err
	}
	// A foreign node may have taken over the address before the client noticed that the native
	// connection is broken. If that connection still works, the same process accepted both.
	if c.routes.Load() != nil && !c.responds(ctx, native) {
		rc.close()
		return nil, errors.New("the node at " + address + " has stopped responding")
	}
	return rc, nil
}

// responds reports whether a PING on cn, which may be nil, receives a reply before ctx is done.
func (c *Client) responds(ctx context.Context, cn *conn) bool {
	cl := c.begin(wire.OpPing, "")
	defer c.release(cl)
	c.sweeper.setTimeout(cl, true)
	if cn != nil && cn.submit(ctx, cl) {
		cn.await(ctx, cl)
	}
	return cl.try.Outcome == retry.Replied
}

// logIn switches the connection to RESP3, authenticates, sets the client name and selects the
// database. A failure to set the name is ignored.
func (rc *redisConn) logIn(ctx context.Context, o *Options) error {
	hello := []string{"HELLO", "3"}
	if o.Username != "" || o.Password != "" {
		hello = append(hello, "AUTH", cmp.Or(o.Username, "default"), o.Password)
	}
	// A step is sent only if it is needed, and its error reply fails the login only if it is
	// required.
	for _, step := range []struct {
		args             []string
		needed, required bool
	}{
		{hello, true, true},
		{[]string{"CLIENT", "SETNAME", o.Name}, o.Name != "", false}, // fails if the name contains a space
		{[]string{"SELECT", strconv.Itoa(o.Database)}, o.Database != 0, true},
	} {
		if !step.needed {
			continue
		}
		reply, err := rc.do(ctx, step.args...)
		if err != nil {
			return err
		}
		if replyErr := replyError(reply); replyErr != nil && step.required {
			return replyErr
		}
	}
	return nil
}

// do sends a command and reads one reply. After an error, the connection must not be used again.
func (rc *redisConn) do(ctx context.Context, args ...string) (reply []byte, err error) {
	stop := context.AfterFunc(ctx, rc.abort)
	defer stop()
	if err := rc.send(args...); err != nil {
		return nil, err
	}
	return rc.replies.ReadRaw()
}

// replyError returns the error contained in reply, or nil if it is not an error reply.
func replyError(reply []byte) *Error {
	if r, _, _ := resp.CutReply(reply); r.Err() != nil {
		return commandError(string(r.Bulk))
	}
	return nil
}

func (rc *redisConn) send(args ...string) error {
	_, err := rc.nc.Write(resp.AppendCommand(nil, args))
	return err
}

// abort closes the socket, interrupting any operation in progress. It may be called from any
// goroutine.
func (rc *redisConn) abort() {
	closeBelowTLS(rc.nc)
	rc.nc.Close()
}

func (rc *redisConn) close() {
	rc.detach()
	rc.abort()
}

// interrupted returns the error for an operation whose connection has failed or was aborted. It
// reports a closed client or a finished context in preference to cause.
func (c *Client) interrupted(ctx context.Context, cause error) *Error {
	switch {
	case c.isClosed():
		return c.closedError()
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return &Error{Status: statusTimeout, Cause: ctx.Err()}
	case ctx.Err() != nil:
		return &Error{Status: statusCanceled, Cause: ctx.Err()}
	}
	return &Error{Status: statusUnavailable, Cause: cause}
}

// withTimeout returns a context that is limited by Options.Timeout, or ctx itself if ctx already
// has a deadline or the timeout is disabled.
func (c *Client) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok || c.opts.Timeout < 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.opts.Timeout)
}

const (
	maxIdleRedisConns = 8
	// idleCheckTimeout is the time limit for the PING that checks whether an idle connection still
	// works.
	idleCheckTimeout = time.Second
)

// getRedisConn returns an idle connection, or dials a new one. It checks an idle connection with a
// PING first, because sending a write on a connection that the server has already closed would
// needlessly result in an unknown outcome.
func (c *Client) getRedisConn(ctx context.Context) (*redisConn, error) {
	select {
	case rc := <-c.idle:
		check, cancel := context.WithTimeout(ctx, idleCheckTimeout)
		defer cancel()
		if _, err := rc.do(check, "PING"); err == nil && check.Err() == nil {
			return rc, nil
		}
		rc.close()
	default:
	}
	return c.dialRedis(ctx)
}

// putRedisConn returns rc to the idle pool, or closes it if the pool is full.
func (c *Client) putRedisConn(rc *redisConn) {
	select {
	case c.idle <- rc:
	default:
		rc.close()
	}
}
