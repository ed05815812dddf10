package auth

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
)

// This file implements the authorization fast path for commands with a single key, which make up
// most requests. The key patterns from all of a user's selectors (its independent sets of
// permissions) are flattened into one list of "quick" patterns, and each pattern is stored with the
// commands and databases that it permits. The list never allows anything that the selectors would
// deny, but it may miss requests that they allow. Those requests fall back to the full check.
//
// A key is matched in two steps. Begins cheaply compares the start of the key with the start of the
// pattern. If that is not enough to decide the match (see glob.Pattern.Decided), MatchRest checks
// the rest.

// quickPattern is a key pattern together with the databases (a bit mask) and the single-key
// commands that it permits. The high databases share one bit, which is set if all are permitted.
type quickPattern struct {
	glob.Pattern // embedded by value to avoid a pointer load
	databases    uint32
	commands     *commandSet
}

// deriveQuickPatterns builds u.quick and u.quickCommands from the user's selectors.
func (u *User) deriveQuickPatterns() {
	for _, s := range u.selectors {
		// Copy the single-key command sets, one for each combination of key permissions, and keep
		// only the commands that this selector allows.
		commands := s.table.oneKey
		for i := range commands {
			commands[i].intersect(&s.commands)
		}
		u.quickCommands.put(&commands[readWrite], true)
		var databases uint32
		for db := range database.Low {
			if s.allowsDatabase(db) {
				databases |= 1 << db
			}
		}
		if s.allowsAllDatabases() {
			databases |= 1 << database.Low
		}
		for i := range s.keys {
			p := &s.keys[i]
			u.quick = append(u.quick, quickPattern{*p.compiled(), databases, &commands[p.use]})
		}
	}
}

// AllowsOnFastPath is a cheaper alternative to Authorize for hot paths. It returns true for most
// permitted commands that have a single key in database 0. A false result is inconclusive, and the
// caller must then call Authorize. u must not be nil.
func (u *User) AllowsOnFastPath(spec *command.Spec, args [][]byte) bool {
	if len(args) < 2 {
		return false
	}
	key := args[1]
	head := glob.Head(key)
	// head holds the first bytes of the key, with the first one in the lowest byte. A leading zero
	// byte may be the start of another database's prefix. The index key is reserved for
	// administrators, so it needs the full check too.
	if byte(head) == 0 || string(key) == database.IndexKeyName {
		return false
	}
	for i := range u.quick {
		r := &u.quick[i]
		// Bit 0 of the mask stands for database 0.
		if r.Begins(key, head) && r.databases&1 != 0 && r.commands.has(spec) {
			// Return even if MatchRest fails. Continuing the loop after a call would force the
			// compiler to save registers, which adds 35 instructions regardless of the pattern.
			return r.Decided || r.MatchRest(key)
		}
	}
	return false
}

// allowsOneKey is like AllowsOnFastPath but handles every database, and tries the remaining
// patterns if MatchRest fails.
func (u *User) allowsOneKey(spec *command.Spec, args [][]byte) bool {
	if !u.quickCommands.has(spec) {
		return false
	}
	db, key := database.Split(args[1])
	if string(key) == database.IndexKeyName {
		return false
	}
	db = min(db, database.Low)
	head := glob.Head(key)
	for i := range u.quick {
		r := &u.quick[i]
		// Test bit db of the mask. The &31 does not change a valid database number, but spares the
		// compiler a range check on the shift.
		if r.Begins(key, head) && r.databases>>(db&31)&1 != 0 && r.commands.has(spec) &&
			(r.Decided || r.MatchRest(key)) {
			return true
		}
	}
	return false
}
