package auth

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
)

// DefaultName is the name of the default user. New connections start out as this user, and AUTH
// with only a password logs in as this user.
const DefaultName = "default"

// User is an immutable snapshot of a user's credentials and permissions. Every change to the users
// creates new User values; call Users.Current to obtain the latest one. A nil or zero User has no
// permissions.
//
// The permissions consist of one or more selectors, each a set of commands with the keys, channels
// and databases that they may access. A request is allowed if a single selector allows all of it.
type User struct {
	Name string
	// Guest marks a provisional default user for clients that connect while a node is starting. It
	// is used only if the cluster had no users or passwords configured when the node stopped.
	//
	// As in Redis, such clients can connect and see that the node is loading. But because the
	// cluster may have been secured while the node was down, a guest cannot change anything or see
	// newer data. Once the current users are known, the guest becomes the default user if the
	// cluster is still unprotected. Otherwise its connection is closed.
	Guest bool

	quickCommands commandSet // commands eligible for the fast path; see quick.go
	quick         []quickPattern

	all       bool        // some selector allows everything
	writes    bool        // some selector allows a write
	selectors []*selector // the first holds the rules outside parentheses
	also      *User       // must also allow each request; see Narrow
	perms     string      // the selectors as rule text, for sending to other nodes
	bytes     int         // approximate memory used by the selectors

	credentials
	accessSince uint64 // see AccessSince

	// generation is the generation of the table (one version of a server's users) that contains
	// this User. It is zero if the User does not come from a table.
	generation uint64
	// created is the generation in which this user was created. It distinguishes the user from an
	// earlier, deleted user with the same name.
	created uint64
	// revision is the revision of the table that contains this User.
	revision uint64
	// permsChange records the last revision in which the user had different permissions, and when
	// this server stopped using that revision. It is zero if the permissions have never changed.
	permsChange replacement
}

// credentials determines who can log in as a user.
type credentials struct {
	enabled    bool
	noPassword bool // any password is accepted
	passwords  passwords
}

func (c credentials) sameLogin(other credentials) bool {
	return c.enabled == other.enabled && c.noPassword == other.noPassword &&
		slices.EqualFunc(c.passwords, other.passwords, pwHash.equal)
}

// HasSameLogin reports whether two versions of a user have identical credentials.
func (u *User) HasSameLogin(other *User) bool { return u.sameLogin(other.credentials) }

// equal reports whether two versions of a user, either of which may be nil, have the same line.
func (u *User) equal(other *User) bool {
	if u == other || u == nil || other == nil {
		return u == other
	}
	return u.perms == other.perms && u.HasSameLogin(other)
}

// sharesLogin reports whether c is identical to earlier, or still accepts at least one of earlier's
// passwords.
func (c credentials) sharesLogin(earlier credentials) bool {
	isEarlier := func(p pwHash) bool { return slices.ContainsFunc(earlier.passwords, p.equal) }
	return c.sameLogin(earlier) || (c.enabled && slices.ContainsFunc(c.passwords, isEarlier))
}

// acceptsAll reports whether c accepts every password that earlier accepted.
func (c credentials) acceptsAll(earlier credentials) bool {
	withdrawn := func(p pwHash) bool { return !slices.ContainsFunc(c.passwords, p.equal) }
	keepsPasswords := !earlier.noPassword && !slices.ContainsFunc(earlier.passwords, withdrawn)
	return c.enabled && (c.noPassword || keepsPasswords)
}

// everybody is the user returned by Everybody. It must not be modified.
var everybody = &User{Name: DefaultName, all: true, credentials: credentials{enabled: true, noPassword: true}}

// Everybody returns an unrestricted user that does not belong to any Users. Use it for work that
// has already been authorized.
func Everybody() *User { return everybody }

// derive computes the fields that are derived from the user's selectors.
func (u *User) derive() {
	for _, s := range u.selectors {
		s.deriveActions()
		u.writes = u.writes || s.allowsAnyWrite()
		// Every key begins with the empty prefix.
		allData := s.allowsPrefix(nil, readWrite) && s.allChannels && s.allowsAllDatabases()
		u.all = u.all || (allData && s.commands == *s.table.categories["all"])
	}
	u.perms = joinWords(rulesOf(u.selectors))
	u.deriveQuickPatterns()
}

// without returns a copy of the user in which every selector denies the named commands.
func (u *User) without(commands []string) *User {
	limited := &User{Name: u.Name, Guest: u.Guest, credentials: u.credentials, accessSince: u.accessSince}
	for _, s := range u.selectors {
		s = s.clone()
		e := editor{dialect: dialect{commands: s.table}}
		for _, name := range commands {
			_ = e.applyToCommands(s, "-"+name) // unknown commands cannot be run anyway
		}
		limited.selectors = append(limited.selectors, s)
	}
	limited.derive()
	return limited
}

// WithEval returns a copy of the user that may also run EVAL on any key. The commands that a script
// calls are still limited to the user's own permissions. It is meant for a server that makes a user's
// commands atomic with a script of its own, and must never be used for a connection on which the user
// chooses the commands. As soon as any user changes, Users.Current drops the added permission.
func (u *User) WithEval() *User {
	if u.all || len(u.selectors) == 0 {
		return u
	}
	e := editor{dialect: dialect{commands: u.selectors[0].table}}
	scripts := e.newSelector()
	for _, rule := range []string{"~*", "+eval"} {
		_ = e.applyToSelector(scripts, rule) // both rules are valid
	}
	extended := *u
	extended.selectors = nil
	for _, s := range u.selectors {
		extended.selectors = append(extended.selectors, s.clone()) // derive modifies them
	}
	extended.selectors = append(extended.selectors, scripts)
	extended.quick = nil
	extended.derive()
	return &extended
}

// allowsAnyWrite reports whether the selector allows any command that can modify data.
func (s *selector) allowsAnyWrite() bool {
	hasKeys := slices.ContainsFunc(s.keys, func(p pattern) bool { return p.use&UseWrite != 0 })
	writes := s.table.categories["write"]
	for id := range s.table.MaxID() + 1 {
		spec := s.table.ByID(uint16(id))
		if !writes.has(spec) || !s.mayRunSome(spec) {
			continue
		}
		// Some write commands do not need a writable key pattern: FLUSHALL has no keys, and
		// XREADGROUP requires only read permission.
		uses := s.table.uses[id]
		if hasKeys || !spec.Keyed() || (uses[0]|uses[1])&UseWrite == 0 {
			return true
		}
	}
	return false
}

// mayRunSome reports whether the selector allows the command with at least some arguments.
func (s *selector) mayRunSome(spec *command.Spec) bool {
	return s.commands.has(spec) || slices.ContainsFunc(s.firstArgs, func(f firstArg) bool { return f.spec == spec })
}

// allows reports whether any of the user's selectors satisfies test. For a user returned by Narrow,
// this must hold for each of the combined users.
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

// Unrestricted reports whether the user has full permissions.
func (u *User) Unrestricted() bool { return u != nil && u.all && u.also == nil }

// NeedsPassword reports whether the user requires a password, that is, whether it does not have the
// nopass rule.
func (u *User) NeedsPassword() bool { return !u.noPassword }

// CanLogIn reports whether the user is enabled and accepts at least one password.
func (u *User) CanLogIn() bool { return u.enabled && (u.noPassword || len(u.passwords) > 0) }

// MayAdmin is shorthand for May(Administer).
func (u *User) MayAdmin() bool { return u.May(Administer) }

// MayWrite reports whether the user might be able to modify data. A false result means that none of
// the user's commands can.
func (u *User) MayWrite() bool {
	return u != nil && (u.all || u.writes) && (u.also == nil || u.also.MayWrite())
}

// MayWriteEveryKey reports whether the user may modify any key in any database. Such a user can
// already disrupt all other clients, so limits that protect them from it serve no purpose.
func (u *User) MayWriteEveryKey() bool {
	return u.allows(func(s *selector) bool {
		return s.allowsPrefix(nil, UseWrite) && s.allowsAllDatabases() && s.allowsAnyWrite()
	})
}

// SeesKey reports whether the user may learn that a stored key exists, for example through KEYS.
func (u *User) SeesKey(stored []byte) bool {
	// Passing 0 accepts a pattern with either read or write permission.
	return u.allows(func(s *selector) bool { return s.allowsStored(stored, 0) })
}

// SeesFields reports whether the user may learn the field names of a stored key.
func (u *User) SeesFields(stored []byte) bool {
	return u.allows(func(s *selector) bool { return s.allowsStored(stored, UseRead) })
}

// SeesChannel reports whether the user may learn that a channel has subscribers.
func (u *User) SeesChannel(name []byte) bool {
	return u.allows(func(s *selector) bool { return s.allowsChannel(name, false) })
}

// Description describes a user as shown by ACL GETUSER.
type Description struct {
	Flags     []string
	Passwords []string      // password hashes
	Selectors []Permissions // the first holds the rules outside parentheses
}

// Describe returns the user's description. u must have been obtained from a Users.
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

// Line returns the user's line in the output of ACL LIST. u must have been obtained from a Users.
func (u *User) Line() string { return strings.Join(u.words(), " ") }

// Rules returns the part of Line that describes the user's permissions.
func (u *User) Rules() string { return strings.Join(rulesOf(u.selectors), " ") }

// words returns the words of the user's line in an ACL file.
func (u *User) words() []string {
	d := u.Describe()
	words := append([]string{"user", u.Name}, d.Flags...)
	for _, hash := range d.Passwords {
		words = append(words, "#"+hash)
	}
	return append(words, rulesOf(u.selectors)...)
}
