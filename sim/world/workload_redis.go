//go:build simulated

package world

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// redisConn is a minimal Redis client. It is not cluster-aware and never retries a command. If its
// connection breaks, the next command connects to a random node.
type redisConn struct {
	u     *user
	port  string
	only  *machine // if not nil, always connect to this machine
	conn  net.Conn // nil if not connected
	in    *resp.ReplyReader
	to    *machine
	run   *processRun
	dials int // number of connections opened so far
	// readOnly makes each connection begin with READONLY.
	readOnly bool
}

// useRedis makes u send its commands to the given port using the Redis protocol. It returns u.
func (u *user) useRedis(port string) *user {
	u.redis = &redisConn{u: u, port: port}
	return u
}

// newRedisUser returns a user that sends Redis commands to the nodes' client ports.
func (w *World) newRedisUser(workload string, i int) *user {
	return w.newUser(workload, i).useRedis(clientPort)
}

// readFromReplica sends a read to a node's Redis Cluster port after READONLY, as a cluster client
// does if it is configured to read from replicas. It moves to another node after an error, and
// occasionally without one.
func (u *user) readFromReplica(ctx context.Context, args ...string) lincheck.Reply {
	reply := u.replica.do(ctx, args...)
	if reply.Outcome != lincheck.OK || u.rng.IntN(10) == 0 {
		u.replica.close()
	}
	return reply
}

func (c *redisConn) connect(ctx context.Context) error {
	if c.conn != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c.to = cmp.Or(c.only, pick(c.u.rng, c.u.w.machines))
	c.run = c.to.running
	if c.run == nil {
		return errors.New("the node is down")
	}
	conn, err := c.u.network.DialContext(ctx, "tcp", c.to.at(c.port))
	if err != nil {
		return err
	}
	c.conn = conn
	c.in = resp.NewReplyReader(conn)
	c.dials++
	if c.readOnly {
		if err = errorOf(c.do(ctx, "readonly")); err != nil {
			c.close()
		}
	}
	return err
}

// orphaned reports whether the process at the other end of the connection has exited. After a power
// failure, a real client would find out only minutes later, through keepalive probes.
func (c *redisConn) orphaned() bool { return c.conn != nil && c.to.running != c.run }

func (c *redisConn) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// do sends a command and waits for its reply until ctx's deadline.
func (c *redisConn) do(ctx context.Context, args ...string) lincheck.Reply {
	if err := c.connect(ctx); err != nil {
		return replyOf("", err)
	}
	deadline, _ := ctx.Deadline()
	c.write(deadline, args...)
	return c.receive(deadline)
}

// write sends a command on an open connection.
func (c *redisConn) write(deadline time.Time, args ...string) {
	c.writeRaw(deadline, resp.AppendCommand(nil, args))
}

// writeRaw sends encoded commands in a single write.
func (c *redisConn) writeRaw(deadline time.Time, commands []byte) {
	_ = c.conn.SetWriteDeadline(deadline)
	_, _ = c.conn.Write(commands) // an error shows up as a missing reply
}

// receive waits for a reply or a published message.
func (c *redisConn) receive(deadline time.Time) lincheck.Reply {
	if c.conn == nil {
		return lincheck.Reply{Outcome: lincheck.Unknown, Error: "the connection is broken"}
	}
	_ = c.conn.SetReadDeadline(deadline) // if this fails, so does the read
	text, err := readPlain(c.in)
	if err != nil {
		c.close()
		return lincheck.Reply{Outcome: lincheck.Unknown, Error: err.Error()}
	}
	return redisReply(text)
}

// admissions lists the phrases with which an error reply says that a command may have had an effect.
var admissions = []string{"may or may not have taken effect", "executed, but ", wire.UnconfirmedUsersText}

// redisReply determines the outcome of a command from its reply, following the table of errors in
// docs/consistency.md.
func redisReply(text string) lincheck.Reply {
	if message, isError := strings.CutPrefix(text, "!"); isError && checker.NotExecuted(message) {
		return lincheck.Reply{Outcome: lincheck.Failed, Error: text}
	}
	switch code, _, _ := strings.Cut(text, " "); code {
	case "!ERR":
		// An error excuses a write that took effect only if it admits that this can happen.
		if slices.ContainsFunc(admissions, func(phrase string) bool { return strings.Contains(text, phrase) }) {
			return lincheck.Reply{Outcome: lincheck.Unknown, Error: text}
		}
		return lincheck.Reply{Outcome: lincheck.Failed, Error: text}
	// These errors are ordinary results for the stream workload. Keep only the code, so that the
	// model need not reproduce the message.
	case "!BUSYGROUP", "!NOGROUP":
		text = code
	}
	return replyOf(text, nil)
}

// readPlain reads a reply and formats it as text, such as "3", "nil", "OK", "[a [b c]]" or "!ERR
// syntax error".
func readPlain(in *resp.ReplyReader) (string, error) {
	v, err := in.ReadValue()
	return plainText(v), err
}

func plainText(v resp.Value) string {
	switch {
	case v.Null:
		return "nil"
	case v.Kind == '-':
		return "!" + string(v.Bulk)
	case v.Kind == ':':
		return strconv.FormatInt(v.N, 10)
	case v.Kind != '*' && v.Kind != '>':
		return strings.TrimSpace(string(v.Bulk))
	}
	var all []string
	for _, element := range v.Elements {
		all = append(all, plainText(element))
	}
	return array(all...)
}

// array formats an array in the same way as readPlain.
func array(elements ...string) string { return "[" + strings.Join(elements, " ") + "]" }
