package auth

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// The changes that clients ask for. In each method, by is the client's user, whose right to the change
// the caller has checked. They block while they hash passwords and wait for a majority.

// Reasons why a change is refused.
const (
	// errNoFile has the text of Valkey, and says what to do.
	errNoFile = reason("This instance is not configured to use an ACL file: see the setting users-file")

	errBusy            = reason("other changes of the users take too long; nothing was changed")
	errAuthorChanged   = reason("your own user has changed in the meantime; nothing was changed")
	errNoAdministrator = reason("at least one user must be on and have ACL SETUSER, " +
		"otherwise nobody could change the users again")
)

// clientDialect is for the rules of ACL SETUSER, and for requirepass.
func (m *Manager) clientDialect() dialect {
	settings := m.live.Load()
	d := m.fileDialect(settings)
	if settings.ACLPasswordHash != config.HashSHA256 {
		d.iterations = iterations
	}
	return d
}

// SetUser applies the rules of ACL SETUSER to a user. A new user is off and has no rights.
func (m *Manager) SetUser(ctx context.Context, by *User, name string, rules []string) error {
	d := m.clientDialect()
	d.hashed = map[string]stored{}
	return m.change(ctx, by, func(users userSet) (_ userSet, err error) {
		users[name], err = d.edit(name, users[name], rules)
		return users, err
	})
}

// RequirePass gives the user default one password, or none if it is empty: CONFIG SET requirepass.
func (m *Manager) RequirePass(ctx context.Context, by *User, password string) error {
	rules := []string{"resetpass", ">" + password}
	if password == "" {
		rules = []string{"nopass"}
	}
	return m.SetUser(ctx, by, DefaultName, rules)
}

// Delete removes the users with these names, and returns how many there were. default must not be one.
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

// Replace replaces all users by those in the text of an ACL file, and reports whether they differ.
func (m *Manager) Replace(ctx context.Context, by *User, text string) (changed bool, err error) {
	file, err := m.fileDialect(m.live.Load()).parse(text)
	if err != nil {
		return false, fmt.Errorf("users: %w", err)
	}
	err = m.change(ctx, by, func(users userSet) (userSet, error) {
		next, err := m.complete(file, requirePass{password: m.live.Load().RequirePass}, users, users)
		changed = len(users.differing(next)) > 0
		return next, err
	})
	return changed, err
}

// change stores the result of edit, which may modify its argument.
func (m *Manager) change(ctx context.Context, by *User, edit func(userSet) (userSet, error)) error {
	return m.exclusively(ctx, func(ctx context.Context) error {
		return m.updateFor(ctx, by, func(stored userSet) (userSet, error) {
			next, err := edit(maps.Clone(stored))
			if err != nil {
				return nil, err
			}
			return next, m.checkAdministrator(stored, next)
		})
	})
}

// checkAdministrator refuses to remove the last administrator. Redis allows that, because its restart
// undoes the mistake. Here, only the restart of a node in memory does.
func (m *Manager) checkAdministrator(stored, next userSet) error {
	if m.store != nil && stored.hasAdministrator() && !next.hasAdministrator() {
		return errNoAdministrator
	}
	return nil
}

// updateFor is update for a client. This node may have been cut off when it checked the client's rights.
// So it first catches up, and then makes sure that the client's user is still the same. Otherwise a
// deleted administrator, or one with a withdrawn password, could create a new one.
func (m *Manager) updateFor(ctx context.Context, by *User, edit func(userSet) (userSet, error)) error {
	if err := m.Sync(ctx); err != nil {
		return err
	}
	return m.update(ctx, by.Name, func(stored userSet) (userSet, error) {
		if m.changedSince(by, time.Now()) {
			return nil, errAuthorChanged
		}
		return edit(stored)
	})
}

// Load replaces all users by the configured ones, whatever has changed in the cluster: ACL LOAD.
func (m *Manager) Load(ctx context.Context, by *User) error {
	settings := m.live.Load()
	if settings.UsersFile == "" {
		return errNoFile
	}
	return m.exclusively(ctx, func(ctx context.Context) error {
		file, err := m.readFile(settings)
		if err != nil {
			return err
		}
		var loaded userSet
		err = m.updateFor(ctx, by, func(stored userSet) (_ userSet, err error) {
			loaded, err = m.complete(file, requirePass{settings.RequirePass, m.required.edited}, stored, stored)
			return loaded, err
		})
		if err != nil {
			return err
		}
		return m.adoptFile(ctx, file, loaded)
	})
}

// Save writes the cluster's users into the users file: ACL SAVE. A node with a disk needs no such file,
// because it has stored them already.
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
