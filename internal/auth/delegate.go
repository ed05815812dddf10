package auth

import "sync"

// A forwarding node or router checks the commands of its clients. But the commands of a script are known only
// on the node that runs it. So the request carries the user's rules, and that node limits the rights of
// the sender to them. The node need not know the user.

// maxDelegatedBytes limits the memory of the compiled rules that a node keeps.
const maxDelegatedBytes = 4 * maxRuleBytes

// delegations remembers compiled rules. When it is full, it forgets all of them.
type delegations struct {
	mu    sync.RWMutex
	users map[string]*User // guarded by mu; by their rules
	bytes int              // guarded by mu
}

// Delegation returns the arguments for Users.Delegated. A command must be allowed by each of them.
func (u *User) Delegation() (rules [][]byte) {
	for ; u != nil; u = u.also {
		if !u.all {
			rules = append(rules, []byte(u.rights))
		}
	}
	return rules
}

// Delegated returns a user with a name and the rights that a result of Delegation describes.
func (s *Users) Delegated(name string, rules [][]byte) (*User, error) {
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
	user, err = dialect{commands: s.commands, lenient: true, anyName: true, onlyHashes: true}.edit("-", nil, rules)
	if err != nil {
		return nil, err
	}
	s.allowSources(user)

	const userBytes = 2 << 10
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

// allowSources adds EVAL where EVALSHA is allowed. The sender replaces one by the other if the node
// lacks the script, after it has checked the client's command.
func (s *Users) allowSources(u *User) {
	for _, selector := range u.selectors {
		for _, suffix := range []string{"", "_ro"} {
			if selector.mayRunSome(s.commands.Find("evalsha" + suffix)) {
				selector.commands.add(s.commands.Find("eval" + suffix))
			}
		}
	}
}

// Narrow returns a new user with the name of u, and only the rights that both u and other have. u must
// not be a result of Narrow. Users.Current does not update the result.
func (u *User) Narrow(other *User) *User {
	both := &User{Name: u.Name, all: u.all, writes: u.writes, selectors: u.selectors, rights: u.rights}
	switch {
	case other.Unrestricted():
		both.quickCommands = u.quickCommands
		both.quick = u.quick
	case u.all:
		both.quickCommands = other.quickCommands
		both.quick = other.quick
		both.also = other
	default:
		both.also = other
	}
	return both
}
