package clientcmd

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// This file handles the users and cluster settings of a backup that is restored into a running
// server.

// checkUsersReplaceable returns an error if --replace-users is certain to fail.
func (a *app) checkUsersReplaceable(ctx context.Context, setup backup.Setup) error {
	if setup.Users == "" {
		return rejected("the backup provides no users", "nothing was written; omit --replace-users")
	}
	reply, err := a.requestUsers(ctx, wire.AdminRequest{Op: wire.AdminUsers})
	if reply.Open {
		a.warnf("clients can use the data without a password until the users are replaced, at the end")
	}
	return err
}

// reportSetup tells the operator which parts of setup the restore leaves out.
func (a *app) reportSetup(ctx context.Context, setup backup.Setup, replaceUsers bool) {
	if !replaceUsers {
		a.reportUsers(ctx)
	}
	switch {
	case setup.Users == "":
		a.informf("The backup provides no users and no cluster settings.")
	case !replaceUsers:
		a.informf("The backup contains the users as of %s; --replace-users restores them.", dateOf(setup))
	}
	if setup.Settings == nil {
		return
	}
	var reply wire.AdminSettingsReply
	if _, err := a.admin(ctx, wire.AdminRequest{Op: wire.AdminSettings}, &reply); err != nil {
		a.informf("The backup's cluster settings are not restored, and cannot be compared: %v", err)
		return
	}
	current := reply.Values()
	for _, key := range slices.Sorted(maps.Keys(setup.Settings)) {
		if setup.Settings[key] != current[key] {
			a.informf("Not restored: %s", resp.OneLine(setup.Command(key)))
		}
	}
}

// restoreUsers replaces the cluster's users with the users in setup.
func (a *app) restoreUsers(ctx context.Context, setup backup.Setup) error {
	reply, err := a.requestUsers(ctx, wire.AdminRequest{Op: wire.AdminUsers, Document: setup.Users})
	if err == nil {
		a.reportLogins("Restored the users as of "+dateOf(setup)+"; some may have been revoked since", &reply)
	}
	return err
}

func dateOf(setup backup.Setup) string { return setup.Time.Format(time.DateTime + " MST") }
