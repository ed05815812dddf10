package client

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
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

// dialRedis opens a Redis protocol connection to the first node that accepts it.
func (c *Client) dialRedis(ctx context.Context) (rc *redisConn, err error) {
	err = c.nodes.DialSeparate(ctx, func(ctx context.Context, nc net.Conn, address string) (func(), error) {
		rc = &redisConn{address: address, nc: nc, replies: resp.NewReplyReader(nc)}
		rc.detach = context.AfterFunc(c.nodes.Context(), rc.abort)
		return rc.close, rc.logIn(ctx, &c.opts)
	})
	if err == nil {
		return rc, nil
	}
	if rejection, ok := errors.AsType[*Error](err); ok {
		return nil, rejection
	}
	return nil, c.interrupted(ctx, err)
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
	nodeclient.CloseBelowTLS(rc.nc)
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
	case c.nodes.IsClosed():
		return publicError(*c.nodes.ClosedError())
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return &Error{Status: statusTimeout, Cause: ctx.Err()}
	case ctx.Err() != nil:
		return &Error{Status: statusCanceled, Cause: ctx.Err()}
	}
	return &Error{Status: statusUnavailable, Cause: cause}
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
