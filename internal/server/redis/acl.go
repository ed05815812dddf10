package redis

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file contains the table of ACL subcommands and implements the read-only ones. See
// acl_change.go for the subcommands that modify users, and acl_log.go for ACL LOG.

// aclHandlers returns the handlers of the ACL subcommands.
func aclHandlers() map[string]handler {
	listing := func(text func(*auth.User) string) handler {
		return func(s *frontEnd, _ call) {
			users := s.shared.Users.All()
			s.out.Array(len(users))
			for _, u := range users {
				s.out.BulkString(text(u))
			}
		}
	}
	return map[string]handler{
		"acl|whoami": func(s *frontEnd, _ call) {
			// The user is nil if it was deleted earlier in the same transaction.
			s.out.BulkString(cmp.Or(s.conn.Login.User, &auth.User{}).Name)
		},
		"acl|users":   listing(func(u *auth.User) string { return u.Name }),
		"acl|list":    listing((*auth.User).Line),
		"acl|getuser": handleACLGetUser,
		"acl|cat":     handleACLCat,
		"acl|dryrun":  handleACLDryRun,
		"acl|log":     handleACLLog,
		"acl|genpass": handleACLGenPass,
		"acl|load":    handleACLLoad,
		"acl|setuser": handleACLSetUser,
		"acl|deluser": handleACLDelUser,
		"acl|save":    handleACLSave,
	}
}

func errACLArguments(args [][]byte) *resp.Error {
	return resp.Errf("unknown subcommand or wrong number of arguments for '%s'. Try ACL HELP.", args[1])
}

// parseACLNumber parses the optional numeric argument of an ACL subcommand, and returns
// defaultValue if it is absent.
func parseACLNumber(args [][]byte, defaultValue int64) (int64, *resp.Error) {
	switch {
	case len(args) == 2:
		return defaultValue, nil
	case len(args) > 3:
		return 0, errACLArguments(args)
	}
	n, ok := resp.ParseInt(args[2])
	if !ok {
		return 0, request.ErrNotInteger
	}
	return n, nil
}

// handleACLGetUser executes ACL GETUSER. The reply includes Valkey's "databases" field, placed so
// that it does not confuse Redis clients: it comes last, and it appears in selectors only if the
// user is restricted to certain databases.
func handleACLGetUser(s *frontEnd, cmd call) {
	u := s.shared.Users.Find(string(cmd.args[2]))
	w := s.out
	if u == nil {
		w.Null()
		return
	}
	d := u.Describe()
	// Selectors[0] holds the user's main rules, which are reported at the top level. Only the
	// others are listed under "selectors".
	limited := slices.ContainsFunc(d.Selectors, func(r auth.Permissions) bool {
		return r.Databases != auth.AllDatabases
	})
	writeSelectors := func() {
		w.Array(len(d.Selectors) - 1)
		for _, r := range d.Selectors[1:] {
			fields := fieldsOf(r)
			if limited {
				fields = append(fields, "databases", r.Databases)
			}
			w.Pairs(fields...)
		}
	}
	root := d.Selectors[0]
	fields := append([]any{"flags", resp.Set(d.Flags), "passwords", d.Passwords}, fieldsOf(root)...)
	w.Pairs(append(fields, "selectors", writeSelectors, "databases", root.Databases)...)
}

// fieldsOf returns a selector's rules as the alternating names and values that ACL GETUSER reports.
func fieldsOf(r auth.Permissions) []any {
	return []any{
		"commands", strings.Join(r.Commands, " "),
		"keys", strings.Join(r.Keys, " "),
		"channels", strings.Join(r.Channels, " "),
	}
}

func handleACLCat(s *frontEnd, cmd call) {
	if len(cmd.args) > 3 {
		s.out.Error(errACLArguments(cmd.args))
		return
	}
	names := s.shared.Commands.Categories()
	if len(cmd.args) > 2 {
		var known bool
		if names, known = s.shared.Commands.NamesInCategory(strings.ToLower(string(cmd.args[2]))); !known {
			s.out.Errf("Unknown category '%s'", cmd.args[2])
			return
		}
	}
	s.out.Strings(names)
}

// handleACLDryRun executes ACL DRYRUN, which checks whether a user may run a command without
// running it. As in Redis, a denial is returned as a bulk string rather than as an error.
func handleACLDryRun(s *frontEnd, cmd call) {
	u := s.shared.Users.Find(string(cmd.args[2]))
	if u == nil {
		s.out.Errf("User '%s' not found", cmd.args[2])
		return
	}
	args := slices.Clone(cmd.args[3:])
	spec, err := s.shared.Commands.Resolve(args)
	// An unknown command or subcommand gets DRYRUN's own error. Other problems, such as a wrong
	// argument count, get the usual one.
	switch topLevel := s.shared.Commands.Lookup(args[0]); {
	case topLevel == nil, len(topLevel.Subs) > 0 && len(args) > 1 && topLevel.Sub(args[1]) == nil:
		s.out.Errf("Command '%s' not found", args[0])
		return
	case err != nil:
		request.WriteError(s.out, err)
		return
	}
	// Convert the keys to their stored form, as if the command had been sent in the current
	// database.
	keyspace := request.Keyspace{Database: s.Database, Limit: s.Limit}
	keyspace.StoreKeys(spec, args)
	if denial, ok := errors.AsType[*auth.Denial](u.Authorize(spec, args, s.Database)); ok {
		s.out.BulkString(denial.Explain())
		return
	}
	s.out.OK()
}

// handleACLGenPass executes ACL GENPASS. The number of bits is rounded up to whole hexadecimal
// digits.
func handleACLGenPass(s *frontEnd, cmd call) {
	bits, err := parseACLNumber(cmd.args, 256)
	if err != nil {
		s.out.Error(err)
		return
	}
	if bits <= 0 || bits > 4096 {
		s.out.Errf(
			"ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
		return
	}
	// Each hexadecimal digit holds 4 bits.
	s.out.BulkString(session.RandomHex(int(bits+3) / 4))
}
