package auth

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
)

// selector is a self-contained set of permissions: a set of commands, and the keys, channels and
// databases that those commands may access. A user may run a command only if a single selector
// allows both the command and everything that it accesses. Permissions from different selectors are
// never combined.
type selector struct {
	table    *commandTable
	commands commandSet
	// commandRules lists the rules that produced the commands field. The first is always "+@all" or
	// "-@all".
	commandRules []string
	firstArgs    []firstArg

	keys, channels []pattern
	// allKeys and allChannels are set by the rules "~*" and "&*" respectively. Adding another
	// pattern after that is an error.
	allKeys, allChannels bool

	limitsDatabases bool
	databases       []int // sorted; ignored unless limitsDatabases is set

	actions actionSet // derived from commands
}

// firstArg allows a command only when it has a specific first argument, as in the rule +select|0.
type firstArg struct {
	spec *command.Spec
	arg  string // in lowercase
}

func (s *selector) clone() *selector {
	c := *s
	c.commandRules = slices.Clone(s.commandRules)
	c.firstArgs = slices.Clone(s.firstArgs)
	c.keys = slices.Clone(s.keys)
	c.channels = slices.Clone(s.channels)
	return &c
}

// allowsKey reports whether a single pattern grants all the permissions in use for key. The key
// must not include a database prefix.
func (s *selector) allowsKey(key []byte, use KeyUse) bool {
	for i := range s.keys {
		if p := &s.keys[i]; p.use&use == use && p.matches(key) {
			return true
		}
	}
	return false
}

// reserves reports whether a stored key is off limits regardless of the selector's patterns. This
// applies to the key that holds the search index definitions, which only administrators may access.
func (s *selector) reserves(stored []byte) bool {
	return database.IsIndexKey(stored) && !s.actions.has(Administer)
}

// sentinelChannels lists the Sentinel events from which client libraries take the address of a
// server. The slice must not be modified.
var sentinelChannels = []string{"+switch-master", "+sentinel", "+slave", "+reboot", "+sdown", "-sdown"}

// reservesChannel reports whether publishing to a channel is off limits regardless of the selector's
// patterns. Sentinel clients share the client port's channels with applications, so a forged event
// would make them send their passwords to another server. Only administrators may publish one.
func (s *selector) reservesChannel(name []byte) bool {
	return !s.actions.has(Administer) && slices.Contains(sentinelChannels, string(name))
}

// allowsStored is like allowsKey but takes a stored key, which includes its database prefix, and
// also checks the database.
func (s *selector) allowsStored(stored []byte, use KeyUse) bool {
	db, key := database.Split(stored)
	return s.allowsDatabase(db) && s.allowsKey(key, use)
}

// allowsPrefix is like allowsKey but checks every key that begins with prefix.
func (s *selector) allowsPrefix(prefix []byte, use KeyUse) bool {
	return slices.ContainsFunc(s.keys, func(p pattern) bool { return p.use&use == use && p.covers(prefix) })
}

func (s *selector) allowsDatabase(db int) bool {
	return !s.limitsDatabases || slices.Contains(s.databases, db)
}

// allowsAllDatabases is false for any list of databases, because their number can be raised.
func (s *selector) allowsAllDatabases() bool { return !s.limitsDatabases }

// allowsChannel reports whether the selector allows the named channel. If isPattern is set, name is
// a PSUBSCRIBE pattern.
func (s *selector) allowsChannel(name []byte, isPattern bool) bool {
	for i := range s.channels {
		p := &s.channels[i]
		if (isPattern && p.allowsSubscription(name)) || (!isPattern && p.matches(name)) {
			return true
		}
	}
	return false
}

// Permissions describes one selector in terms of its rules, as shown by ACL GETUSER.
type Permissions struct {
	Commands, Keys, Channels []string
	Databases                string // "alldbs", a list such as "db=0,1", or empty for none
}

// AllDatabases is the value of Permissions.Databases for a selector that allows every database.
const AllDatabases = "alldbs"

func (s *selector) describe() Permissions {
	r := Permissions{Commands: s.commandRules, Databases: AllDatabases}
	prefixes := [...]string{UseRead: "%R~", UseWrite: "%W~", readWrite: "~"}
	for _, p := range s.keys {
		r.Keys = append(r.Keys, prefixes[p.use]+p.text)
	}
	for _, p := range s.channels {
		r.Channels = append(r.Channels, "&"+p.text)
	}
	if s.limitsDatabases {
		r.Databases = ""
		separator := "db="
		for _, db := range s.databases {
			r.Databases += separator + strconv.Itoa(db)
			separator = ","
		}
	}
	return r
}

// rules returns the rules that recreate this selector from scratch, regardless of the
// acl-pubsub-default setting.
func (s *selector) rules() []string {
	r := s.describe()
	rules := r.Keys
	if !s.allChannels {
		rules = append(rules, "resetchannels")
	}
	rules = append(rules, r.Channels...)
	switch r.Databases {
	case AllDatabases: // omitted because Redis does not recognize it
	case "":
		rules = append(rules, "resetdbs")
	default:
		rules = append(rules, r.Databases)
	}
	return append(rules, r.Commands...)
}

// rulesOf returns the rules that recreate a user's selectors. Each selector after the first becomes
// a single parenthesized rule.
func rulesOf(selectors []*selector) []string {
	rules := selectors[0].rules()
	for _, s := range selectors[1:] {
		rules = append(rules, "("+strings.Join(s.rules(), " ")+")")
	}
	return rules
}
