package auth

import (
	"fmt"
	"maps"
)

// requirePass is the setting of that name. It gives the user default a password if the users file does not.
//
// A flag or a variable keeps its value after CONFIG SET has replaced the password. So the value counts
// only once: when it differs from that of the last start. After that, the setting only means that default
// keeps the passwords that it has.
type requirePass struct {
	password string // "": not set
	edited   bool   // the cluster has not got this value yet
}

// complete returns the users of a file together with the user default. The result is to replace the users
// in before, and to be compared with them and with those in stored. Both may be empty.
func (m *Manager) complete(file userSet, required requirePass, before, stored userSet) (userSet, error) {
	users := maps.Clone(file)
	d := m.clientDialect()
	if users[DefaultName] == nil {
		// As in Redis, default then has all rights and no password. But a missing line must not give that
		// to clients who had less.
		users[DefaultName] = d.newDefault()
		hadAll := len(before) == 0 || (before.open() && before[DefaultName].Unrestricted())
		if required.password == "" && !hadAll {
			users[DefaultName] = d.newDefault("off", "resetpass")
		}
	}
	if required.password == "" || !users.open() {
		return users, nil
	}
	hashes := before.defaultPasswords()
	if required.edited || len(hashes) == 0 {
		// A new hash has a new salt, and would look like a new password. So look for an existing one.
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
	user := *users[DefaultName]
	user.passwords = hashes
	user.noPassword = false
	users[DefaultName] = &user
	return users, nil
}

// StartsOpen reports whether the configured users let a client in without a password.
func (m *Manager) StartsOpen() bool { return m.first.open() }

func (s userSet) defaultPasswords() passwords {
	if s[DefaultName] == nil {
		return nil
	}
	return s[DefaultName].passwords
}

// usesRequirePass reports whether the users of a file leave the password of default to that setting.
func (s userSet) usesRequirePass() bool { return s[DefaultName] == nil || s.open() }
