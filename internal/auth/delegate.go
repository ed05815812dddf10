package auth

import "sync"

// This file implements delegation of permissions between servers. A node or router checks its own
// clients' commands before it forwards them, but the commands inside a script are known only on the
// node that runs it. The forwarded request therefore carries the user's rules, and the executing
// node restricts the sender's permissions to those rules. The executing node does not need to know
// the user.

// maxDelegatedBytes is the memory limit for a node's cache of compiled rules.
const maxDelegatedBytes = 4 * maxRuleBytes

// delegations caches compiled rules. When the cache is full, it is cleared entirely.
type delegations struct {
	mu    sync.RWMutex
	users map[string]*User // guarded by mu; keyed by rule text
	bytes int              // guarded by mu
}

// Delegation encodes the user's permissions so that they can be passed to Users.Delegated on
// another node. Each element is a list of rules, and a command must be allowed by all of them. The
// result is empty for an unrestricted user.
func (u *User) Delegation() (rules [][]byte) {
	for ; u != nil; u = u.also {
		if !u.all {
			rules = append(rules, []byte(u.perms))
		}
	}
	return rules
}

// Delegated returns a user with the given name and the permissions encoded in rules, which must
// come from User.Delegation.
func (s *Users) Delegated(name string, rules [][]byte) (*User, error) {
	// Start with full permissions, and let each list of rules narrow them.
	user := everybody
	for _, text := range rules {
		compiled, err := s.compile(text)
		if err != nil {
			return nil, err
		}
		user = compiled.Narrow(user)
		user.Name = name[:min(len(name), maxNameBytes)]
	}
	return user, nil
}

// compile returns a user that is built from one element of a delegation, using the cache if
// possible.
func (s *Users) compile(text []byte) (*User, error) {
	d := &s.delegations
	d.mu.RLock()
	user := d.users[string(text)]
	d.mu.RUnlock()
	if user != nil {
		return user, nil
	}
	if len(text) > maxRuleBytes {
		return nil, errTooManyRules
	}
	rules, err := splitWords(string(text))
	if err != nil {
		return nil, err
	}
	// The name "-" is a placeholder, because the cached user is shared by everyone who has these
	// rules.
	user, err = dialect{commands: s.commands, lenient: true, anyName: true, onlyHashes: true}.edit("-", nil, rules)
	if err != nil {
		return nil, err
	}
	s.allowEvalForEvalSHA(user)

	// userBytes is an estimate of a User's fixed overhead.
	const userBytes = 2 << 10
	// The rule text is held twice, as the map key and in user.perms.
	size := userBytes + user.bytes + 2*len(text)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.users == nil || d.bytes+size > maxDelegatedBytes {
		d.users = map[string]*User{}
		d.bytes = 0
	}
	d.users[string(text)] = user
	d.bytes += size
	return user, nil
}

// allowEvalForEvalSHA allows EVAL in every selector that allows EVALSHA, and likewise for the
// read-only variants. This is necessary because, if the executing node does not have a script, the
// sender rewrites EVALSHA as EVAL after it has authorized the client's command.
func (s *Users) allowEvalForEvalSHA(u *User) {
	for _, selector := range u.selectors {
		for _, suffix := range []string{"", "_ro"} {
			if selector.mayRunSome(s.commands.Find("evalsha" + suffix)) {
				selector.commands.add(s.commands.Find("eval" + suffix))
			}
		}
	}
}

// Narrow returns a new user that has u's name and the intersection of u's and other's permissions.
// u must not itself be a result of Narrow. The returned user is not updated by Users.Current.
func (u *User) Narrow(other *User) *User {
	narrowed := &User{Name: u.Name, all: u.all, writes: u.writes, selectors: u.selectors, perms: u.perms}
	switch {
	// The fast path data (see quick.go) is valid for the intersection only if one of the two users
	// is unrestricted.
	case other.Unrestricted():
		narrowed.quickCommands = u.quickCommands
		narrowed.quick = u.quick
	case u.all:
		narrowed.quickCommands = other.quickCommands
		narrowed.quick = other.quick
		narrowed.also = other
	default:
		narrowed.also = other
	}
	return narrowed
}
