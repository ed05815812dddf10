package redis

import (
	"context"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// The commands that change users. A change is stored for the whole cluster. On a node that keeps its data
// in memory, it lasts until the node stops.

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
	changeUsers(s, cmd.spec, func(ctx context.Context, w *resp.Writer, users *auth.Manager, _ *auth.User) error {
		w.OK()
		return users.Save(ctx)
	})
}

var errRequirePassInExec = resp.Err("requirepass cannot be set inside a transaction")

// setRequirePass executes a CONFIG SET with requirepass, which is also the password of the user default.
func setRequirePass(s *frontEnd, spec *command.Spec, pairs []config.Pair) {
	if s.withinExec {
		s.out.Error(errRequirePassInExec)
		return
	}
	toAll := s.conn.UsesProxy()
	changeUsers(s, spec, func(ctx context.Context, w *resp.Writer, users *auth.Manager, by *auth.User) error {
		s.service.requirePassMu.Lock()
		defer s.service.requirePassMu.Unlock()
		var before []config.Pair
		for _, p := range pairs {
			if setting := config.Lookup(p.Name); setting != nil {
				before = append(before, config.Pair{Name: setting.Name, Value: setting.Get(s.settings())})
			}
		}
		if err := s.service.changeSettings(pairs); err != nil {
			return err
		}
		password := s.settings().RequirePass
		err := users.RequirePass(ctx, by, password)
		if err != nil {
			s.service.changeSettings(before)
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

// usersChange changes the users for the client's user by, and writes the reply. An error replaces the reply.
type usersChange func(ctx context.Context, w *resp.Writer, users *auth.Manager, by *auth.User) error

// changeUsers runs change in the background. If the client has removed its own user, it gets the reply
// before its connection ends.
func changeUsers(s *frontEnd, spec *command.Spec, change usersChange) {
	users := s.shared.Options.UserManager
	by := s.conn.Login.User
	revoked := false
	s.conn.Login.ChangesUsers.Store(true)
	s.async(spec, func(ctx context.Context, w *resp.Writer) {
		if err := change(ctx, w, users, by); err != nil {
			reply, ok := errors.AsType[*resp.Error](err)
			if coded, isCoded := errors.AsType[*wire.Error](err); isCoded {
				reply = request.RESPError(coded)
			} else if !ok {
				reply = resp.Errf("%s", err)
			}
			w.Buf = w.Buf[:0]
			w.Error(reply)
		}
		revoked = s.shared.EndRevoked(s.conn)
	}, func() {
		s.conn.Login.ChangesUsers.Store(false)
		if revoked {
			s.conn.Fail(metrics.ClosedKilled, errors.New(session.Revoked))
		}
	})
}
