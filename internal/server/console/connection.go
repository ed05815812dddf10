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

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// commandWithin is the time limit for the commands of one request.
	commandWithin = 15 * time.Second
	// commandsAtOnce is the maximum number of requests that execute commands at the same time.
	commandsAtOnce = 8
)

// errLate means that a command takes longer than commandWithin.
var errLate = fmt.Errorf("no reply within %s: the command may still be executed", commandWithin)

// errBusy means that commandsAtOnce requests are being executed.
var errBusy = errors.New("the console is executing other commands: try again in a moment")

// connection executes commands on this node with the rights of a user. It reaches the keys of the
// whole cluster.
type connection struct {
	console *Console
	conn    net.Conn
	reader  *resp.ReplyReader
}

// connect opens a connection for the user of a request, in a database. The caller closes it.
func (c *Console) connect(r *http.Request, db int) (*connection, error) {
	select {
	case c.running <- struct{}{}:
	default:
		return nil, errBusy
	}
	conn := c.opts.Connect(userOf(r), addressOf(r))
	cn := &connection{console: c, conn: conn, reader: resp.NewReplyReader(conn)}
	cn.reader.SetBudget(maxReplyBytes)
	err := conn.SetDeadline(time.Now().Add(commandWithin))
	if err == nil && db != 0 {
		_, err = cn.ask(resp.Args("SELECT", strconv.Itoa(db))...)
	}
	if err != nil {
		cn.close()
		return nil, err
	}
	return cn, nil
}

// answerWith answers a request with the result of work, as JSON. work gets a connection as from connect.
func (c *Console) answerWith(w http.ResponseWriter, r *http.Request, db int, work func(*connection) (any, error)) {
	cn, err := c.connect(r, db)
	if err != nil {
		fail(w, err)
		return
	}
	defer cn.close()
	result, err := work(cn)
	respond(w, result, err)
}

func (cn *connection) close() {
	cn.conn.Close()
	<-cn.console.running
}

// do executes one command. An error of the command is part of the reply.
func (cn *connection) do(args ...[]byte) (reply, error) {
	replies, err := cn.all([][][]byte{args})
	if err != nil {
		return reply{}, err
	}
	return replies[0], nil
}

// ask is do for a command that must succeed: its error is returned.
func (cn *connection) ask(args ...[]byte) (reply, error) {
	answer, err := cn.do(args...)
	return answer, cmp.Or(err, answer.Err())
}

// all executes commands in a pipeline.
func (cn *connection) all(commands [][][]byte) ([]reply, error) {
	var request []byte
	for _, args := range commands {
		request = resp.AppendCommand(request, args)
	}
	sent := make(chan error, 1)
	go func() { // the node stops reading while replies are not read
		_, err := cn.conn.Write(request)
		sent <- err
	}()
	replies := make([]reply, len(commands))
	for i := range replies {
		var err error
		replies[i], err = readReply(cn.reader)
		if err != nil {
			cn.conn.Close() // ends the writer
			<-sent
			if errors.Is(err, os.ErrDeadlineExceeded) {
				err = errLate
			}
			return nil, err
		}
	}
	return replies, <-sent
}
