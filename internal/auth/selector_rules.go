package auth

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/glob"
)

// This file applies the ACL rules that grant or revoke permissions: rules for commands ("+get"),
// keys ("~shop:*"), channels ("&news") and databases ("db=0,1"). Each rule modifies one selector,
// which is a self-contained set of permissions.

// Errors reported in a RuleError. Their texts match Redis and Valkey.
var (
	errSyntax   = constError("Syntax error")
	errUnknown  = constError("Unknown command or category name in ACL")
	errFirstArg = constError("Allowing first-arg of a subcommand is not supported")
	errDatabase = constError("The provided database ID is out of range")
	errAfterKey = constError("Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and " +
		"does not have any effect. Try 'resetkeys' to start with an empty list of patterns")
	errAfterChannel = constError("Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and " +
		"does not have any effect. Try 'resetchannels' to start with an empty list of channels")
)

// constError is an error that consists only of a message. Being a string type, it can be declared
// as a constant.
type constError string

func (r constError) Error() string { return string(r) }

// newSelector returns a selector that allows no commands or keys. It allows all channels if
// acl-pubsub-default is set that way.
func (e *editor) newSelector() *selector {
	s := &selector{table: e.commands, commandRules: []string{"-@all"}}
	if e.allChannels {
		s.channels = []pattern{{text: "*"}}
		s.allChannels = true
	}
	return s
}

// applyToSelector applies a command, key, channel or database rule to s.
func (e *editor) applyToSelector(s *selector, rule string) error {
	const ruleBytes = 128 // estimated overhead, including the rule's quickPattern
	if err := e.charge(1, ruleBytes+len(rule)); err != nil {
		return err
	}
	switch lower := strings.ToLower(rule); {
	case strings.ContainsAny(rule, separators):
		return errSyntax
	case lower == "allkeys", rule == "~*":
		s.keys = []pattern{{text: "*", use: readWrite}}
		s.allKeys = true
	case lower == "resetkeys":
		s.keys = nil
		s.allKeys = false
	case lower == "allchannels", rule == "&*":
		s.channels = []pattern{{text: "*"}}
		s.allChannels = true
	case lower == "resetchannels":
		s.channels = nil
		s.allChannels = false
	case lower == "alldbs", lower == "resetdbs":
		s.databases = nil
		s.limitsDatabases = lower == "resetdbs"
	case strings.HasPrefix(lower, "db="):
		return s.setDatabases(rule[len("db="):])
	case lower == "allcommands":
		return e.applyToCommands(s, "+@all")
	case lower == "nocommands":
		return e.applyToCommands(s, "-@all")
	case rule[0] == '+', rule[0] == '-':
		return e.applyToCommands(s, lower)
	case rule[0] == '~', rule[0] == '%':
		return e.addKeys(s, rule)
	case rule[0] == '&' && s.allChannels:
		return errAfterChannel
	case rule[0] == '&':
		return e.addPattern(&s.channels, rule[1:], 0)
	default:
		return errSyntax
	}
	return nil
}

// setDatabases restricts s to a comma-separated list of database numbers.
func (s *selector) setDatabases(list string) error {
	var databases []int
	for text := range strings.SplitSeq(list, ",") {
		db, err := strconv.ParseInt(text, 10, 32)
		switch {
		case errors.Is(err, strconv.ErrRange), db < 0, len(databases) == maxRules:
			return errDatabase
		case err != nil:
			return errSyntax
		}
		databases = append(databases, int(db))
	}
	slices.Sort(databases)
	s.databases = slices.Compact(databases)
	s.limitsDatabases = true
	return nil
}

// addKeys applies a ~pattern, %R~pattern, %W~pattern or %RW~pattern rule.
func (e *editor) addKeys(s *selector, rule string) error {
	if s.allKeys && !e.lenient {
		return errAfterKey
	}
	head, text, _ := strings.Cut(rule, "~")
	var use KeyUse
	// A plain ~pattern is short for %RW~pattern. The [1:] skips the percent sign.
	for _, c := range strings.ToUpper(cmp.Or(head, "%RW"))[1:] {
		switch c {
		case 'R':
			use |= UseRead
		case 'W':
			use |= UseWrite
		default:
			return errSyntax
		}
	}
	switch {
	case use == 0:
		return errSyntax
	case s.allKeys:
		// Ignore the redundant pattern. Redis produces such lines, for example by saving "%R~* ~a
		// %W~*" as "~* ~a".
		return nil
	}
	return e.addPattern(&s.keys, text, use)
}

// addPattern adds a pattern to list. If the list already contains the pattern, the permissions are
// merged.
func (e *editor) addPattern(list *[]pattern, text string, use KeyUse) error {
	if i := slices.IndexFunc(*list, func(p pattern) bool { return p.text == text }); i >= 0 {
		(*list)[i].use |= use
		return nil
	}
	p := pattern{text: text, use: use}
	decoded, prefix, isPrefix := decodePattern(text)
	if isPrefix {
		p.prefix = string(prefix)
		*list = append(*list, p)
		return nil
	}
	if err := e.charge(0, glob.PatternBytes(decoded)); err != nil {
		return err
	}
	compiled, err := glob.Compile(decoded)
	if err != nil {
		return constError(err.Text)
	}
	p.glob = compiled
	*list = append(*list, p)
	return nil
}

// applyToCommands applies a command rule such as +get, -config|set, +select|0 or -@admin. The rule
// must be in lowercase.
func (e *editor) applyToCommands(s *selector, rule string) error {
	allow := rule[0] == '+'
	name := rule[1:]
	var err error
	if category, ok := strings.CutPrefix(name, "@"); ok {
		err = e.putCategory(s, category, allow)
	} else {
		err = e.putCommand(s, name, allow)
	}
	if err == errUnknown && (e.anyName || IsAbsent(name)) {
		err = nil
	}
	if err != nil {
		return err
	}
	// Remove any earlier rules that this rule completely overrides. For example, -config overrides
	// both +config and +config|get, and a rule for @all overrides everything.
	s.commandRules = slices.DeleteFunc(s.commandRules, func(earlier string) bool {
		rest, same := strings.CutPrefix(earlier[1:], name)
		return name == "@all" || (same && (rest == "" || rest[0] == '|'))
	})
	s.commandRules = append(s.commandRules, rule)
	return nil
}

// putCategory allows or denies all the commands in a category.
func (e *editor) putCategory(s *selector, name string, allow bool) error {
	members := e.commands.categories[name]
	if members == nil {
		return errUnknown
	}
	s.put(members, allow)
	return nil
}

// putCommand allows or denies a command and all its subcommands. If name has the form command|arg
// and is not a subcommand, it allows the command with that first argument only.
func (e *editor) putCommand(s *selector, name string, allow bool) error {
	if spec := e.commands.Find(name); spec != nil {
		var members commandSet
		members.add(spec)
		for _, sub := range spec.Subs {
			members.add(sub)
		}
		s.put(&members, allow)
		return nil
	}
	sep := strings.LastIndexByte(name, '|')
	// A first argument can only be allowed. There is no rule such as -select|0.
	if sep < 0 || !allow {
		return errUnknown
	}
	spec := e.commands.Find(name[:sep])
	arg := name[sep+1:]
	switch {
	case spec == nil:
		return errUnknown
	case spec.Parent != nil:
		return errFirstArg
	case arg == "":
		return errSyntax
	// The command has subcommands, so arg is a misspelled subcommand rather than a first argument.
	case len(spec.Subs) > 0:
		return errUnknown
	}
	if allowed := (firstArg{spec, arg}); !slices.Contains(s.firstArgs, allowed) {
		s.firstArgs = append(s.firstArgs, allowed)
	}
	return nil
}

// put allows or denies the given commands regardless of their arguments, replacing any
// first-argument rules for them.
func (s *selector) put(members *commandSet, allow bool) {
	s.commands.put(members, allow)
	s.firstArgs = slices.DeleteFunc(s.firstArgs, func(f firstArg) bool { return members.has(f.spec) })
}
