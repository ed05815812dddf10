package auth

import (
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file decides whether a user may run a Redis command. A user has one or more selectors, each
// a set of commands with the keys, channels and databases that they may access. A command is
// allowed if a single selector allows all of it.

// AnyDatabase can be passed to Authorize to skip the database check for commands that have no keys.
const AnyDatabase = -1

// Authorize returns nil if the user may run the command, and a *Denial otherwise. args must already
// have been validated by Resolve, and its keys must be stored keys (with their database prefix). db
// is the selected database. Authorize allocates only to build a Denial or to locate the keys.
func (u *User) Authorize(spec *command.Spec, args [][]byte, db int) error {
	if u != nil && u.allowsOneKey(spec, args) {
		return nil
	}
	return u.authorizeBySelectors(spec, args, db)
}

// authorizeBySelectors is the general case of Authorize, used when the single-key fast path does
// not allow the command.
func (u *User) authorizeBySelectors(spec *command.Spec, args [][]byte, db int) error {
	if u == nil {
		u = &User{}
	}
	// A user returned by Narrow is a chain of users, all of which must allow the command.
	for ; u != nil; u = u.also {
		// Commands that work before login, such as AUTH, are allowed for every user. CheckedAs
		// returns the command whose permissions apply to this one.
		if u.all || spec.CheckedAs().Flags&command.FlagNoAuth != 0 {
			continue
		}
		if r := u.bestRejection(spec, args, db); r.reason != permitted {
			return r.denial(u.Name, spec, args)
		}
	}
	return nil
}

// rejection describes why a selector does not allow a command. The zero value means that the
// command is allowed.
type rejection struct {
	reason Reason
	index  int    // position among the command's keys or channels
	object []byte // the offending key, pattern or channel
	// db is the offending database if reason is NoDatabase. It is AnyDatabase if the error should
	// name the command instead.
	db   int
	sort bool // object is a SORT pattern
}

// bestRejection checks the command against each of the user's selectors. It returns the zero
// rejection if any selector allows the command. Otherwise it returns the rejection from the
// selector that came closest to allowing it.
func (u *User) bestRejection(spec *command.Spec, args [][]byte, db int) rejection {
	best := rejection{reason: NoCommand}
	for i, s := range u.selectors {
		r := s.check(spec, args, db)
		switch {
		case r.reason == permitted:
			return r
		// A selector came closer if it failed at a later check, or at a later key or channel within
		// the same check.
		case i == 0, r.reason > best.reason, r.reason == best.reason && r.index > best.index:
			best = r
		}
	}
	return best
}

// denial converts the rejection into the error that is returned to the client.
func (r rejection) denial(user string, spec *command.Spec, args [][]byte) *Denial {
	d := &Denial{Reason: r.reason, User: user, Command: spec.CheckedAs().FullName(), Object: string(r.object)}
	switch {
	case r.reason == NoDatabase && r.db != AnyDatabase:
		d.Object = strconv.Itoa(r.db)
	case r.reason == NoDatabase, r.reason == NoCommand:
		d.Object = d.Command
	case r.sort:
		// Find out whether the denied pattern belongs to SORT's BY or GET option.
		d.option = "BY"
		for i := 2; i < len(args); i++ {
			if string(args[i]) == d.Object && resp.EqualFold(args[i-1], "get") {
				d.option = "GET"
			}
		}
	}
	return d
}

// check tests a command against one selector. It checks the databases, the command itself, the keys
// and the channels, in that order, and returns the first failure.
func (s *selector) check(spec *command.Spec, args [][]byte, db int) rejection {
	var keys command.KeyList
	// VEGA EXEC and VEGA COMMIT wrap other commands, whose keys are checked separately.
	if spec.Kind != command.KindEngine || spec.Parent == nil {
		keys = spec.KeysOf(args)
	}
	if s.limitsDatabases {
		if denied, ok := s.checkDatabases(spec, args, &keys, db); !ok {
			return rejection{reason: NoDatabase, db: denied}
		}
	}
	if !s.mayRun(spec.CheckedAs(), args) {
		return rejection{reason: NoCommand}
	}
	for i := range keys.Len() {
		// Only administrators may access the key that holds the search index definitions, whatever
		// the patterns say.
		if s.reserves(keys.At(i)) {
			return rejection{reason: NoKey, index: i, object: []byte(database.IndexKeyName)}
		}
	}
	if !s.allKeys {
		for i := range keys.Len() {
			if _, key := database.Split(keys.At(i)); !s.allowsKeyOf(spec, args, i, key) {
				return rejection{reason: NoKey, index: i, object: key}
			}
		}
		// A SORT pattern can refer to any key, so it requires read access to all keys.
		if patterns := spec.PatternsOf(args); len(patterns) > 0 && !s.allowsPrefix(nil, UseRead) {
			return rejection{reason: NoKey, index: keys.Len(), object: patterns[0], sort: true}
		}
	}
	if spec.FindChannels != nil {
		for i, name := range spec.FindChannels(args) {
			isReserved := spec.Has(command.Publishes) && s.reservesChannel(name)
			if isReserved || !s.allowsChannel(name, spec.Tag == command.TagPSubscribe) {
				return rejection{reason: NoChannel, index: i, object: name}
			}
		}
	}
	return rejection{}
}

// mayRun reports whether the selector allows the command, either outright or with this particular
// first argument.
func (s *selector) mayRun(spec *command.Spec, args [][]byte) bool {
	if s.commands.has(spec) {
		return true
	}
	for _, f := range s.firstArgs {
		if f.spec.ID == spec.ID && len(args) > 1 && resp.EqualFold(args[1], f.arg) {
			return true
		}
	}
	return false
}

// checkDatabases reports whether the selector allows every database that the command accesses. If
// it does not, denied is the offending database when the arguments name it explicitly, and
// AnyDatabase otherwise.
func (s *selector) checkDatabases(
	spec *command.Spec, args [][]byte, keys *command.KeyList, selected int,
) (denied int, ok bool) {
	for _, arg := range namedDatabases(spec, args) {
		// Ignore invalid numbers, which the command itself reports.
		if n, ok := resp.ParseInt(arg); ok && n >= 0 && n < database.Max && !s.allowsDatabase(int(n)) {
			return int(n), false
		}
	}
	for i := range keys.Len() {
		db, _ := database.Split(keys.At(i))
		switch {
		case s.allowsDatabase(db):
		// A later key in another database, as in COPY with the DB option, was named explicitly.
		case i > 0 && db != selected:
			return db, false
		default:
			return AnyDatabase, false
		}
	}
	switch {
	// The loops above have checked every database that these commands access.
	case keys.Len() > 0, spec.Tag == command.TagSwapDB:
	case spec.Tag == command.TagFlushAll:
		return AnyDatabase, s.allowsAllDatabases()
	case spec.IsScript():
		// A script without keys carries its database prefix on the numkeys argument.
		db, _ := database.Split(args[2])
		return AnyDatabase, s.allowsDatabase(db)
	case selected != AnyDatabase && (spec.InCategory("keyspace") || spec.IsSearch()):
		return AnyDatabase, s.allowsDatabase(selected)
	}
	return AnyDatabase, true
}

// namedDatabases returns the arguments that are database numbers.
func namedDatabases(spec *command.Spec, args [][]byte) [][]byte {
	if spec.FindDatabases == nil {
		return nil
	}
	return spec.FindDatabases(args)
}
