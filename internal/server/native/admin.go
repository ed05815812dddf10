package native

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file handles the operational requests of the native binary protocol: ADMIN (cluster
// administration), ROUTER, STATS and SNAPSHOT. s is the state of one connection. A handler replies
// immediately with s.writeReply, returns an error for its caller to send, or calls s.async, which
// runs a function on a new goroutine and later sends its w.Buf as the reply.

// serveAdmin handles an ADMIN request. Admin operations can be slow, so it runs in the background
// and does not block other requests on the connection.
func serveAdmin(s *frontEnd, req *wire.Request) (outcome, error) {
	if len(req.Body) > wire.MaxAdminRequest {
		return finished, wire.ErrAdminTooLarge
	}
	// The body points into the input buffer, which is reused before the background work finishes.
	body := bytes.Clone(req.Body)
	user := s.conn.Login.CurrentUser()
	if user == nil {
		return finished, request.ErrUserRemoved
	}
	// The reply may contain key names, which are removed unless the user may list all keys (the
	// empty prefix).
	maySeeKeys := user.MayOnPrefix(auth.Scan, nil)
	// A client that replaces the users receives the reply, even if that revokes its own login.
	var r wire.AdminRequest
	replacesUsers := r.Decode(body) == nil && r.Document != ""
	if replacesUsers {
		s.conn.Login.SetChangingUsers(true)
	}
	pending := s.async(func(ctx context.Context, w *resp.Writer) (err error) {
		w.Buf, err = s.shared.Admin.Execute(ctx, user, body)
		if err == nil && !maySeeKeys {
			w.Buf, err = wire.AdminReplyWithoutKeys(body, w.Buf)
		}
		if err == nil && len(w.Buf) > int(s.limits.MaxFrame)/2 {
			return request.ErrFrameSize
		}
		return err
	})
	pending.Reply.Waited = isTop(req) // the time that it spends measuring does not count as latency
	if replacesUsers {
		pending.Then = func() {
			revoked := s.shared.Access.CloseRevoked(s.conn)
			s.conn.Login.SetChangingUsers(false)
			if revoked {
				s.conn.Fail(metrics.ClosedKilled, errors.New(session.Revoked))
			}
		}
	}
	return deferred, nil
}

// isTop reports whether req is the admin operation "top", which checks its own permissions.
func isTop(req *wire.Request) bool {
	const maxBytes = 64 // any user can get here, so do not parse a large body
	var r wire.AdminRequest
	return req.Op == wire.OpAdmin && len(req.Body) <= maxBytes && r.Decode(req.Body) == nil && r.Op == wire.AdminTop
}

// servedByProxy reports whether req is one of the operational requests that are also available on a
// proxied connection, such as one to a router, which presents the cluster as a single server. These
// let a client back up, restore and verify data, read the results in the cluster status, mute its
// checks, and list users, settings, slow requests and the busiest clients.
func servedByProxy(req *wire.Request) bool {
	if req.Op == wire.OpBackup || isTop(req) {
		return true
	}
	var r wire.AdminRequest
	if req.Op != wire.OpAdmin || r.Decode(req.Body) != nil {
		return false
	}
	switch r.Op {
	case wire.AdminRestore, wire.AdminVerify, wire.AdminStatus, wire.AdminSlow, wire.AdminMute:
		return true
	case wire.AdminUsers, wire.AdminSettings: // a backup contains them
		return r.Reads()
	}
	return false
}

// serveRouter handles a ROUTER request. A router, which is a proxy process that stores no data,
// sends it as a long poll to receive the commands that must run on every server, such as SCRIPT
// KILL.
func serveRouter(s *frontEnd, req *wire.Request) (outcome, error) {
	var poll wire.RouterPoll
	if err := json.Unmarshal(req.Body, &poll); err != nil {
		return finished, wire.NewError(wire.InvalidArgument, "invalid body in ROUTER request: "+err.Error())
	}
	pending := s.async(func(ctx context.Context, w *resp.Writer) (err error) {
		w.Buf, err = s.service.broadcaster.ServeRouterPoll(ctx, s.conn, &poll)
		return err
	})
	pending.Reply.Waited = true // a long poll's duration does not count as latency
	return deferred, nil
}

// serveStats handles a STATS request by replying with this server's statistics as JSON.
func serveStats(s *frontEnd, req *wire.Request) error {
	if err := wire.CheckEmpty(req.Body); err != nil {
		return err
	}
	body, err := json.Marshal(s.shared.Facts())
	if err != nil {
		return err
	}
	s.writeReply(body)
	return nil
}

// serveSnapshot starts a snapshot. It replies immediately unless the client has asked to wait for
// the snapshot to finish.
func serveSnapshot(s *frontEnd, req *wire.Request) (outcome, error) {
	if err := wire.CheckEmpty(req.Body); err != nil {
		return finished, err
	}
	finish, err := s.shared.Local.Snapshots.Start()
	if err != nil {
		return finished, err
	}
	if req.OpFlags&wire.SnapshotWait == 0 {
		s.writeReply(nil)
		return finished, nil
	}
	s.async(func(ctx context.Context, _ *resp.Writer) error { return finish(ctx) })
	return deferred, nil
}
