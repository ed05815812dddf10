package clients

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// condition is a single test in a Filter, such as "USER ann".
type condition func(c *Entry) bool

// Filter selects connections for CLIENT LIST or CLIENT KILL. A connection must satisfy all of the
// filter's conditions.
type Filter struct {
	conditions []condition
	skipMe     string // "yes", "no", or "" if SKIPME was not given
}

func (f *Filter) add(cond condition) {
	f.conditions = append(f.conditions, cond)
}

// Matches reports whether c satisfies all conditions.
func (f *Filter) Matches(c *Entry) bool {
	for _, cond := range f.conditions {
		if !cond(c) {
			return false
		}
	}
	return true
}

// Scope is the context in which a filter is parsed and evaluated.
type Scope struct {
	Now       int64  // in Unix milliseconds
	Self      uint64 // ID of the client that sent the command
	HasUser   func(name string) bool
	Databases *database.Limit
	// badID is the error for an invalid client ID. Redis words it differently for CLIENT LIST and
	// CLIENT KILL.
	badID *resp.Error
}

var (
	errListInvalidID = resp.Err("Invalid client ID")
	errKillInvalidID = resp.Err("client-id should be greater than 0")
)

// ParseKill parses the arguments that follow CLIENT KILL. A single argument is an address, which
// may be the caller's own. Otherwise the arguments are conditions, and the filter excludes the
// calling client unless they include "SKIPME no".
func ParseKill(args [][]byte, x Scope) (f Filter, err *resp.Error) {
	if len(args) == 1 {
		f.add(func(c *Entry) bool { return session.FormatAddr(c.Remote) == string(args[0]) })
		return f, nil
	}
	x.badID = errKillInvalidID
	f, err = x.parse(args)
	if f.skipMe == "" {
		f.add(func(c *Entry) bool { return c.ID != x.Self })
	}
	return f, err
}

// parse parses a list of conditions. Each one is a keyword followed by its value, and the prefix
// "NOT-" negates most keywords. CLIENT LIST and CLIENT KILL share this syntax.
func (x *Scope) parse(args [][]byte) (f Filter, err *resp.Error) {
	for len(args) > 0 {
		if len(args) == 1 {
			return f, request.ErrSyntax
		}
		keyword := strings.ToLower(string(args[0]))
		value := string(args[1])
		name, negated := strings.CutPrefix(keyword, "not-")
		var cond condition
		consumed := 2
		switch {
		case keyword == "skipme":
			f.skipMe = strings.ToLower(value)
			if f.skipMe != "yes" && f.skipMe != "no" {
				return f, request.ErrSyntax
			}
			skip := f.skipMe == "yes"
			cond = func(c *Entry) bool { return !skip || c.ID != x.Self }
		case keyword == "maxage", keyword == "idle":
			cond, err = x.parseAge(keyword, args[1])
		case name == "id":
			cond, consumed, err = x.parseIDs(args)
		case name == "db":
			cond, err = parseDatabaseCondition(strings.ToUpper(keyword), args[1], x.Databases.Count())
		case name == "flags", name == "capa":
			cond, err = parseLetters(name, negated, value)
		default:
			cond, err = x.parseText(name, value)
		}
		if err != nil {
			return f, err
		}
		f.add(func(c *Entry) bool { return cond(c) != negated })
		args = args[consumed:]
	}
	return f, nil
}

// parseText parses a condition that compares one of a client's fields with a string.
func (x *Scope) parseText(name, value string) (condition, *resp.Error) {
	var field func(c *Entry) string
	switch name {
	case "type":
		kind, known := clientTypes[strings.ToLower(value)]
		if !known {
			return nil, resp.Errf("Unknown client type '%s'", value)
		}
		field = (*Entry).kind
		value = kind
	case "user":
		if !x.HasUser(value) {
			return nil, resp.Errf("No such user '%s'", value)
		}
		field = func(c *Entry) string { return c.User }
	case "addr":
		field = func(c *Entry) string { return session.FormatAddr(c.Remote) }
	case "laddr":
		field = func(c *Entry) string { return session.FormatAddr(c.Local) }
	case "ip":
		field = func(c *Entry) string { return c.Remote.Addr().String() }
	case "name":
		field = func(c *Entry) string { return c.Name }
	case "lib-name":
		field = func(c *Entry) string { return c.LibName }
	case "lib-ver":
		field = func(c *Entry) string { return c.LibVersion }
	default:
		return nil, request.ErrSyntax
	}
	// An empty string matches no client. Otherwise, an unset variable in a script would kill every
	// unnamed client.
	return func(c *Entry) bool { return value != "" && field(c) == value }, nil
}

// parseAge parses the number of seconds that follows MAXAGE or IDLE. Both are lower bounds: as in
// Redis, MAXAGE selects the clients that are at least that old.
func (x *Scope) parseAge(name string, arg []byte) (condition, *resp.Error) {
	seconds, ok := resp.ParseInt(arg)
	switch {
	case !ok:
		return nil, resp.Errf("%s is not an integer or out of range", name)
	case seconds < 1:
		return nil, resp.Errf("%s should be greater than 0", name)
	case name == "idle":
		return func(c *Entry) bool { return (x.Now-c.LastActive)/1000 >= seconds }, nil
	}
	return func(c *Entry) bool { return (x.Now-c.OpenedAt)/1000 >= seconds }, nil
}

// parseIDs parses the keyword ID and the client IDs that follow it. It also returns the number of
// arguments consumed.
func (x *Scope) parseIDs(args [][]byte) (cond condition, consumed int, err *resp.Error) {
	ids := map[uint64]bool{}
	for consumed = 1; consumed < len(args); consumed++ {
		id, ok := resp.ParseInt(args[consumed])
		if consumed > 1 && !ok {
			break
		}
		if !ok || id < 1 {
			return nil, 0, x.badID
		}
		ids[uint64(id)] = true
	}
	return func(c *Entry) bool { return ids[c.ID] }, consumed, nil
}

func parseDatabaseCondition(name string, arg []byte, count int) (condition, *resp.Error) {
	db, ok := resp.ParseInt(arg)
	switch {
	case !ok:
		return nil, resp.Errf("%s is not an integer or out of range", name)
	case db < 0 || db >= int64(count):
		return nil, resp.Errf("%s number should be between 0 and %d", name, count-1)
	}
	return func(c *Entry) bool { return c.Database == int(db) }, nil
}

// parseLetters parses the letters that follow FLAGS or CAPA. A client matches only if it has every
// one of them.
func parseLetters(name string, negated bool, letters string) (condition, *resp.Error) {
	// All of Valkey's flag letters are accepted, although Entry.flags produces only some of them.
	known := "OSMPxbtRBdcuAUreTIiEN"
	field := (*Entry).flags
	if name == "capa" {
		known = "r"
		field = (*Entry).capabilities
	}
	// Trim returns "" exactly when every letter is in its second argument, so here and below it
	// serves as a subset test.
	if strings.Trim(letters, known) != "" {
		filter := "provided"
		if negated {
			filter = "NOT-" + strings.ToUpper(name)
		}
		return nil, resp.Errf("Unknown %s found in the %s filter: %s", name, filter, letters)
	}
	return func(c *Entry) bool { return letters != "" && strings.Trim(letters, field(c)) == "" }, nil
}
