package auth

import (
	"fmt"
	"maps"
)

// This file determines the configured default user from two sources, the users file and the
// requirepass setting. "Configured" users are the ones that this node's own settings describe, as
// opposed to the "stored" users that the cluster has committed and enforces. A set of users is
// "open" if its default user is enabled and needs no password.
//
// The two sources combine as follows:
//
//	default user in the file       requirepass result
//	disabled, or needs a password  any         as in the file
//	enabled, with nopass           set         as in the file, but with that password
//	enabled, with nopass           not set     as in the file
//	missing                        set         full permissions, with that password
//	missing                        not set     full permissions and no password, or disabled
//	                                           if access was restricted before

// requirePass tracks the requirepass setting, which sets the default user's password unless the
// users file already does.
//
// A flag or environment variable still holds the old value after CONFIG SET has replaced the
// password, and a restart must not restore that old password. The value is therefore applied only
// once, when it differs from the value at the previous startup. After that, the setting only means
// that the default user keeps its current passwords.
type requirePass struct {
	password string // empty if not set
	edited   bool   // this value has not been applied to the cluster yet
}

// appliesTo reports whether the setting supplies the default user's password, given the users file.
func (r requirePass) appliesTo(file userSet) bool { return r.password != "" && file.usesRequirePass() }

// complete returns the full set of configured users: the users in file plus the default user, with
// requirepass applied.
//
// before is the set of users that the result will replace, and stored is the cluster's current set.
// Either may be empty. complete reuses their password hashes where possible, so that the result can
// be compared with them.
func (m *Manager) complete(file userSet, required requirePass, before, stored userSet) (userSet, error) {
	users := maps.Clone(file)
	d := m.clientDialect()
	if users[DefaultName] == nil {
		// As in Redis, a file that omits the default user gives it full permissions and no
		// password. However, removing the line must not grant that access to clients that did not
		// have it before, so in that case the user is disabled instead.
		users[DefaultName] = d.newDefault()
		wasUnrestricted := len(before) == 0 || (before.open() && before[DefaultName].Unrestricted())
		if required.password == "" && !wasUnrestricted {
			users[DefaultName] = d.newDefault("off", "resetpass")
		}
	}
	// requirepass has no effect if the file disables the default user or gives it passwords of its
	// own.
	if required.password == "" || !users.open() {
		return users, nil
	}
	// Unless requirepass has been edited, the default user keeps its previous passwords.
	hashes := before.defaultPasswords()
	if required.edited || len(hashes) == 0 {
		// A fresh hash would have a new salt and so would look like a password change. Reuse an
		// existing hash of the same password if there is one.
		hashes = stored.defaultPasswords().matching(required.password, m.derive)
	}
	if len(hashes) == 0 {
		hashes = before.defaultPasswords().matching(required.password, m.derive)
	}
	if len(hashes) == 0 {
		hash, err := passwords{}.hashOf(required.password, d.iterations)
		if err != nil {
			return nil, fmt.Errorf("requirepass: %w", err)
		}
		hashes = passwords{hash}
	}
	// Modify a copy, because the original may be shared with file.
	user := *users[DefaultName]
	user.passwords = hashes
	user.noPassword = false
	users[DefaultName] = &user
	return users, nil
}

// StartsOpen reports whether the users configured at startup allow clients to connect without a
// password.
func (m *Manager) StartsOpen() bool { return m.first.open() }

func (s userSet) defaultPasswords() passwords {
	if s[DefaultName] == nil {
		return nil
	}
	return s[DefaultName].passwords
}

// usesRequirePass reports whether requirepass determines the default user's password. That is the
// case if s omits the default user or enables it without a password.
func (s userSet) usesRequirePass() bool { return s[DefaultName] == nil || s.open() }
