package console

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// commandTimeout is the total time allowed for the commands of one request.
	commandTimeout = 15 * time.Second
	// maxConnections is the maximum number of requests that may execute commands concurrently.
	maxConnections = 8
)

// errTimeout is returned when a command takes longer than commandTimeout.
var errTimeout = fmt.Errorf("no reply within %s; the command may still be executed", commandTimeout)

// errBusy is returned when too many requests are already in progress.
var errBusy = errors.New("the console is busy with other commands; try again in a moment")

// A connection is an in-process RESP connection to this node that executes commands with one user's
// permissions. It can access keys anywhere in the cluster.
type connection struct {
	console  *Console
	user     *auth.User
	database int
	conn     net.Conn
	reader   *resp.ReplyReader
}

// connect opens a connection for the request's user and selects database db. The caller must close
// the connection.
func (c *Console) connect(r *http.Request, db int) (*connection, error) {
	return c.connectAs(userOf(r), r, db)
}

// connectAs is like connect, for a variant of the request's user.
func (c *Console) connectAs(user *auth.User, r *http.Request, db int) (*connection, error) {
	select {
	case c.running <- struct{}{}:
	default:
		return nil, errBusy
	}
	conn := c.opts.Connect(user, addressOf(r))
	cn := &connection{console: c, user: user, database: db, conn: conn, reader: resp.NewReplyReader(conn)}
	// Limit how much reply data the request can make the console hold in memory.
	cn.reader.SetBudget(maxReplyBytes)
	err := conn.SetDeadline(time.Now().Add(commandTimeout))
	if err == nil && db != 0 {
		_, err = cn.call(resp.Args("SELECT", strconv.Itoa(db))...)
	}
	if err != nil {
		cn.close()
		return nil, err
	}
	return cn, nil
}

// respondWith opens a connection as connect does, calls work with it, and writes the result as a
// JSON response.
func (c *Console) respondWith(w http.ResponseWriter, r *http.Request, db int, work func(*connection) (any, error)) {
	cn, err := c.connect(r, db)
	if err != nil {
		fail(w, err)
		return
	}
	defer cn.close()
	result, err := work(cn)
	respond(w, result, err)
}

// close closes the connection and releases its share of maxConnections.
func (cn *connection) close() {
	cn.conn.Close()
	<-cn.console.running
}

// do executes a single command. If the command fails, its error is returned as the reply rather
// than as the error result.
func (cn *connection) do(args ...[]byte) (reply, error) {
	replies, err := cn.pipeline([][][]byte{args})
	if err != nil {
		return reply{}, err
	}
	return replies[0], nil
}

// call is like do, but also returns an error reply as an error.
func (cn *connection) call(args ...[]byte) (reply, error) {
	result, err := cn.do(args...)
	return result, cmp.Or(err, result.Err())
}

// pipeline sends all commands at once and returns their replies in order.
func (cn *connection) pipeline(commands [][][]byte) ([]reply, error) {
	var request []byte
	for _, args := range commands {
		request = resp.AppendCommand(request, args)
	}
	sent := make(chan error, 1)
	// Write concurrently with reading, because the node stops reading when its replies are not
	// consumed.
	go func() {
		_, err := cn.conn.Write(request)
		sent <- err
	}()
	replies := make([]reply, len(commands))
	for i := range replies {
		var err error
		replies[i], err = readReply(cn.reader)
		if err != nil {
			cn.conn.Close() // unblocks the writer
			<-sent
			if errors.Is(err, os.ErrDeadlineExceeded) {
				err = errTimeout
			}
			return nil, err
		}
	}
	return replies, <-sent
}
