package redis

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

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
			s.out.BulkString(cmp.Or(s.conn.Login.User, &auth.User{}).Name) // nil: removed during its EXEC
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

// handleACLGetUser adds Valkey's field databases where it disturbs no client of Redis: at the end, and in
// selectors only if the user is limited to databases.
func handleACLGetUser(s *frontEnd, cmd call) {
	u := s.shared.Users.Find(string(cmd.args[2]))
	w := s.out
	if u == nil {
		w.Null()
		return
	}
	d := u.Describe()
	limited := slices.ContainsFunc(d.Selectors, func(r auth.Rights) bool { return r.Databases != auth.AllDatabases })
	w.Map(7)
	w.BulkString("flags")
	w.Set(len(d.Flags))
	for _, flag := range d.Flags {
		w.BulkString(flag)
	}
	w.BulkString("passwords")
	w.Strings(d.Passwords)
	writeRights(w, d.Selectors[0])
	w.BulkString("selectors")
	w.Array(len(d.Selectors) - 1)
	for _, r := range d.Selectors[1:] {
		w.Map(3 + boolToInt(limited))
		writeRights(w, r)
		if limited {
			writeRules(w, "databases", r.Databases)
		}
	}
	writeRules(w, "databases", d.Selectors[0].Databases)
}

func writeRights(w *resp.Writer, r auth.Rights) {
	writeRules(w, "commands", r.Commands...)
	writeRules(w, "keys", r.Keys...)
	writeRules(w, "channels", r.Channels...)
}

func writeRules(w *resp.Writer, name string, rules ...string) {
	w.BulkString(name)
	w.BulkString(strings.Join(rules, " "))
}

func handleACLCat(s *frontEnd, cmd call) {
	if len(cmd.args) > 3 {
		s.out.Error(errACLArguments(cmd.args))
		return
	}
	names := s.shared.Table.Categories()
	if len(cmd.args) > 2 {
		var known bool
		if names, known = s.shared.Table.NamesInCategory(strings.ToLower(string(cmd.args[2]))); !known {
			s.out.Errf("Unknown category '%s'", cmd.args[2])
			return
		}
	}
	s.out.Strings(names)
}

func handleACLDryRun(s *frontEnd, cmd call) {
	u := s.shared.Users.Find(string(cmd.args[2]))
	if u == nil {
		s.out.Errf("User '%s' not found", cmd.args[2])
		return
	}
	asked := slices.Clone(cmd.args[3:])
	spec, err := s.shared.Table.Resolve(asked)
	switch known := s.shared.Table.Lookup(asked[0]); {
	case known == nil, len(known.Subs) > 0 && len(asked) > 1 && known.Sub(asked[1]) == nil:
		s.out.Errf("Command '%s' not found", asked[0])
		return
	case err != nil:
		request.WriteError(s.out, err)
		return
	}
	keyspace := request.Keyspace{Database: s.Database}
	keyspace.StoreKeys(spec, asked)
	if denial, ok := errors.AsType[*auth.Denial](u.Authorize(spec, asked, s.Database)); ok {
		s.out.BulkString(denial.Explain())
		return
	}
	s.out.OK()
}

func handleACLGenPass(s *frontEnd, cmd call) {
	if len(cmd.args) > 3 {
		s.out.Error(errACLArguments(cmd.args))
		return
	}
	bits := int64(256)
	if len(cmd.args) > 2 {
		n, ok := resp.ParseInt(cmd.args[2])
		if !ok {
			s.out.Error(request.ErrNotInteger)
			return
		}
		bits = n
	}
	if bits <= 0 || bits > 4096 {
		s.out.Errf(
			"ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
		return
	}
	random := make([]byte, (bits+7)/8)
	rand.Read(random) // never fails: see its documentation
	s.out.BulkString(hex.EncodeToString(random)[:(bits+3)/4])
}
