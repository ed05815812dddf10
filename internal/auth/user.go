package auth

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// Role is a set of permissions. Each role includes the previous ones.
type Role uint8

// The roles, from weak to strong.
const (
	Read  Role = iota + 1 // may read keys
	Write                 // may also change keys
	Admin                 // may also configure, inspect and stop the server
)

// String returns the role's name in the users file.
func (r Role) String() string {
	switch r {
	case Read:
		return "read"
	case Write:
		return "write"
	case Admin:
		return "admin"
	default:
		return fmt.Sprintf("Role(%d)", uint8(r))
	}
}

// ParseRole returns the role with this name.
func ParseRole(text string) (Role, error) {
	for _, r := range []Role{Read, Write, Admin} {
		if r.String() == text {
			return r, nil
		}
	}
	return 0, fmt.Errorf("role %q is not one of read, write, admin", text)
}

// User is a user that has logged in. It is never modified; a reload creates new users. A nil User
// has no rights.
type User struct {
	Name     string
	Role     Role
	Prefixes [][]byte // permitted key prefixes; empty: all keys
	// Categories narrow the role to the commands in these categories of Redis's ACL, such as "read".
	// If it is empty, the user has the whole role.
	Categories []string

	// generation is that of the table which has this value; 0: the user is not from a table.
	generation uint64
	// created is the generation since which the user has existed without an interruption.
	created uint64
}

// DefaultName is the user for an AUTH with only a password, and for a HELLO without AUTH.
const DefaultName = "default"

// Everybody returns the user of all connections to a server without a users file.
func Everybody() *User { return &User{Name: DefaultName, Role: Admin} }

// MayRead reports whether the user may read keys. AllowsKey says which ones.
func (u *User) MayRead() bool { return u != nil && u.Role >= Read }

// MayWrite reports whether the user may change keys. AllowsKey says which ones.
func (u *User) MayWrite() bool { return u != nil && u.Role >= Write }

// MayAdmin reports whether the user may configure, inspect and stop the server.
func (u *User) MayAdmin() bool { return u != nil && u.Role >= Admin }

// HasWholeRole reports whether the user is not limited to some categories of commands.
func (u *User) HasWholeRole() bool { return u != nil && len(u.Categories) == 0 }

// HasCategory reports whether Categories admits a category. The role must allow a command, too.
func (u *User) HasCategory(name string) bool {
	return u.HasWholeRole() || u != nil && slices.Contains(u.Categories, name)
}

// AllKeys reports whether the user may access all keys and channels.
func (u *User) AllKeys() bool { return u.MayRead() && len(u.Prefixes) == 0 }

// AllowsKey reports whether the user may access a stored key (package database). Prefixes are the
// same in every database.
func (u *User) AllowsKey(stored []byte) bool {
	if u.AllKeys() {
		return true
	}
	_, key := database.Split(stored)
	return u.AllowsName(key)
}

// AllowsName reports whether the user may access a channel, or a key as clients see it.
func (u *User) AllowsName(name []byte) bool {
	if !u.MayRead() {
		return false
	}
	for _, p := range u.Prefixes {
		if bytes.HasPrefix(name, p) {
			return true
		}
	}
	return len(u.Prefixes) == 0
}

// Narrow returns a user with the name of u, and only the rights that both u and other have. It
// returns nil if they have no keys in common. Users.Current does not update the result.
func (u *User) Narrow(other *User) *User {
	if !u.MayRead() || !other.MayRead() {
		return nil
	}
	both := &User{Name: u.Name, Role: min(u.Role, other.Role), Categories: u.Categories}
	if u.AllKeys() && other.AllKeys() {
		return both
	}
	for _, p := range u.Prefixes {
		if other.AllowsName(p) {
			both.Prefixes = append(both.Prefixes, p)
		}
	}
	for _, p := range other.Prefixes {
		if u.AllowsName(p) {
			both.Prefixes = append(both.Prefixes, p)
		}
	}
	if len(both.Prefixes) == 0 {
		return nil
	}
	return both
}
