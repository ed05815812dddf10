package server

import (
	"bytes"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Other nodes execute the requests of the proxy port. They trust the node that forwards them, which
// has checked the user's rights. But the commands and keys of a script are only known where it runs.
// So the request contains the user's rights:
//
//	VEGA AS write 2 shop: cart: EVAL "return redis.call('GET', KEYS[1])" 1 shop:1
//
// An administrator has no prefixes. Its name and address take their place, for the audit log:
//
//	VEGA AS admin 2 ops 10.0.0.7:50112 EVAL "return redis.call('FLUSHALL')" 0

// forwardable returns the arguments with which another node executes a script, VEGA EXEC or
// VEGA COMMIT for the session's user.
func (s *Session) forwardable(args [][]byte) [][]byte {
	if !s.login.required {
		return args
	}
	user := s.login.user
	if restrictedBefore(args) > 0 { // VEGA AS cannot be nested, so the two sets of rights become one
		if user.MayAdmin() && !resp.EqualFold(args[2], "admin") {
			return args
		}
		narrowed, _, inner, err := restrict(s.srv.table, user, args)
		if err == nil {
			user, args = narrowed, inner
		}
	}
	role, words := "none", [][]byte(nil) // a removed user: the node refuses this role
	switch {
	case user.MayAdmin() && s.srv.hasNode() && !s.srv.local.State.MayNameClients():
		return args
	case user.MayAdmin():
		role, words = user.Role.String(), [][]byte{[]byte(user.Name), []byte(shownAddr(s.remote))}
	case user.MayRead():
		role, words = user.Role.String(), user.Prefixes
	}
	all := make([][]byte, 0, 4+len(words)+len(args))
	all = append(all, []byte("vega"), []byte("as"), []byte(role), strconv.AppendInt(nil, int64(len(words)), 10))
	return append(append(all, words...), args...)
}

// runsCommands reports whether a command is a script, VEGA EXEC, VEGA COMMIT or VEGA AS.
func runsCommands(spec *command.Spec) bool {
	return spec.Kind == command.KindScript && spec.Keyed() && spec.Name != "migrate"
}

var errNotRestricted = &resp.Error{Code: "ERR", Text: "VEGA AS needs a role, the number of key prefixes, the prefixes, and a script or VEGA EXEC"}

// restrict decodes the arguments of VEGA AS. by is the user who sent the command, or nil if the server
// has no users. The returned user never has a right that by lacks.
func restrict(table *command.Table, by *auth.User, args [][]byte) (user *auth.User, spec *command.Spec, inner [][]byte, err error) {
	at := command.Restricted(args)
	role, err := auth.ParseRole(string(bytes.ToLower(args[2])))
	if at == 0 || err != nil || role == auth.Admin && at != 4 && claimedOrigin(args) == nil {
		return nil, nil, nil, errNotRestricted
	}
	user = &auth.User{Name: "restricted", Role: role}
	if role != auth.Admin {
		user.Prefixes = args[4:at]
	}
	if by != nil {
		if user = by.Narrow(user); user == nil {
			return nil, nil, nil, ErrNoPerm
		}
	}
	spec, err = table.Resolve(args[at:])
	if err == nil && (!runsCommands(spec) || spec.FullName() == "vega|as") {
		err = errNotRestricted
	}
	return user, spec, args[at:], err
}

// claimedOrigin returns the user and the address in the arguments of VEGA AS, or nil.
func claimedOrigin(args [][]byte) []string {
	if !resp.EqualFold(args[2], "admin") || command.Restricted(args) != 6 {
		return nil
	}
	return []string{string(args[4]), string(args[5])}
}
