package session

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Admin executes administrative requests, such as draining a node, splitting a partition or
// replacing the ACL users. Most are passed to the local node. Three are handled here because they
// depend on who is asking: listing slow requests, listing the busiest clients, and listing or
// replacing users. The users are exchanged as a document, which is the text form of all accounts and
// their rules. Admin is safe for concurrent use.
type Admin struct {
	process     *Process
	connections *Connections
	access      *Access
	stats       *Stats
}

// Execute executes an encoded wire.AdminRequest and returns the reply as JSON. A router, which has no
// node of its own, forwards the request to the cluster. The caller must have checked that user is
// permitted to perform the operation.
func (ad *Admin) Execute(ctx context.Context, user *auth.User, body []byte) ([]byte, error) {
	var r wire.AdminRequest
	if err := r.Decode(body); err != nil {
		return nil, err
	}
	if r.Op == wire.AdminSlow {
		reply, err := ad.SlowRequests(ctx, user)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
	if r.Op == wire.AdminTop {
		reply, err := ad.Top(ctx, user)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
	if !ad.process.HasNode() {
		return ad.process.Cluster.Admin(ctx, r)
	}
	// Connections reject requests while the node is loading its data, but the console calls Execute
	// without a connection.
	if !ad.process.Local.Ready() {
		return nil, ErrNativeLoading
	}
	if r.Op != wire.AdminUsers {
		return ad.process.Local.Admin.Execute(ctx, body)
	}
	reply, err := adminUsers(ctx, ad.process.UserManager, user, &r)
	if _, hasStatus := errors.AsType[*wire.Error](err); err != nil && !hasStatus {
		err = wire.NewError(wire.InvalidArgument, err.Error())
	}
	if err != nil {
		return nil, ad.process.UnlessRemoved(err)
	}
	// The request replaced the users, so wait for the other servers to confirm the change.
	if r.Document != "" {
		reply.Unconfirmed, reply.Stopped = ad.access.ConfirmUsers()
	}
	return json.Marshal(reply)
}

// SlowRequests returns the slow requests from all nodes, with the details that user may not see
// removed.
func (ad *Admin) SlowRequests(ctx context.Context, user *auth.User) (all wire.SlowRequests, err error) {
	switch {
	case !user.May(auth.SlowLog):
		return all, wire.NewError(wire.PermissionDenied, "viewing slow requests requires permission to "+
			"run SLOWLOG GET")
	case ad.process.CollectSlow != nil:
		all = ad.process.CollectSlow(ctx)
	case ad.process.Cluster == nil:
		return all, wire.ErrAdminOp
	default:
		body, err := ad.process.Cluster.Admin(ctx, wire.AdminRequest{Op: wire.AdminSlow})
		if err == nil {
			err = json.Unmarshal(body, &all)
		}
		if err != nil {
			return all, err
		}
	}
	for i := range all.Requests {
		r := &all.Requests[i]
		RestrictSlowRequest(r, user)
		if !user.MayAdmin() { // same rule as for CLIENT LIST
			r.Remote = ""
			r.Name = ""
		}
	}
	return all, nil
}

// adminUsers executes the wire.AdminUsers operation, which has three forms:
//
//   - If r.Document is set, it replaces the cluster's users.
//   - If r.Seen is set, it is a fingerprint of the caller's copy, and the reply contains the
//     document if that copy is out of date.
//   - Without r.Seen, the reply lists each user and its rules.
//
// The reply reflects the current users even if this node was lagging behind. Routers rely on this
// guarantee, because they check their clients' permissions against their own copy.
func adminUsers(
	ctx context.Context, users *auth.Manager, caller *auth.User, r *wire.AdminRequest,
) (reply wire.AdminUsersReply, err error) {
	switch {
	case !users.Known():
		return reply, auth.ErrLoading
	case r.Document != "":
		reply.Changed, err = users.Replace(ctx, caller, r.Document)
	default:
		err = users.Sync(ctx)
	}
	if err != nil {
		return reply, err
	}
	document, revision := users.Document()
	reply.Revision = revision
	if r.Seen != "" {
		if r.Seen != wire.UsersMark(document) {
			reply.Document = document
		}
		return reply, nil
	}
	reply.Summary, reply.Open = users.Summary()
	for _, u := range users.All() {
		login := "password"
		if !u.CanLogIn() {
			login = "off"
		} else if !u.NeedsPassword() {
			login = "nopass"
		}
		reply.Users = append(reply.Users, wire.AdminUser{Name: u.Name, Login: login, Rules: u.Rules()})
	}
	return reply, nil
}
