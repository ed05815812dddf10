package redis

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file implements the ACL commands that modify users. Changes are stored for the whole
// cluster. On an in-memory node, they last only until the node stops.

func handleACLSetUser(s *frontEnd, cmd call) {
	words := resp.Words(cmd.args[2:])
	changeUsers(s, cmd.spec, func(ctx context.Context, w *resp.Writer, users *auth.Manager, by *auth.User) error {
		w.OK()
		return users.SetUser(ctx, by, words[0], words[1:])
	})
}

var errDefaultUser = resp.Err("The 'default' user cannot be removed")

func handleACLDelUser(s *frontEnd, cmd call) {
	names := resp.Words(cmd.args[2:])
	if slices.Contains(names, auth.DefaultName) {
		s.out.Error(errDefaultUser)
		return
	}
	changeUsers(s, cmd.spec, func(ctx context.Context, w *resp.Writer, users *auth.Manager, by *auth.User) error {
		deleted, err := users.Delete(ctx, by, names)
		w.Count(deleted)
		return err
	})
}

func handleACLLoad(s *frontEnd, cmd call) {
	changeUsers(s, cmd.spec, func(ctx context.Context, w *resp.Writer, users *auth.Manager, by *auth.User) error {
		w.OK()
		return users.Load(ctx, by)
	})
}

func handleACLSave(s *frontEnd, cmd call) {
	runWithUsers(s, cmd.spec, func(ctx context.Context, w *resp.Writer, users *auth.Manager, _ *auth.User) error {
		w.OK()
		return users.Save(ctx)
	})
}

var errRequirePassInExec = resp.Err("requirepass cannot be set inside a transaction")

// setRequirePass executes a CONFIG SET that includes requirepass. That setting is also the default
// user's password, so both must change together. If the password cannot be stored, the settings are
// rolled back.
func setRequirePass(s *frontEnd, spec *command.Spec, pairs []config.Pair) {
	if s.withinExec {
		s.out.Error(errRequirePassInExec)
		return
	}
	toAll := s.conn.UsesProxy()
	changeUsers(s, spec, func(ctx context.Context, w *resp.Writer, users *auth.Manager, by *auth.User) error {
		s.service.requirePassMu.Lock()
		defer s.service.requirePassMu.Unlock()
		var previous []config.Pair
		for _, p := range pairs {
			if setting := config.Lookup(p.Name); setting != nil {
				previous = append(previous, config.Pair{Name: setting.Name, Value: setting.Get(s.settings())})
			}
		}
		if err := s.service.changeSettings(pairs); err != nil {
			return err
		}
		if err := users.RequirePass(ctx, by, s.settings().RequirePass); err != nil {
			s.service.changeSettings(previous)
			return err
		}
		if toAll {
			writeOKOr(w, s.service.sender.Send(ctx, pairs))
		} else {
			w.OK()
		}
		return nil
	})
}

// A usersChange modifies the users and writes the reply to w. If it returns an error, the error
// replaces that reply, which is why it may write OK before it has done the work. by is the user who
// issued the command.
type usersChange func(ctx context.Context, w *resp.Writer, users *auth.Manager, by *auth.User) error

// changeUsers is like runWithUsers, but it also waits for all servers to confirm the change, and
// replies with an error that lists any that did not.
func changeUsers(s *frontEnd, spec *command.Spec, change usersChange) {
	runWithUsers(s, spec, func(ctx context.Context, w *resp.Writer, users *auth.Manager, by *auth.User) error {
		if err := change(ctx, w, users, by); err != nil {
			return err
		}
		if servers, _ := s.shared.Access.ConfirmUsers(); len(servers) > 0 {
			return resp.Err(wire.UnconfirmedUsersText + resp.OneLine(strings.Join(servers, ", ")))
		}
		return nil
	})
}

// runWithUsers runs change in the background, and then closes the connections whose access it
// revoked. A client that deleted its own user still receives the reply before its connection is
// closed.
func runWithUsers(s *frontEnd, spec *command.Spec, change usersChange) {
	users := s.shared.UserManager
	by := s.conn.Login.User
	revoked := false
	// While this flag is set, revoking access does not close this connection, so that the reply can
	// be sent first.
	s.conn.Login.SetChangingUsers(true)
	s.async(spec, func(ctx context.Context, w *resp.Writer) error {
		err := change(ctx, w, users, by)
		revoked = s.shared.Access.CloseRevoked(s.conn)
		if wireErr, ok := errors.AsType[*wire.Error](err); ok {
			return wireErr
		}
		if _, isReply := errors.AsType[*resp.Error](err); err != nil && !isReply {
			return resp.Err(err.Error())
		}
		return err
	}, func() {
		s.conn.Login.SetChangingUsers(false)
		if revoked {
			s.conn.Fail(metrics.ClosedKilled, errors.New(session.Revoked))
		}
	})
}
