package server

import (
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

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
		return request.ErrUserRemoved
	case !request.Grants(user, accessOf(op)):
		return errMayNot
	case op == wire.OpPublish && !user.HasCategory("pubsub"), op == wire.OpStats && !user.HasWholeRole():
		return errMayNot
	}
	return nil
}

// login is the user of a connection.
type login struct {
	user     *auth.User // nil: not logged in, or removed
	required bool
}

// setUser changes the session's user; nil logs the connection out.
func (s *Session) setUser(user *auth.User) {
	s.login.user = user
	s.samePipeline = false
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
