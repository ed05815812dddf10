package auth

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
)

// DefaultName is the user of a new connection, and of an AUTH with only a password.
const DefaultName = "default"

// User is a user at one moment. It is never modified; a change creates new users. A nil User has no
// rights, and neither has the zero value.
type User struct {
	Name string
	// Guest is set for a client of a starting node whose cluster had no users or passwords when the node
	// stopped. It may have got some since. So a guest can connect and see that the node is loading, as in
	// Redis, but changes nothing and sees no newer data. It becomes the user default if the cluster
	// still has none. Otherwise its connection ends.
	Guest bool

	quickCommands commandSet // those for which quick may be enough
	quick         []quickRight

	all       bool        // one of the selectors allows everything
	writes    bool        // one of the selectors allows a write
	selectors []*selector // the first one has the rules outside of parentheses
	also      *User       // must allow everything, too: see Narrow
	rights    string      // the rules of the selectors, for another node
	bytes     int         // about the memory of the selectors

	credentials

	// generation is that of the table which has this value; 0: the user is not from a table.
	generation uint64
	// created is the generation since which the user has existed without an interruption.
	created uint64
	// revision is that of the table.
	revision uint64
	// rightsChange has the last revision with other rights, and when this server stopped using it; zero: none.
	rightsChange replacement
}

// credentials decide who can log in as a user.
type credentials struct {
	enabled    bool
	noPassword bool // any password is right
	passwords  passwords
}

func (c credentials) sameLogin(other credentials) bool {
	return c.enabled == other.enabled && c.noPassword == other.noPassword &&
		slices.EqualFunc(c.passwords, other.passwords, stored.equal)
}

// HasSameLogin reports whether the same passwords work for two versions of a user.
func (u *User) HasSameLogin(other *User) bool { return u.sameLogin(other.credentials) }

// sharesLogin reports whether nothing has changed since earlier, or one of its passwords still works.
func (c credentials) sharesLogin(earlier credentials) bool {
	isEarlier := func(p stored) bool { return slices.ContainsFunc(earlier.passwords, p.equal) }
	return c.sameLogin(earlier) || (c.enabled && slices.ContainsFunc(c.passwords, isEarlier))
}

// acceptsAll reports whether every login that worked earlier still works.
func (c credentials) acceptsAll(earlier credentials) bool {
	withdrawn := func(p stored) bool { return !slices.ContainsFunc(c.passwords, p.equal) }
	keepsPasswords := !earlier.noPassword && !slices.ContainsFunc(earlier.passwords, withdrawn)
	return c.enabled && (c.noPassword || keepsPasswords)
}

// everybody is never changed.
var everybody = &User{Name: DefaultName, all: true, credentials: credentials{enabled: true, noPassword: true}}

// Everybody returns a user with all rights that belongs to no Users, for work that was already checked.
func Everybody() *User { return everybody }

// derive computes the fields that follow from the selectors.
func (u *User) derive() {
	for _, s := range u.selectors {
		s.deriveActions()
		u.writes = u.writes || s.allowsAWrite()
		allData := s.allowsPrefix(nil, readWrite) && s.allChannels && s.allowsAllDatabases()
		u.all = u.all || (allData && s.commands == *s.table.categories["all"])
	}
	u.rights = joinWords(rulesOf(u.selectors))
	u.deriveQuickRights()
}

// without returns a copy of the user in which each selector ends with rules such as -flushall.
func (u *User) without(rules []string) *User {
	limited := &User{Name: u.Name, Guest: u.Guest, credentials: u.credentials}
	for _, s := range u.selectors {
		s = s.clone()
		e := editor{dialect: dialect{commands: s.table}}
		for _, rule := range rules {
			_ = e.applyToCommands(s, rule) // nobody can run an unknown command anyway
		}
		limited.selectors = append(limited.selectors, s)
	}
	limited.derive()
	return limited
}

func (s *selector) allowsAWrite() bool {
	hasKeys := slices.ContainsFunc(s.keys, func(p pattern) bool { return p.use&UseWrite != 0 })
	writes := s.table.categories["write"]
	for id := range s.table.MaxID() + 1 {
		spec := s.table.ByID(uint16(id))
		if !writes.has(spec) || !s.mayRunSome(spec) {
			continue
		}
		// FLUSHALL names no key, and XREADGROUP needs only the right to read.
		uses := s.table.uses[id]
		if hasKeys || !spec.Keyed() || (uses[0]|uses[1])&UseWrite == 0 {
			return true
		}
	}
	return false
}

// mayRunSome reports whether the selector allows a command, perhaps only with certain arguments.
func (s *selector) mayRunSome(spec *command.Spec) bool {
	return s.commands.has(spec) || slices.ContainsFunc(s.firstArgs, func(f firstArg) bool { return f.spec == spec })
}

// allows reports whether one of the user's selectors passes a test.
func (u *User) allows(test func(*selector) bool) bool {
	if u == nil {
		return false
	}
	for ; u != nil; u = u.also {
		if !u.all && !slices.ContainsFunc(u.selectors, test) {
			return false
		}
	}
	return true
}

// Unrestricted reports whether the user has all rights.
func (u *User) Unrestricted() bool { return u != nil && u.all && u.also == nil }

// NeedsPassword reports whether the user lacks the rule nopass.
func (u *User) NeedsPassword() bool { return !u.noPassword }

// CanLogIn reports whether the user is on, and accepts some password.
func (u *User) CanLogIn() bool { return u.enabled && (u.noPassword || len(u.passwords) > 0) }

// MayAdmin is May(Administer).
func (u *User) MayAdmin() bool { return u.May(Administer) }

// MayWrite returns false if none of the user's commands can change data.
func (u *User) MayWrite() bool {
	return u != nil && (u.all || u.writes) && (u.also == nil || u.also.MayWrite())
}

// SeesKey reports whether the user may learn that a stored key exists, for example from KEYS.
func (u *User) SeesKey(stored []byte) bool {
	return u.allows(func(s *selector) bool { return s.allowsStored(stored, 0) })
}

// SeesFields reports whether the user may learn the names of the fields of a stored key.
func (u *User) SeesFields(stored []byte) bool {
	return u.allows(func(s *selector) bool { return s.allowsStored(stored, UseRead) })
}

// SeesChannel reports whether the user may learn that a channel has subscribers.
func (u *User) SeesChannel(name []byte) bool {
	return u.allows(func(s *selector) bool { return s.allowsChannel(name, false) })
}

// Description has the parts of a user, as ACL GETUSER shows them.
type Description struct {
	Flags     []string
	Passwords []string // hashes
	Selectors []Rights // the first one has the rules outside of parentheses
}

// Describe returns the parts of a user from Users.
func (u *User) Describe() Description {
	d := Description{Flags: []string{"off"}, Passwords: []string{}}
	if u.enabled {
		d.Flags[0] = "on"
	}
	if u.noPassword {
		d.Flags = append(d.Flags, "nopass")
	}
	for _, p := range u.passwords {
		d.Passwords = append(d.Passwords, p.text())
	}
	for _, s := range u.selectors {
		d.Selectors = append(d.Selectors, s.describe())
	}
	return d
}

// Line returns the line of ACL LIST for a user from Users.
func (u *User) Line() string { return strings.Join(u.words(), " ") }

// Rules returns the part of Line that has the rights.
func (u *User) Rules() string { return strings.Join(rulesOf(u.selectors), " ") }

func (u *User) words() []string {
	d := u.Describe()
	words := append([]string{"user", u.Name}, d.Flags...)
	for _, hash := range d.Passwords {
		words = append(words, "#"+hash)
	}
	return append(words, rulesOf(u.selectors)...)
}
