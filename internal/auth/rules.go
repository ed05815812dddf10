package auth

import (
	"fmt"
	"slices"
	"strings"
)

// This file builds a user from a list of ACL rules, as in ACL SETUSER. It handles the rules that
// concern the user as a whole, such as "on" and ">password". Rules that grant permissions apply to
// a selector, which is one set of commands, keys and channels; see selector_rules.go.

// Per-user limits.
const (
	maxNameBytes = 256
	maxRules     = 4096    // including rules inside selectors
	maxRuleBytes = 4 << 20 // memory for rules and compiled patterns
	maxPasswords = 64
)

var (
	errTooManyRules = constError(fmt.Sprintf(
		"A user can have at most %d rules, using at most %d MiB; nothing was changed", maxRules, maxRuleBytes>>20))
	errPasswords  = constError(fmt.Sprintf("A user can have at most %d passwords; nothing was changed", maxPasswords))
	errNoPassword = constError("The password you are trying to remove from the user does not exist")
	errClearText  = constError("Only hashed passwords are accepted here")
	errNameSpaces = constError("Usernames can't contain spaces or null characters")
	errNameSize   = constError(fmt.Sprintf("Usernames must be between 1 and %d bytes long; nothing was changed",
		maxNameBytes))
)

// RuleError reports an ACL rule that cannot be applied. Its message quotes the rule, which may
// contain a password, so it must be shown only to the client that sent the rule.
type RuleError struct {
	Rule  string
	Index int // position of the rule, starting at 1
	Err   error
}

func (e *RuleError) Error() string {
	if e.Err == errUnmatched {
		return fmt.Sprintf("%s starting at '%s'.", e.Err, e.Rule)
	}
	return fmt.Sprintf("Error in ACL SETUSER modifier '%s': %s", e.Rule, e.Err)
}

const errUnmatched = constError("Unmatched parenthesis in acl selector")

// dialect holds the options that control how ACL rules are parsed. They vary with the source of the
// rules: a client command, a file, the cluster's stored users, or another server.
type dialect struct {
	commands    *commandTable
	allChannels bool // new selectors allow all channels (acl-pubsub-default)
	iterations  int  // PBKDF2 iterations for >password rules; 0 means SHA-256
	// hashed caches hashes by password, so that an edit that has to be retried does not hash its
	// passwords again. It may be nil.
	hashed map[string]pwHash
	// lenient accepts a key pattern after "~*", which Redis writes when saving but rejects when
	// loading.
	lenient bool
	// anyName accepts unknown command names. It is used for rules that may have been validated by a
	// different version of VegaDB.
	anyName bool
	// onlyHashes rejects clear-text passwords, which would be expensive to hash.
	onlyHashes bool
	// hasNotes reads the notes of the stored users; see document.go.
	hasNotes bool
}

// editor builds a user by applying rules one at a time.
type editor struct {
	dialect
	user         *User
	rules, bytes int // usage so far, counted against the limits
}

// edit returns the user that results from applying rules to old, which is not modified. If old is
// nil, it starts from a new user.
func (d dialect) edit(name string, old *User, rules []string) (*User, error) {
	switch {
	case strings.ContainsAny(name, separators):
		return nil, errNameSpaces
	case name == "", len(name) > maxNameBytes:
		return nil, errNameSize
	case name == OperatorName:
		return nil, constError("The name " + OperatorName + " is reserved")
	}
	e := editor{dialect: d, user: &User{Name: name}}
	e.user.selectors = []*selector{e.newSelector()}
	if old != nil {
		e.user.credentials = old.credentials
		e.user.passwords = slices.Clone(old.passwords)
		e.user.selectors = slices.Clone(old.selectors)
		for i, s := range old.selectors {
			e.user.selectors[i] = s.clone()
		}
	}
	for i := 0; i < len(rules); i++ {
		rule := rules[i]
		index := i + 1
		if strings.HasPrefix(rule, "(") { // a selector can span several arguments
			n := slices.IndexFunc(rules[i:], func(word string) bool { return strings.HasSuffix(word, ")") })
			if n < 0 {
				return nil, &RuleError{Rule: rule, Index: index, Err: errUnmatched}
			}
			rule = strings.Join(rules[i:i+n+1], " ")
			i += n
		}
		if err := e.apply(rule); err != nil {
			return nil, &RuleError{Rule: rule, Index: index, Err: err}
		}
	}
	// Record the memory estimate, and precompute the data that permission checks use.
	e.user.bytes = e.bytes
	e.user.derive()
	return e.user, nil
}

// charge adds to the user's rule count and memory usage, and returns an error if either exceeds its
// limit.
func (e *editor) charge(rules, bytes int) error {
	e.rules += rules
	e.bytes += bytes
	if e.rules > maxRules || e.bytes > maxRuleBytes {
		return errTooManyRules
	}
	return nil
}

// apply applies a single rule. Permission rules outside parentheses modify the user's first
// selector.
func (e *editor) apply(rule string) error {
	u := e.user
	switch lower := strings.ToLower(rule); {
	case rule == "", lower == "sanitize-payload", lower == "skip-sanitize-payload":
		// These rules have no effect, because RESTORE always validates its payload.
	case lower == "on", lower == "off":
		u.enabled = lower == "on"
	case lower == "nopass", lower == "resetpass":
		u.passwords = nil
		u.noPassword = lower == "nopass"
	case lower == "reset":
		u.credentials = credentials{}
		u.selectors = []*selector{e.newSelector()}
	case lower == "clearselectors":
		u.selectors = u.selectors[:1]
	case e.onlyHashes && strings.ContainsAny(rule[:1], "><"):
		return errClearText
	case rule[0] == '>', rule[0] == '#':
		return e.addPassword(rule)
	case rule[0] == '<', rule[0] == '!':
		return e.removePassword(rule)
	case rule[0] == '(':
		return e.addSelector(rule[1 : len(rule)-1])
	default:
		return e.applyToSelector(u.selectors[0], rule)
	}
	return nil
}

// addSelector adds a selector that is built from rules, the text between a pair of parentheses.
func (e *editor) addSelector(rules string) error {
	const selectorBytes = 1 << 10
	if err := e.charge(1, selectorBytes); err != nil {
		return err
	}
	s := e.newSelector()
	for rule := range strings.FieldsFuncSeq(rules, isSeparator) {
		if err := e.applyToSelector(s, rule); err != nil {
			return err
		}
	}
	e.user.selectors = append(e.user.selectors, s)
	return nil
}

// isSeparator reports whether r separates rules. Unlike unicode.IsSpace, it matches only ASCII,
// because a pattern may contain a character such as a no-break space.
func isSeparator(r rune) bool { return r < 0x80 && strings.ContainsRune(separators, r) }

// addPassword applies a ">password" or "#hash" rule.
func (e *editor) addPassword(rule string) error {
	u := e.user
	if len(u.passwords) == maxPasswords {
		return errPasswords
	}
	var added pwHash
	var err error
	if rule[0] == '#' {
		added, err = parseHash(rule[1:])
	} else {
		added, err = e.hash(rule[1:])
	}
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(u.passwords, added.equal) {
		u.passwords = append(u.passwords, added)
	}
	u.noPassword = false
	return nil
}

// hash returns the hash of password, using the e.hashed cache if there is one.
func (e *editor) hash(password string) (pwHash, error) {
	if p, ok := e.hashed[password]; ok {
		return p, nil
	}
	p, err := e.user.passwords.hashOf(password, e.iterations)
	if err == nil && e.hashed != nil {
		e.hashed[password] = p
	}
	return p, err
}

// removePassword applies a "<password" or "!hash" rule.
func (e *editor) removePassword(rule string) error {
	u := e.user
	var removed passwords
	if rule[0] == '<' {
		removed = u.passwords.matching(rule[1:], derive)
	} else {
		hash, err := parseHash(rule[1:])
		if err != nil {
			return err
		}
		removed = passwords{hash}
	}
	before := len(u.passwords)
	u.passwords = slices.DeleteFunc(u.passwords, func(p pwHash) bool { return slices.ContainsFunc(removed, p.equal) })
	if len(u.passwords) == before {
		return errNoPassword
	}
	return nil
}
