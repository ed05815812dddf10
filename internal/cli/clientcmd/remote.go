package clientcmd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file manages the single RESP connection on which Redis commands are sent. It picks a node to
// connect to (dial), and tracks the state that commands such as SELECT, AUTH, HELLO and MULTI leave
// on the connection (track), so that a new connection can restore the database, credentials and
// protocol version.

// remote is the connection on which Redis commands are sent, together with its transaction state.
// The zero value is not connected.
type remote struct {
	conn    *redis.Conn
	abort   context.CancelFunc // closes conn; safe to call from any goroutine
	address string

	inMulti  bool
	watching bool
	// queued has one element for each command queued since MULTI, so that it lines up with the
	// reply to EXEC. The element is nil unless the command is SELECT.
	queued [][]string
}

func (r *remote) close() {
	if r.conn != nil {
		r.abort()
	}
	*r = remote{address: r.address}
}

// inTransaction reports whether a MULTI or WATCH is pending, in which case the following commands
// must use the same connection.
func (r *remote) inTransaction() bool { return r.inMulti || r.watching }

// hasQueuedSelect reports whether the open transaction contains a SELECT.
func (r *remote) hasQueuedSelect() bool {
	return slices.ContainsFunc(r.queued, func(words []string) bool { return words != nil })
}

// closedByServer reports whether the server has closed the idle connection, for example because it
// restarted.
func (r *remote) closedByServer() bool {
	_ = r.conn.SetReadDeadline(time.Now().Add(time.Millisecond)) // if the connection is closed, Await fails
	err := r.conn.Await()
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// nextAddressDelay is how long dial waits for an address to respond before it also tries the next
// one.
const nextAddressDelay = time.Second

// dial connects to the first address whose node is ready to serve requests. Any node will do,
// because nodes forward commands instead of redirecting the client.
//
// The addresses are tried in order, and each attempt starts when the previous one fails or after
// nextAddressDelay. If no node is ready, dial falls back to a node that is still starting up, since
// some commands work there.
func (s *session) dial(ctx context.Context, timeout time.Duration) (remote, error) {
	o, err := s.options(timeout)
	if err != nil {
		return remote{}, err
	}
	type attempt struct {
		remote
		starting bool
		err      error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // abort the attempts that are still running
	attempts := make(chan attempt)
	setup := s.setupCommands()
	// With a password, a successful login already shows that the node has started.
	mustProbe := len(o.Addresses) > 1 && o.Password == ""
	try := func(address string) {
		server := redisServer(o, address)
		r, err := dialOne(ctx, &server, setup)
		if errors.Is(err, resp.ErrClosedByServer) {
			err = cmp.Or(outOfService(ctx, server), err)
		}
		starting := err == nil && mustProbe && r.isStarting(ctx)
		select {
		case attempts <- attempt{r, starting, err}:
		case <-ctx.Done():
			r.close()
		}
	}
	var fallback remote // fallback connection to a node that is starting
	var rejection error // error from a node that is out of service
	for started, failed := 0, 0; failed < len(o.Addresses); {
		if started < len(o.Addresses) {
			go try(o.Addresses[started])
			started++
		}
		select {
		case a := <-attempts:
			reply, isReply := errors.AsType[resp.ServerError](a.err)
			switch {
			case a.err == nil:
				fallback.close()
				if !a.starting {
					return a.remote, nil
				}
				fallback = a.remote
			case !isReply || requiresTLS(string(reply)):
				err = a.err
			case isOutOfService(reply):
				rejection = s.replyError(string(reply), nil)
			default: // the other nodes would reject the connection too
				fallback.close()
				return remote{}, s.replyError(string(reply), nil)
			}
			failed++
		case <-time.After(nextAddressDelay):
		case <-ctx.Done():
			fallback.close()
			return remote{}, ctx.Err()
		}
	}
	switch {
	case fallback.conn != nil:
		return fallback, nil
	case rejection != nil:
		return remote{}, rejection
	}
	return remote{}, &client.Error{Op: "CONNECT", Status: client.Status(wire.Unavailable), Cause: err}
}

// isOutOfService reports whether an error reply to a login or to INFO indicates that the node is
// still starting up or has been removed from its cluster.
func isOutOfService(reply resp.ServerError) bool {
	return reply.Class() == "LOADING" || reply.Class() == "CLUSTERDOWN"
}

// outOfService returns the server's error if it is starting up, and otherwise nil. Such a server
// closes the connection instead of rejecting a login, and explains itself only to other commands.
func outOfService(ctx context.Context, server redis.Server) error {
	server.Password = ""
	_, err := server.Do(ctx, "PING")
	if reply, ok := errors.AsType[resp.ServerError](err); ok && isOutOfService(reply) {
		return reply
	}
	return nil
}

// isStarting reports whether the node has yet to start serving data. It uses INFO rather than PING,
// because a node may reply to PING even without a majority.
func (r *remote) isStarting(ctx context.Context) bool {
	defer context.AfterFunc(ctx, r.abort)()
	info, err := r.conn.Do("INFO", "persistence")
	if reply, ok := errors.AsType[resp.ServerError](err); ok {
		return isOutOfService(reply)
	}
	return err != nil || strings.Contains(string(info.Bulk), "\nloading:1")
}

// redisServer converts the Go client's options into the parameters for a RESP connection to
// address.
func redisServer(o client.Options, address string) redis.Server {
	return redis.Server{
		Address: address, Username: o.Username, Password: o.Password, TLS: o.TLS, Timeout: o.DialTimeout,
		Dialer: o.Dial,
	}
}

// dialOne connects to one server and sends it the setup commands. ctx bounds only this process, not
// the lifetime of the connection.
func dialOne(ctx context.Context, server *redis.Server, setup [][]string) (remote, error) {
	connCtx, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, abort)()
	conn, err := server.Dial(connCtx)
	if err == nil {
		err = sendSetup(conn, setup)
	}
	if err != nil {
		abort()
		return remote{}, err
	}
	return remote{conn: conn, abort: abort, address: server.Address}, nil
}

// setupCommands returns the commands that restore the session's state on a new connection.
func (s *session) setupCommands() (commands [][]string) {
	if s.replies.version == 3 {
		commands = append(commands, []string{"HELLO", "3"})
	}
	commands = append(commands, []string{"PING"}) // confirms that the server responds
	// An isolated node recognizes this library name, and replies with errors instead of closing the
	// connection.
	commands = append(commands, []string{"CLIENT", "SETINFO", "LIB-NAME", "vega-client"})
	if s.conn.database != 0 {
		commands = append(commands, []string{"SELECT", strconv.Itoa(s.conn.database)})
	}
	return commands
}

// sendSetup sends the setup commands. Only SELECT has to succeed, since the others may be rejected
// before AUTH, or by a server that is older or is not VegaDB. A reply saying that the port requires
// TLS is also fatal, because the server then closes the connection.
func sendSetup(conn *redis.Conn, commands [][]string) error {
	var previous error // the error reply to the previous command
	for _, words := range commands {
		reply, err := conn.Do(words...)
		closed := err != nil && reply.Err() == nil && !errors.Is(err, os.ErrDeadlineExceeded)
		if closed && previous != nil {
			return closedAfter(previous.Error())
		}
		previous = err
		if err == nil {
			continue
		}
		connectionFailed := reply.Err() == nil || requiresTLS(err.Error())
		if connectionFailed || words[0] == "SELECT" {
			return err
		}
	}
	return nil
}

// track updates the session's view of the connection state after a command has received its reply,
// so that the prompt can display the state and a new connection can restore it.
func (s *session) track(words []string, reply *resp.Value) error {
	r := &s.remote
	var tag command.Tag
	if spec, _ := specOf(words); spec != nil {
		tag = spec.Tag
	}
	// DISCARD with the wrong number of arguments leaves the transaction open. Up to release 0.4.0,
	// EXEC did too.
	endsTransaction := (tag == command.TagExec || tag == command.TagDiscard) && !isArityError(reply)
	switch {
	case r.inMulti && endsTransaction:
		s.endTransaction(reply.Elements)
	case reply.Err() != nil:
	case tag == command.TagReset:
		s.conn.database = 0
		s.setCredentials("", "")
		s.remote.close()
	case r.inMulti && tag == command.TagSelect:
		r.queued = append(r.queued, words)
	case r.inMulti:
		r.queued = append(r.queued, nil)
	case tag == command.TagMulti:
		r.inMulti = true
	case tag == command.TagWatch, tag == command.TagUnwatch:
		r.watching = tag == command.TagWatch
	case tag == command.TagSelect:
		s.recordSelect(words)
	case tag == command.TagAuth && len(words) == 2:
		return s.recordLogin("", words[1])
	case tag == command.TagAuth && len(words) == 3:
		return s.recordLogin(words[1], words[2])
	case tag == command.TagHello && len(words) > 1:
		s.replies.version, _ = strconv.Atoi(words[1]) // valid, since the server accepted it
		// The syntax is HELLO version [SETNAME name] [AUTH user password], with the options in any
		// order.
		for i := 2; i+2 < len(words); i += 2 {
			if strings.EqualFold(words[i], "auth") {
				return s.recordLogin(words[i+1], words[i+2])
			}
		}
	}
	return nil
}

// endTransaction clears the transaction state and applies every queued SELECT that succeeded.
// results holds the elements of the EXEC reply.
func (s *session) endTransaction(results []resp.Value) {
	r := &s.remote
	for i := range min(len(results), len(r.queued)) {
		if r.queued[i] != nil && results[i].Err() == nil {
			s.recordSelect(r.queued[i])
		}
	}
	r.inMulti = false
	r.watching = false
	r.queued = nil
}

func isArityError(reply *resp.Value) bool {
	return reply.Err() != nil && strings.HasPrefix(string(reply.Bulk), "ERR wrong number of arguments")
}

// recordSelect records the database chosen by a successful SELECT command.
func (s *session) recordSelect(words []string) {
	s.conn.database, _ = strconv.Atoi(words[1]) // valid, since the server accepted it
}

// recordLogin records the credentials of a successful login, and resends the setup commands, which
// the server may have rejected while the client was unauthenticated.
func (s *session) recordLogin(user, password string) error {
	s.setCredentials(user, password)
	return sendSetup(s.remote.conn, s.setupCommands())
}

// setCredentials sets the credentials for all future connections. It closes the Go client, which
// logged in with the old ones.
func (s *session) setCredentials(user, password string) {
	s.conn.user = user
	s.conn.password = password
	s.conn.hasPassword = true
	s.closeClient()
}
