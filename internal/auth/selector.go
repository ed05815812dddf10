package auth

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
)

// selector is one set of rights: commands, and the keys, channels and databases that they may use. A
// user may run a command if one selector allows all of it.
type selector struct {
	table    *commandTable
	commands commandSet
	// commandRules have led to commands. The first one is +@all or -@all.
	commandRules []string
	firstArgs    []firstArg

	keys, channels []pattern
	// allKeys and allChannels are set after ~* and &*. A further pattern is then an error.
	allKeys, allChannels bool

	limitsDatabases bool
	databases       []int // sorted; they count only if limitsDatabases is set

	actions actionSet // derived from commands
}

// firstArg allows a command only with a certain first argument. Example: +select|0.
type firstArg struct {
	spec *command.Spec
	arg  string // lower case
}

func (s *selector) clone() *selector {
	own := *s
	own.commandRules = slices.Clone(s.commandRules)
	own.firstArgs = slices.Clone(s.firstArgs)
	own.keys = slices.Clone(s.keys)
	own.channels = slices.Clone(s.channels)
	return &own
}

// allowsKey reports whether one pattern gives all rights of use to a key as clients see it.
func (s *selector) allowsKey(key []byte, use KeyUse) bool {
	for i := range s.keys {
		if p := &s.keys[i]; p.use&use == use && p.matches(key) {
			return true
		}
	}
	return false
}

// reserves reports whether a stored key is out of the selector's reach, whatever its patterns are: only an
// administrator may name the key with the definitions of indexes.
func (s *selector) reserves(stored []byte) bool {
	return database.IsIndexKey(stored) && !s.actions.has(Administer)
}

// allowsStored is allowsKey for a stored key, whose database must be allowed too.
func (s *selector) allowsStored(stored []byte, use KeyUse) bool {
	db, key := database.Split(stored)
	return s.allowsDatabase(db) && s.allowsKey(key, use)
}

// allowsPrefix is allowsKey for all keys that begin with prefix.
func (s *selector) allowsPrefix(prefix []byte, use KeyUse) bool {
	return slices.ContainsFunc(s.keys, func(p pattern) bool { return p.use&use == use && p.covers(prefix) })
}

func (s *selector) allowsDatabase(db int) bool {
	return !s.limitsDatabases || slices.Contains(s.databases, db)
}

func (s *selector) allowsAllDatabases() bool {
	const last = database.Count - 1
	return !s.limitsDatabases || (len(s.databases) > last && s.databases[last] == last)
}

// allowsChannel reports whether the selector has a channel, or a pattern of PSUBSCRIBE.
func (s *selector) allowsChannel(name []byte, isPattern bool) bool {
	for i := range s.channels {
		p := &s.channels[i]
		if (isPattern && p.admitsSubscription(name)) || (!isPattern && p.matches(name)) {
			return true
		}
	}
	return false
}

// Rights describe one selector by its rules, as ACL GETUSER does.
type Rights struct {
	Commands, Keys, Channels []string
	Databases                string // alldbs, db=0,1 or empty
}

// AllDatabases is the value of Rights.Databases for a selector without a limit.
const AllDatabases = "alldbs"

func (s *selector) describe() Rights {
	r := Rights{Commands: s.commandRules, Databases: AllDatabases}
	marks := [...]string{UseRead: "%R~", UseWrite: "%W~", readWrite: "~"}
	for _, p := range s.keys {
		r.Keys = append(r.Keys, marks[p.use]+p.text)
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

// rules returns the rules that make this selector from a new one, whatever acl-pubsub-default is.
func (s *selector) rules() []string {
	r := s.describe()
	rules := r.Keys
	if !s.allChannels {
		rules = append(rules, "resetchannels")
	}
	rules = append(rules, r.Channels...)
	switch r.Databases {
	case AllDatabases: // Redis does not know this word
	case "":
		rules = append(rules, "resetdbs")
	default:
		rules = append(rules, r.Databases)
	}
	return append(rules, r.Commands...)
}

// rulesOf returns the rules for a user's selectors. Each one after the first is a single rule.
func rulesOf(selectors []*selector) []string {
	rules := selectors[0].rules()
	for _, s := range selectors[1:] {
		rules = append(rules, "("+strings.Join(s.rules(), " ")+")")
	}
	return rules
}
