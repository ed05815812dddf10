package auth

import (
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// AnyDatabase lets Authorize skip the database of a command without keys.
const AnyDatabase = -1

// Authorize returns a *Denial if the user may not run a command. args have passed Resolve, and have stored
// keys. db is the selected database. Authorize allocates only for a Denial, or to find the keys.
func (u *User) Authorize(spec *command.Spec, args [][]byte, db int) error {
	if u != nil && u.allowsOneKey(spec, args) {
		return nil
	}
	return u.authorizeBySelectors(spec, args, db)
}

// authorizeBySelectors is Authorize for any command.
func (u *User) authorizeBySelectors(spec *command.Spec, args [][]byte, db int) error {
	if u == nil {
		u = &User{}
	}
	for ; u != nil; u = u.also {
		if u.all || spec.CheckedAs().Flags&command.FlagNoAuth != 0 {
			continue
		}
		if r := u.refusal(spec, args, db); r.reason != permitted {
			return r.denial(u.Name, spec, args)
		}
	}
	return nil
}

// refusal is why a selector does not allow a command.
type refusal struct {
	reason Reason
	place  int    // of the key or channel among the others
	object []byte // the key, pattern or channel
	db     int    // for NoDatabase; AnyDatabase: the command's name describes it
	sort   bool   // object is a pattern of SORT
}

// refusal returns the refusal of the selector that comes closest to allowing a command.
func (u *User) refusal(spec *command.Spec, args [][]byte, db int) refusal {
	best := refusal{reason: NoCommand}
	for i, s := range u.selectors {
		r := s.check(spec, args, db)
		switch {
		case r.reason == permitted:
			return r
		case i == 0, r.reason > best.reason, r.reason == best.reason && r.place > best.place:
			best = r
		}
	}
	return best
}

func (r refusal) denial(user string, spec *command.Spec, args [][]byte) *Denial {
	d := &Denial{Reason: r.reason, User: user, Command: spec.CheckedAs().FullName(), Object: string(r.object)}
	switch {
	case r.reason == NoDatabase && r.db != AnyDatabase:
		d.Object = strconv.Itoa(r.db)
	case r.reason == NoDatabase, r.reason == NoCommand:
		d.Object = d.Command
	case r.sort:
		d.option = "BY"
		for i := 2; i < len(args); i++ {
			if string(args[i]) == d.Object && resp.EqualFold(args[i-1], "get") {
				d.option = "GET"
			}
		}
	}
	return d
}

func (s *selector) check(spec *command.Spec, args [][]byte, db int) refusal {
	var keys command.KeyList
	// The commands inside VEGA EXEC and VEGA AS have checks of their own.
	if spec.Kind != command.KindEngine || spec.Parent == nil {
		keys = spec.KeysOf(args)
	}
	if s.limitsDatabases {
		if refused, ok := s.checkDatabases(spec, args, &keys, db); !ok {
			return refusal{reason: NoDatabase, db: refused}
		}
	}
	if !s.mayRun(spec.CheckedAs(), args) {
		return refusal{reason: NoCommand}
	}
	for i := range keys.Len() {
		if s.reserves(keys.At(i)) {
			return refusal{reason: NoKey, place: i, object: []byte(database.IndexKeyName)}
		}
	}
	if !s.allKeys {
		for i := range keys.Len() {
			if _, key := database.Split(keys.At(i)); !s.allowsKeyOf(spec, args, i, key) {
				return refusal{reason: NoKey, place: i, object: key}
			}
		}
		// Any key may match a pattern.
		if patterns := spec.PatternsOf(args); len(patterns) > 0 && !s.allowsPrefix(nil, UseRead) {
			return refusal{reason: NoKey, place: keys.Len(), object: patterns[0], sort: true}
		}
	}
	if spec.FindChannels != nil {
		for i, name := range spec.FindChannels(args) {
			if !s.allowsChannel(name, spec.Tag == command.TagPSubscribe) {
				return refusal{reason: NoChannel, place: i, object: name}
			}
		}
	}
	return refusal{}
}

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

// checkDatabases returns false if a command uses a database that the selector lacks. refused is that
// database if the arguments name it, and otherwise AnyDatabase.
func (s *selector) checkDatabases(
	spec *command.Spec, args [][]byte, keys *command.KeyList, selected int,
) (refused int, ok bool) {
	for _, arg := range namedDatabases(spec, args) {
		// The command itself reports an invalid number.
		if n, ok := resp.ParseInt(arg); ok && n >= 0 && n < database.Count && !s.allowsDatabase(int(n)) {
			return int(n), false
		}
	}
	for i := range keys.Len() {
		db, _ := database.Split(keys.At(i))
		switch {
		case s.allowsDatabase(db):
		case i > 0 && db != selected:
			return db, false
		default:
			return AnyDatabase, false
		}
	}
	switch {
	case keys.Len() > 0, spec.Tag == command.TagSwapDB:
	case spec.Tag == command.TagFlushAll:
		return AnyDatabase, s.allowsAllDatabases()
	case spec.IsScript(): // without keys, the number of keys has the database
		db, _ := database.Split(args[2])
		return AnyDatabase, s.allowsDatabase(db)
	case selected != AnyDatabase && (spec.InCategory("keyspace") || spec.IsSearch()):
		return AnyDatabase, s.allowsDatabase(selected)
	}
	return AnyDatabase, true
}

// namedDatabases returns the arguments that are numbers of databases.
func namedDatabases(spec *command.Spec, args [][]byte) [][]byte {
	if spec.FindDatabases == nil {
		return nil
	}
	return spec.FindDatabases(args)
}
