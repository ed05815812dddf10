package auth

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
)

// Most requests have one key. For them, the patterns of all selectors of a user are in one list, each with
// the commands and databases for which it is enough. The list never allows more than the selectors do.

// quickRight is one pattern of keys.
type quickRight struct {
	glob.Pattern // a copy saves a load
	databases    uint32
	commands     *commandSet
}

func (u *User) deriveQuickRights() {
	for _, s := range u.selectors {
		commands := s.table.oneKey
		for i := range commands {
			commands[i].intersect(&s.commands)
		}
		u.quickCommands.put(&commands[readWrite], true)
		var databases uint32
		for db := range database.Count {
			if s.allowsDatabase(db) {
				databases |= 1 << db
			}
		}
		for i := range s.keys {
			p := &s.keys[i]
			u.quick = append(u.quick, quickRight{*p.compiled(), databases, &commands[p.use]})
		}
	}
}

// AllowsOnFastPath is a short form of Authorize for hot paths. It returns true for most allowed commands with one
// key in database 0. false means nothing. u must not be nil.
func (u *User) AllowsOnFastPath(spec *command.Spec, args [][]byte) bool {
	if len(args) < 2 {
		return false
	}
	key := args[1]
	head := glob.Head(key)
	if byte(head) == 0 || string(key) == database.IndexKeyName { // 0 may start the prefix of another database
		return false
	}
	for i := range u.quick {
		r := &u.quick[i]
		if r.Begins(key, head) && r.databases&1 != 0 && r.commands.has(spec) {
			// A way back into the loop would cost all patterns 35 instructions, to save registers.
			return r.Decided || r.MatchRest(key)
		}
	}
	return false
}

// allowsOneKey is AllowsOnFastPath for all databases. It also tries further patterns if MatchRest fails.
func (u *User) allowsOneKey(spec *command.Spec, args [][]byte) bool {
	if !u.quickCommands.has(spec) {
		return false
	}
	db, key := database.Split(args[1])
	if string(key) == database.IndexKeyName {
		return false
	}
	head := glob.Head(key)
	for i := range u.quick {
		r := &u.quick[i]
		if r.Begins(key, head) && r.databases>>(db&31)&1 != 0 && r.commands.has(spec) &&
			(r.Decided || r.MatchRest(key)) {
			return true
		}
	}
	return false
}
