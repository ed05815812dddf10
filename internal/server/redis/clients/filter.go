package clients

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// condition is one condition of CLIENT LIST or CLIENT KILL.
type condition func(c *Entry) bool

// Filter chooses connections. Every condition must hold.
type Filter struct {
	conditions []condition
	skipMe     string // yes, no or "" if it is not said
}

func (f *Filter) add(holds condition) {
	f.conditions = append(f.conditions, holds)
}

// Matches reports whether a client meets all conditions.
func (f *Filter) Matches(c *Entry) bool {
	for _, holds := range f.conditions {
		if !holds(c) {
			return false
		}
	}
	return true
}

// Scope is what the conditions of CLIENT LIST and CLIENT KILL refer to.
type Scope struct {
	Now     int64  // unix ms
	Self    uint64 // ID of the client that has sent the command
	HasUser func(name string) bool
	badID   *resp.Error
}

var (
	errListedID = resp.Err("Invalid client ID")
	errKilledID = resp.Err("client-id should be greater than 0")
)

// ParseKill parses the arguments after CLIENT KILL. A single one is an address, and may be the client's own.
// Conditions exclude the client itself, unless they have SKIPME no.
func ParseKill(args [][]byte, x Scope) (f Filter, err *resp.Error) {
	if len(args) == 1 {
		f.add(func(c *Entry) bool { return session.FormatAddr(c.Remote) == string(args[0]) })
		return f, nil
	}
	x.badID = errKilledID
	f, err = x.parse(args)
	if f.skipMe == "" {
		f.add(func(c *Entry) bool { return c.ID != x.Self })
	}
	return f, err
}

// parse parses conditions, which are the same for CLIENT LIST and CLIENT KILL.
func (x *Scope) parse(args [][]byte) (f Filter, err *resp.Error) {
	for len(args) > 0 {
		if len(args) == 1 {
			return f, request.ErrSyntax
		}
		word := strings.ToLower(string(args[0]))
		value := string(args[1])
		name, negated := strings.CutPrefix(word, "not-")
		var holds condition
		took := 2
		switch {
		case word == "skipme":
			f.skipMe = strings.ToLower(value)
			if f.skipMe != "yes" && f.skipMe != "no" {
				return f, request.ErrSyntax
			}
			skip := f.skipMe == "yes"
			holds = func(c *Entry) bool { return !skip || c.ID != x.Self }
		case word == "maxage", word == "idle":
			holds, err = x.parseAge(word, args[1])
		case name == "id":
			holds, took, err = x.parseIDs(args)
		case name == "db":
			holds, err = parseDatabaseCondition(strings.ToUpper(word), args[1])
		case name == "flags", name == "capa":
			holds, err = parseLetters(name, negated, value)
		default:
			holds, err = x.parseText(name, value)
		}
		if err != nil {
			return f, err
		}
		f.add(func(c *Entry) bool { return holds(c) != negated })
		args = args[took:]
	}
	return f, nil
}

// parseText parses a condition that compares one field of a client with a text.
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
	// An empty text matches nobody. Otherwise an unset variable in a script would kill all clients without a name.
	return func(c *Entry) bool { return value != "" && field(c) == value }, nil
}

// parseAge parses the seconds after MAXAGE or IDLE.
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

// parseIDs parses ID and the numbers after it.
func (x *Scope) parseIDs(args [][]byte) (holds condition, took int, err *resp.Error) {
	wanted := map[uint64]bool{}
	for took = 1; took < len(args); took++ {
		id, ok := resp.ParseInt(args[took])
		if took > 1 && !ok {
			break
		}
		if !ok || id < 1 {
			return nil, 0, x.badID
		}
		wanted[uint64(id)] = true
	}
	return func(c *Entry) bool { return wanted[c.ID] }, took, nil
}

func parseDatabaseCondition(name string, arg []byte) (condition, *resp.Error) {
	db, ok := resp.ParseInt(arg)
	switch {
	case !ok:
		return nil, resp.Errf("%s is not an integer or out of range", name)
	case db < 0 || db >= database.Count:
		return nil, resp.Errf("%s number should be between 0 and %d", name, database.Count-1)
	}
	return func(c *Entry) bool { return c.Database == int(db) }, nil
}

// parseLetters parses the letters after FLAGS or CAPA. A client must have all of them.
func parseLetters(name string, negated bool, letters string) (condition, *resp.Error) {
	known := "OSMPxbtRBdcuAUreTIiEN"
	field := (*Entry).flags
	if name == "capa" {
		known = "r"
		field = (*Entry).capabilities
	}
	if strings.Trim(letters, known) != "" {
		filter := "provided"
		if negated {
			filter = "NOT-" + strings.ToUpper(name)
		}
		return nil, resp.Errf("Unknown %s found in the %s filter: %s", name, filter, letters)
	}
	return func(c *Entry) bool { return letters != "" && strings.Trim(letters, field(c)) == "" }, nil
}
