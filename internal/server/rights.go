package server

import (
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// All decisions about what a user may run are made in this file. See docs/decisions/0049.

// grants reports whether a user's role allows commands with this access. user may be nil.
func grants(user *auth.User, access command.Access) bool {
	switch access {
	case command.AccessRead, command.AccessRun:
		return user.MayRead()
	case command.AccessWrite:
		return user.MayWrite()
	case command.AccessLibrary:
		return user.MayWrite() && user.AllKeys()
	}
	return user.MayAdmin()
}

// connecting lists the commands that client libraries need to connect and to find the leaders. They
// show no data, and change nothing outside their connection. Read only.
var connecting = []string{
	"auth", "hello", "quit", "reset", "ping", "client|setname", "client|setinfo", "command",
	"asking", "readonly", "cluster|info", "cluster|nodes", "cluster|shards", "cluster|slots",
}

// inCategories reports whether a user's categories admit a command.
func inCategories(user *auth.User, spec *command.Spec) bool {
	switch {
	case user.HasWholeRole(), slices.Contains(connecting, spec.FullName()):
		return true
	case runsCommands(spec): // the node that runs them may not know the categories
		return false
	}
	return slices.ContainsFunc(user.Categories, spec.InCategory)
}

// Permit returns an error if the user's role, categories or prefixes do not allow the command, and
// nil if they do. args must have a valid number of arguments. A nil user may run nothing.
func Permit(user *auth.User, spec *command.Spec, args [][]byte) error {
	switch {
	case !grants(user, spec.Access), !inCategories(user, spec):
		return ErrNoPerm
	case user.AllKeys():
		return nil
	case len(spec.PatternsOf(args)) > 0: // nobody knows which keys will match
		return errNoKeys
	}
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		if !user.AllowsKey(keys.At(i)) {
			return errNoKeys
		}
	}
	for _, channel := range spec.ChannelsOf(args) {
		if !user.AllowsName(channel) {
			return pubsub.ErrForbidden
		}
	}
	return nil
}

// accessOf returns the access of a native operation. Its handler checks the keys.
func accessOf(op wire.Op) command.Access {
	switch op {
	case wire.OpGet, wire.OpGetBatch, wire.OpScan, wire.OpCount, wire.OpWatch,
		wire.OpPing, wire.OpStats, wire.OpTopology:
		return command.AccessRead
	case wire.OpCommand:
		return command.AccessRun
	case wire.OpPut, wire.OpDelete, wire.OpIncrement, wire.OpExpire, wire.OpPersist,
		wire.OpWriteBatch, wire.OpPublish:
		return command.AccessWrite
	}
	return command.AccessAdmin
}

// permitOp returns an error if the user's role does not allow a native operation.
func (s *nativeSession) permitOp(op wire.Op) error {
	switch user := s.currentUser(); {
	case user == nil:
		return errUserGone
	case !grants(user, accessOf(op)):
		return errMayNot
	case op == wire.OpPublish && !user.HasCategory("pubsub"), op == wire.OpStats && !user.HasWholeRole():
		return errMayNot
	}
	return nil
}

// permitCommand is Permit with the errors of the native protocol.
func (s *nativeSession) permitCommand(spec *command.Spec, args [][]byte) error {
	if !s.login.required {
		return nil
	}
	switch err := Permit(s.login.user, spec, args); {
	case err == nil:
		return nil
	case errors.Is(err, errNoKeys):
		return errKeyForbidden
	case errors.Is(err, pubsub.ErrForbidden):
		return errChannelDenied
	}
	return errMayNot
}

// login is the user of a connection.
type login struct {
	user     *auth.User // nil: not logged in, or removed
	required bool
}

// mayUse reports whether the user has access to a stored key.
func (l *login) mayUse(key []byte) bool { return !l.required || l.user.AllowsKey(key) }

// setUser changes the session's user; nil logs the connection out.
func (s *Session) setUser(user *auth.User) {
	s.login.user = user
	s.meta.user.Store(user)
	s.resp.setParserLimits()
}

// currentUser returns the session's user with its present rights. It returns nil for a user who was
// removed, and must log in again.
func (s *Session) currentUser() *auth.User {
	if user := s.srv.users.Current(s.login.user); user != s.login.user {
		s.setUser(user)
	}
	return s.login.user
}

// sharedUser is currentUser for other goroutines than the session's.
func (s *Session) sharedUser() *auth.User { return s.srv.users.Current(s.meta.user.Load()) }
