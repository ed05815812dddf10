package redis

import (
	"context"
	"errors"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file implements the commands that set up, check and close a connection: AUTH, HELLO, PING,
// RESET and QUIT.

// handlePing executes PING. A subscribed RESP2 client expects only messages, so it receives the
// reply in the form of a message.
func handlePing(s *frontEnd, cmd call) {
	if !s.subscribed() || s.out.Proto > 2 {
		writePing(s.out, cmd.args)
		return
	}
	var message []byte
	if len(cmd.args) > 1 {
		message = cmd.args[1]
	}
	s.out.List("pong", message)
}

func handleQuit(s *frontEnd, _ call) {
	s.out.OK()
	s.conn.Fail(metrics.ClosedByPeer, nil)
}

// handleReset executes RESET, which restores the connection to its initial state.
func handleReset(s *frontEnd, _ call) {
	resetPubSub(s)
	s.out.Proto = 2
	s.names.Name = "" // as in Redis, the library name is kept
	s.Database = 0
	s.reads = readLevel{}
	s.fromReplicas = false
	s.noTouch = false
	s.replyMode = replyOn
	s.conn.SetMuted(false)
	s.transaction.reset()
	stopMonitor(s)
	s.conn.Login.Reset()
	s.publishInfo()
	s.out.Simple("RESET")
}

// handleAuth executes AUTH [user] password.
func handleAuth(s *frontEnd, cmd call) {
	switch words := resp.Words(cmd.args[1:]); {
	case len(words) == 2:
		authenticate(s, cmd.spec, words[0], words[1], (*resp.Writer).OK)
	case len(words) != 1:
		s.out.Error(request.ErrSyntax)
	// WithoutPassword returns the user if it may log in from this address without a password. As in
	// Redis, AUTH with only a password is then an error.
	case s.shared.Users.WithoutPassword(s.conn.RemoteAddr.Addr(), auth.DefaultName) != nil:
		s.out.Error(errNoPassword)
	default:
		authenticate(s, cmd.spec, auth.DefaultName, words[0], (*resp.Writer).OK)
	}
}

// authenticate logs the client in, and calls success to write the reply. Verifying a password is
// too slow for an event loop, so it happens on a separate goroutine.
func authenticate(s *frontEnd, spec *command.Spec, name, password string, success func(*resp.Writer)) {
	user := s.shared.Users.WithoutPassword(s.conn.RemoteAddr.Addr(), name)
	if user != nil {
		s.conn.Login.LogIn(user)
		success(s.out)
		return
	}
	s.publishActivity() // in case a failure is added to the ACL LOG
	var reply *session.PendingReply
	reply = s.async(spec, func(context.Context, *resp.Writer) (err error) {
		if user, err = s.conn.Login.Authenticate(strings.ToUpper(spec.Name), name, password); err != nil {
			return loginError(s.shared.UnlessRemoved(err))
		}
		return nil
	}, func() {
		if user != nil {
			s.conn.Login.LogIn(user)
			success(&reply.Buf)
		}
	})
}

// handleHello executes HELLO, which sets the protocol version and can also authenticate the client
// and set its name.
func handleHello(s *frontEnd, cmd call) {
	h, err := parseHello(cmd.args, s.out.Proto)
	if err != nil {
		s.out.Error(err)
		return
	}
	newName := string(h.Name) // copied, because the arguments do not outlive an asynchronous login
	finish := func(w *resp.Writer) {
		s.out.Proto, w.Proto = h.Proto, h.Proto
		if h.Name != nil {
			s.names.Name = newName
		}
		s.publishInfo()
		w.Pairs(
			"server", "redis",
			"version", Version,
			"proto", w.Proto,
			"id", s.conn.ID,
			"mode", redisMode(s.conn.RedisCluster),
			"role", s.service.replicationRole("replica"),
			"modules", func() { writeModules(w) },
		)
	}
	switch {
	case h.User != nil:
		authenticate(s, cmd.spec, string(h.User), string(h.Password), finish)
	// Early means that the server has not loaded the users yet, so it cannot tell whether a
	// password is required.
	case s.conn.Login.User == nil && s.conn.Login.Early:
		request.WriteError(s.out, s.shared.UnlessRemoved(auth.ErrLoading))
	case s.conn.Login.User == nil:
		s.out.Error(errHelloNoAuth)
	default:
		finish(s.out)
	}
}

// redisMode returns the name of the server mode for HELLO and INFO.
func redisMode(cluster bool) string {
	if cluster {
		return "cluster"
	}
	return "standalone"
}

// Version is the Redis version whose commands and replies are supported. Some clients use it to decide
// which commands they can send.
const Version = "8.8.0"

// helloArgs holds the arguments of HELLO. Omitted arguments are nil.
type helloArgs struct {
	Proto          int
	User, Password []byte
	Name           []byte
}

// parseHello parses the arguments of HELLO. proto is the connection's current RESP version, which
// is used as the default.
func parseHello(args [][]byte, proto int) (h helloArgs, err *resp.Error) {
	h.Proto = proto
	if len(args) > 1 {
		v, ok := resp.ParseInt(args[1])
		if !ok {
			return h, resp.Err("Protocol version is not an integer or out of range")
		}
		if v != 2 && v != 3 {
			return h, resp.Errorf("NOPROTO", "unsupported protocol version")
		}
		h.Proto = int(v)
	}
	for rest := args[min(len(args), 2):]; len(rest) > 0; {
		switch option := strings.ToLower(string(rest[0])); {
		case option == "auth" && len(rest) >= 3:
			h.User = rest[1]
			h.Password = rest[2]
			rest = rest[3:]
		case option == "setname" && len(rest) >= 2:
			h.Name = rest[1]
			rest = rest[2:]
			if err := checkName("Client names", h.Name); err != nil {
				return h, err
			}
		default:
			return h, resp.Errf("Syntax error in HELLO option '%s'", rest[0])
		}
	}
	return h, nil
}

// writePing writes the reply to PING [message].
func writePing(w *resp.Writer, args [][]byte) {
	switch len(args) {
	case 1:
		w.Simple("PONG")
	case 2:
		w.Bulk(args[1])
	default:
		w.Errf("wrong number of arguments for 'ping' command")
	}
}

// loginError converts an error from auth.Users.Login into a RESP error.
func loginError(err error) *resp.Error {
	if _, hasStatus := errors.AsType[*wire.Error](err); hasStatus { // the node is loading, or was removed
		return request.RESPError(err)
	}
	if limited, ok := errors.AsType[*auth.LimitedError](err); ok {
		return resp.Errf("too many failed logins from this address, try again in %d s",
			int(limited.RetryAfter.Seconds())+1)
	}
	return errWrongPassword
}

// Authentication errors, in Redis's wording. They are shared and must not be modified.
var (
	errNoAuth        = resp.NewError("NOAUTH", "Authentication required.")
	errWrongPassword = resp.NewError("WRONGPASS", "invalid username-password pair or user is disabled.")
	// errHelloNoAuth is the reply to a HELLO from an unauthenticated client that omits the AUTH
	// option.
	errHelloNoAuth = resp.NewError("NOAUTH",
		"HELLO must be called with the client already authenticated, "+
			"otherwise the HELLO <proto> AUTH <user> <pass> option can be used to "+
			"authenticate the client and select the RESP protocol version at the same time")

	errNoPassword = resp.Err(
		"AUTH <password> called without any password configured for the default user. " +
			"Are you sure your configuration is correct?")
)
