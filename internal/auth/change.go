package auth

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file implements the changes to users that clients request, such as ACL SETUSER. In each
// method, the parameter "by" is the requesting user, and the caller must already have checked that
// this user is allowed to make the change. The methods block while they hash passwords and wait for
// a majority of the nodes to commit the change.
//
// The "stored" users are the ones that the cluster has committed. The "configured" users are the
// ones in this node's users file and settings (see configured.go).

// Errors returned when a change is rejected.
const (
	// errNoFile is Valkey's error text followed by a hint.
	errNoFile = constError("This instance is not configured to use an ACL file: see the setting users-file")

	errCopiedFile = constError("the users file is a copy that systemd made at startup, so nothing was loaded. " +
		"To read the real file, make it readable by the group vegadb (chgrp vegadb /etc/vegadb/users.acl && " +
		"chmod g+r /etc/vegadb/users.acl), remove its LoadCredential line from the drop-in in " +
		"/etc/systemd/system/vega-server.service.d, set VEGA_USERS_FILE=/etc/vegadb/users.acl there, and run " +
		"systemctl daemon-reload && systemctl restart vega-server")

	errBusy            = constError("timed out waiting for other changes to the users; nothing was changed")
	errAuthorChanged   = constError("your own user was modified while this command was running; nothing was changed")
	errNoAdministrator = constError("at least one enabled user must be allowed to run ACL SETUSER, otherwise " +
		"nobody could change the users again")
)

// clientDialect returns the parsing options for ACL SETUSER rules and for requirepass. Unlike
// fileDialect, it hashes passwords with PBKDF2 unless the settings select SHA-256.
func (m *Manager) clientDialect() dialect {
	settings := m.live.Load()
	d := m.fileDialect(settings)
	if settings.ACLPasswordHash != config.HashSHA256 {
		d.iterations = iterations
	}
	return d
}

// SetUser implements ACL SETUSER by applying rules to the named user. If the user does not exist,
// it is first created, disabled and with no permissions.
func (m *Manager) SetUser(ctx context.Context, by *User, name string, rules []string) error {
	if countPasswords(rules) > maxPasswords { // hashing them first would take seconds
		return errPasswords
	}
	d := m.clientDialect()
	// The edit is repeated if another change wins the race, so cache the slow password hashes
	// between attempts.
	d.hashed = map[string]pwHash{}
	return m.change(ctx, by, func(users userSet) (_ userSet, err error) {
		m.reuseConfiguredHashes(d, name, rules)
		users[name], err = d.edit(name, users[name], rules)
		return users, err
	})
}

// countPasswords returns the number of distinct clear-text passwords that rules add.
func countPasswords(rules []string) int {
	added := slices.DeleteFunc(slices.Clone(rules), func(rule string) bool { return !strings.HasPrefix(rule, ">") })
	slices.Sort(added)
	return len(slices.Compact(added))
}

// reuseConfiguredHashes makes d hash a password in the same way as the user's line in the users
// file, if the line has that password. Removing the password from the file could not revoke a hash
// with another salt. The caller must hold m.changing.
func (m *Manager) reuseConfiguredHashes(d dialect, name string, rules []string) {
	configured := m.record.configured[name]
	if configured == nil {
		return
	}
	for _, rule := range rules {
		password, isPassword := strings.CutPrefix(rule, ">")
		if _, hashed := d.hashed[password]; !isPassword || hashed {
			continue
		}
		if same := configured.passwords.matching(password, derive); len(same) > 0 {
			d.hashed[password] = same[0]
		}
	}
}

// RequirePass implements CONFIG SET requirepass. It replaces the default user's passwords with
// password. If password is empty, the default user no longer requires one.
func (m *Manager) RequirePass(ctx context.Context, by *User, password string) error {
	rules := []string{"resetpass", ">" + password}
	if password == "" {
		rules = []string{"nopass"}
	}
	return m.SetUser(ctx, by, DefaultName, rules)
}

// Delete removes the named users and returns how many of them existed. names must not include the
// default user.
func (m *Manager) Delete(ctx context.Context, by *User, names []string) (deleted int, err error) {
	err = m.change(ctx, by, func(users userSet) (userSet, error) {
		before := len(users)
		for _, name := range names {
			delete(users, name)
		}
		deleted = before - len(users)
		return users, nil
	})
	return deleted, err
}

// Replace replaces all users with the users in text, which is in ACL file format. It reports
// whether anything changed.
func (m *Manager) Replace(ctx context.Context, by *User, text string) (changed bool, err error) {
	file, err := m.fileDialect(m.live.Load()).parseFile(text)
	if err != nil {
		return false, fmt.Errorf("users: %w", err)
	}
	err = m.change(ctx, by, func(users userSet) (userSet, error) {
		// Add the default user if text omits it, reusing the current password hashes so that
		// unchanged users compare equal.
		next, err := m.complete(file, requirePass{password: m.live.Load().RequirePass}, users, users)
		changed = len(users.differing(next)) > 0
		return next, err
	})
	return changed, err
}

// change applies edit to a copy of the stored users and commits the result. edit may modify its
// argument.
func (m *Manager) change(ctx context.Context, by *User, edit func(userSet) (userSet, error)) error {
	return m.exclusively(ctx, func(ctx context.Context) error {
		return m.updateFor(ctx, by, func(stored userSet, steps lineage) (userSet, lineage, error) {
			next, err := edit(maps.Clone(stored))
			if err != nil {
				return nil, nil, err
			}
			return next, steps, m.checkAdministrator(stored, next)
		})
	})
}

// checkAdministrator rejects a change that would remove the last administrator. Redis allows such a
// change because a restart undoes the mistake. In VegaDB that is true only of an in-memory node, so
// only in-memory nodes allow it.
func (m *Manager) checkAdministrator(stored, next userSet) error {
	if m.store != nil && !next.hasAdministrator() && stored.hasAdministrator() {
		return errNoAdministrator
	}
	return nil
}

// updateFor is updateWithLineage on behalf of a client. This node may have been isolated, and
// therefore out of date, when it checked the client's permissions. updateFor first catches up with
// the cluster and then verifies that the client's user has not changed. Otherwise an administrator
// who has been deleted, or whose password has been revoked, could still create a new administrator.
func (m *Manager) updateFor(ctx context.Context, by *User, edit editFunc) error {
	if err := m.Sync(ctx); err != nil {
		return err
	}
	return m.updateWithLineage(ctx, by.Name, func(stored userSet, steps lineage) (userSet, lineage, error) {
		if m.changedSince(by, time.Now()) {
			return nil, nil, errAuthorChanged
		}
		return edit(stored, steps)
	})
}

// Load implements ACL LOAD. It replaces all users with the configured users, overwriting any
// changes that have been made in the cluster.
func (m *Manager) Load(ctx context.Context, by *User) error {
	settings := m.live.Load()
	if settings.UsersFile == "" {
		return errNoFile
	}
	if dir := m.started.CredentialsDir; dir != "" && filepath.Dir(settings.UsersFile) == filepath.Clean(dir) {
		return errCopiedFile
	}
	return m.exclusively(ctx, func(ctx context.Context) error {
		file, err := m.readFile(settings)
		if err != nil {
			return err
		}
		var loaded userSet
		err = m.updateFor(ctx, by, func(stored userSet, steps lineage) (_ userSet, _ lineage, err error) {
			loaded, err = m.complete(file, requirePass{settings.RequirePass, m.required.edited}, stored, stored)
			// The step tells the other nodes that these changes come from a file.
			return loaded, steps.with(m.stepTo(loaded, m.required.appliesTo(file))), err
		})
		if err != nil {
			return err
		}
		return m.adoptFile(ctx, file, loaded)
	})
}

// Save implements ACL SAVE by writing the cluster's users to the users file. If no users file is
// configured, Save fails on an in-memory node. On any other node it does nothing, because the users
// are already persisted.
func (m *Manager) Save(ctx context.Context) error {
	switch {
	case m.started.UsersFile == "" && m.store == nil:
		return errNoFile
	case m.started.UsersFile == "":
		return nil
	}
	return m.exclusively(ctx, func(ctx context.Context) error {
		if err := m.Sync(ctx); err != nil {
			return err
		}
		stored, _, err := m.latest()
		if err != nil {
			return err
		}
		if err := vfs.ReplaceFile(m.fs, m.started.UsersFile, stored.String()); err != nil {
			return fmt.Errorf("cannot write the users file: %w", err)
		}
		return m.adoptFile(ctx, stored, stored)
	})
}
