package resp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/03-server/server"
)

// These limits apply to each command. Together, they bound the memory that a client can make the
// server allocate.
const (
	MaxWords     = 16
	MaxWordBytes = protocol.MaxFrameBytes
)

const idleTimeout = 5 * time.Minute

// ErrProtocol is returned for input that is not a valid command or that exceeds a limit.
var ErrProtocol = errors.New("protocol error")

// Kind is the type of a reply.
type Kind int

const (
	Simple  Kind = iota // a short status, such as OK
	Error               // a failure, such as "ERR unknown command"
	Integer             // a number
	Bulk                // a value, which may contain arbitrary bytes
	Null                // a missing value
)

// Reply is the response to a command.
type Reply struct {
	Kind   Kind
	Text   string // for Simple, Error and Bulk
	Number int    // for Integer
}

// Serve executes clients' commands on store until the listener fails or is closed.
func Serve(listener net.Listener, store protocol.Store) error {
	return server.Accept(listener, store, serveConn)
}

// flushingReader flushes the buffered replies just before the server waits for more input. This
// lets the server reply to a whole pipeline of commands with one system call, without ever delaying
// a reply.
type flushingReader struct {
	conn    net.Conn
	replies *bufio.Writer
}

func (r flushingReader) Read(p []byte) (int, error) {
	if err := r.conn.SetDeadline(time.Now().Add(idleTimeout)); err != nil {
		return 0, err
	}
	if err := r.replies.Flush(); err != nil {
		return 0, err
	}
	return r.conn.Read(p)
}

// serveConn executes the commands on one connection, in order. It returns nil if the client closes
// the connection between commands.
func serveConn(conn net.Conn, store protocol.Store) error {
	replies := bufio.NewWriter(conn)
	defer replies.Flush()
	commands := bufio.NewReader(flushingReader{conn, replies})
	for {
		words, err := ReadCommand(commands)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if errors.Is(err, ErrProtocol) {
			// We no longer know where the next command starts. Tell the client why we are closing
			// the connection.
			replies.Write(Encode(failure("%v", err)))
		}
		if err != nil {
			return err
		}
		if len(words) == 0 {
			continue
		}
		if _, err := replies.Write(Encode(execute(store, words))); err != nil {
			return err
		}
	}
}

// execute translates a command into a request from step 1, runs it, and translates the store's
// reply back.
func execute(store protocol.Store, words []string) Reply {
	var request protocol.Request
	switch name := strings.ToUpper(words[0]); {
	case name == "PING" && len(words) == 1:
		return Reply{Kind: Simple, Text: "PONG"}
	case name == "GET" && len(words) == 2:
		request = protocol.Request{Op: protocol.Get, Key: words[1]}
	case name == "SET" && len(words) == 3:
		request = protocol.Request{Op: protocol.Put, Key: words[1], Value: words[2]}
	case name == "DEL" && len(words) == 2:
		request = protocol.Request{Op: protocol.Delete, Key: words[1]}
	default:
		return failure("unknown command '%.40s', or wrong number of arguments", words[0])
	}
	if err := request.Check(); err != nil {
		return failure("%v", err)
	}
	reply := store.Do(request)
	found := reply.Status == protocol.OK
	switch {
	case !reply.Executed():
		return failure("%v", reply)
	case request.Op == protocol.Put:
		return Reply{Kind: Simple, Text: "OK"}
	case request.Op == protocol.Delete && found:
		return Reply{Kind: Integer, Number: 1}
	case request.Op == protocol.Delete:
		return Reply{Kind: Integer, Number: 0}
	case found:
		return Reply{Kind: Bulk, Text: reply.Value}
	}
	return Reply{Kind: Null}
}

func failure(format string, args ...any) Reply {
	return Reply{Kind: Error, Text: "ERR " + fmt.Sprintf(format, args...)}
}
