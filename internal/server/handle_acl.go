package server

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

func aclHandlers() map[string]handler {
	return map[string]handler{
		"acl|whoami": func(s *respSession, _ *command.Spec, _ [][]byte) { s.w.BulkString(s.login.user.Name) },
		"acl|users": func(s *respSession, _ *command.Spec, _ [][]byte) {
			users := s.srv.everyUser()
			s.w.Array(len(users))
			for i := range users {
				s.w.BulkString(users[i].Name)
			}
		},
		"acl|list": func(s *respSession, _ *command.Spec, _ [][]byte) {
			users := s.srv.everyUser()
			s.w.Array(len(users))
			for i := range users {
				r := s.srv.rulesOf(&users[i])
				s.w.BulkString(fmt.Sprintf("user %s %s %s %s %s", users[i].Name, strings.Join(r.flags, " "), r.keys, r.channels, r.commands))
			}
		},
		"acl|getuser": handleACLGetUser, "acl|cat": handleACLCat, "acl|dryrun": handleACLDryRun, "acl|log": handleACLLog, "acl|genpass": handleACLGenPass,
		"acl|load": handleACLLoad, "acl|setuser": handleACLSetUser, "acl|deluser": handleACLDelUser,
		"acl|save": func(s *respSession, _ *command.Spec, _ [][]byte) { s.w.OK() }, // every change is stored at once
	}
}

// everyUser returns all users, by name.
func (s *Server) everyUser() []auth.User {
	if s.users == nil {
		return []auth.User{*auth.Everybody()}
	}
	return s.users.All()
}

// aclRules describe a user's rights in the form of Redis.
type aclRules struct {
	flags                    []string
	commands, keys, channels string
}

func (s *Server) rulesOf(u *auth.User) (r aclRules) {
	r.flags, r.commands, r.keys, r.channels = []string{"on"}, "+@all", "~*", "&*"
	if s.users == nil {
		r.flags = append(r.flags, "nopass")
	}
	if !u.MayAdmin() {
		r.commands += " -@admin"
	}
	if !u.MayWrite() {
		r.commands += " -@write"
	}
	if !u.HasWholeRole() {
		r.commands = "-@all +@" + strings.Join(u.Categories, " +@")
	}
	if !u.AllKeys() {
		var keys, channels []string
		for _, prefix := range u.Prefixes {
			keys, channels = append(keys, "~"+string(prefix)+"*"), append(channels, "&"+string(prefix)+"*")
		}
		r.keys, r.channels = strings.Join(keys, " "), strings.Join(channels, " ")
	}
	return r
}

func (s *Server) userNamed(name string) *auth.User {
	users := s.everyUser()
	if i := slices.IndexFunc(users, func(u auth.User) bool { return u.Name == name }); i >= 0 {
		return &users[i]
	}
	return nil
}

func handleACLGetUser(s *respSession, _ *command.Spec, args [][]byte) {
	u := s.srv.userNamed(string(args[2]))
	if u == nil {
		s.w.Null()
		return
	}
	r := s.srv.rulesOf(u)
	s.w.Map(6)
	s.w.BulkString("flags")
	s.w.Set(len(r.flags))
	for _, flag := range r.flags {
		s.w.BulkString(flag)
	}
	s.w.BulkString("passwords") // even their hashes are secret
	s.w.Array(0)
	for _, field := range []string{"commands", r.commands, "keys", r.keys, "channels", r.channels, "selectors"} {
		s.w.BulkString(field)
	}
	s.w.Array(0)
}

func handleACLCat(s *respSession, _ *command.Spec, args [][]byte) {
	names := s.srv.table.Categories()
	if len(args) > 2 {
		var known bool
		if names, known = s.srv.table.NamesInCategory(strings.ToLower(string(args[2]))); !known {
			s.w.Errorf("ERR", "Unknown category '%s'", args[2])
			return
		}
	}
	s.w.Array(len(names))
	for _, name := range names {
		s.w.BulkString(name)
	}
}

func handleACLDryRun(s *respSession, _ *command.Spec, args [][]byte) {
	u := s.srv.userNamed(string(args[2]))
	if u == nil {
		s.w.Errorf("ERR", "User '%s' not found", args[2])
		return
	}
	asked := args[3:]
	spec, err := s.srv.table.Resolve(asked)
	switch {
	case spec == nil && s.srv.table.Lookup(asked[0]) == nil:
		s.w.Errorf("ERR", "Command '%s' not found", asked[0])
		return
	case err != nil:
		request.WriteError(&s.w, err)
		return
	}
	switch err := request.Permit(u, spec, asked); {
	case err == nil:
		s.w.OK()
	case errors.Is(err, request.ErrKeyDenied):
		s.w.BulkString(fmt.Sprintf("User %s has no permissions to access the '%s' key", u.Name, deniedKey(u, spec, asked)))
	case errors.Is(err, request.ErrChannel):
		s.w.BulkString(fmt.Sprintf("User %s has no permissions to access the '%s' channel", u.Name, deniedChannel(u, spec, asked)))
	default:
		s.w.BulkString(fmt.Sprintf("User %s has no permissions to run the '%s' command", u.Name, spec.FullName()))
	}
}

// deniedKey returns the first key of a request to which the user has no access.
func deniedKey(u *auth.User, spec *command.Spec, args [][]byte) []byte {
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		if !u.AllowsKey(keys.At(i)) {
			_, key := database.Split(keys.At(i))
			return key
		}
	}
	return nil
}

// deniedChannel returns the first channel of a request to which the user has no access.
func deniedChannel(u *auth.User, spec *command.Spec, args [][]byte) []byte {
	for _, channel := range spec.ChannelsOf(args) {
		if !u.AllowsName(channel) {
			return channel
		}
	}
	return nil
}

func handleACLGenPass(s *respSession, _ *command.Spec, args [][]byte) {
	bits := int64(256)
	if len(args) > 2 {
		n, ok := resp.ParseInt(args[2])
		if !ok {
			s.w.Error(request.ErrNotInteger)
			return
		}
		bits = n
	}
	if bits <= 0 || bits > 4096 {
		s.w.Errorf("ERR", "ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
		return
	}
	random := make([]byte, (bits+7)/8)
	rand.Read(random) // never fails: see its documentation
	s.w.BulkString(hex.EncodeToString(random)[:(bits+3)/4])
}

func handleACLLoad(s *respSession, _ *command.Spec, _ [][]byte) {
	if s.srv.users == nil {
		s.w.Error(errNoUsersFile)
		return
	}
	if err := s.srv.users.Reload(); err != nil {
		s.w.Errorf("ERR", "%s", err)
		return
	}
	s.w.OK()
}

func handleACLSetUser(s *respSession, spec *command.Spec, args [][]byte) {
	var rules []string
	for _, rule := range args[3:] {
		rules = append(rules, string(rule))
	}
	name := string(args[2])
	s.changeUsers(spec, func(users *auth.Users, w *resp.Writer) (string, error) {
		w.OK()
		return users.Set(name, rules)
	})
}

var errDefaultUser = &resp.Error{Code: "ERR", Text: "The 'default' user cannot be removed"}

func handleACLDelUser(s *respSession, spec *command.Spec, args [][]byte) {
	var names []string
	for _, name := range args[2:] {
		if string(name) == auth.DefaultName {
			s.w.Error(errDefaultUser)
			return
		}
		names = append(names, string(name))
	}
	s.changeUsers(spec, func(users *auth.Users, w *resp.Writer) (string, error) {
		document, deleted, err := users.Delete(names)
		w.Int(int64(deleted))
		return document, err
	})
}

// changeUsers replaces the users by those that edit returns as a users file: in the whole cluster, or on a node that keeps its data in memory only until it
// stops. edit also writes the reply.
func (s *respSession) changeUsers(spec *command.Spec, edit func(users *auth.Users, w *resp.Writer) (document string, err error)) {
	if s.srv.users == nil {
		s.w.Error(errNoUsersFile)
		return
	}
	s.async(spec, func(ctx context.Context, w *resp.Writer) {
		s.srv.usersMu.Lock()
		defer s.srv.usersMu.Unlock()
		ctx, cancel := context.WithTimeout(ctx, usersPatience)
		defer cancel()
		err := error(nodeapi.ErrUsersChanged)
		for errors.Is(err, nodeapi.ErrUsersChanged) { // by a client of another node
			w.Buf = w.Buf[:0]
			err = s.srv.tryChangeUsers(ctx, func(users *auth.Users) (string, error) { return edit(users, w) })
		}
		if err != nil {
			w.Buf = w.Buf[:0]
			w.Errorf("ERR", "%s", err)
		}
	}, nil)
}

// usersPatience is how long a change of the users is repeated while clients of other nodes change them, too.
const usersPatience = 10 * time.Second

// tryChangeUsers is changeUsers for a single attempt. Afterwards this node knows the cluster's users, also if they have changed meanwhile.
func (s *Server) tryChangeUsers(ctx context.Context, edit func(users *auth.Users) (document string, err error)) error {
	seen := s.users.Document()
	document, err := edit(s.users)
	if err != nil || document == seen {
		return err
	}
	if s.hasNode() && !s.local.State.MayNameClients() && hasCategories(document) { // both came with one version
		return &resp.Error{Code: "ERR", Text: "this command has to wait until all nodes of the cluster are upgraded"}
	}
	request := wire.AdminRequest{Op: wire.AdminUsers, Document: document, Seen: wire.UsersMark(seen)}
	_, err = s.local.Admin.Execute(ctx, request.Append(nil))
	if errors.Is(err, nodeapi.ErrNotClustered) {
		return s.users.SetDocument(document)
	}
	if err != nil && !errors.Is(err, nodeapi.ErrUsersChanged) {
		return err
	}
	again := time.NewTicker(time.Millisecond)
	defer again.Stop()
	for s.users.Document() == seen { // the node passes them on in a moment
		select {
		case <-again.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// hasCategories reports whether a valid users file limits a user to categories of commands.
func hasCategories(document string) bool {
	users, _ := auth.List(document)
	return slices.ContainsFunc(users, func(u auth.User) bool { return !u.HasWholeRole() })
}

var errNoUsersFile = &resp.Error{Code: "ERR", Text: "This server has no users file: see the setting users-file"}

// refusals remembers the last logins and commands that were refused, for ACL LOG. Repeated ones are one entry.
type refusals struct {
	mu   sync.Mutex
	last int64     // id of the newest entry; guarded by mu
	all  []refusal // newest first; guarded by mu
}

type refusal struct {
	id, count      int64
	reason, object string // reason is auth, command, key or channel
	user, client   string
	first, latest  int64 // unix ms
}

// refusalsKept is the number of entries of ACL LOG, as by default in Redis.
const refusalsKept = 128

func (l *refusals) add(s *Session, reason, object, user string) {
	now := s.srv.nowMs()
	c := s.describe()
	object = strings.Clone(object[:min(len(object), auditBytes)]) // a key or name can be very long
	user = strings.Clone(user[:min(len(user), auditBytes)])
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.IndexFunc(l.all, func(r refusal) bool { return r.reason == reason && r.object == object && r.user == user })
	r := refusal{id: l.last, reason: reason, object: object, user: user, first: now}
	if at >= 0 {
		r = l.all[at]
		l.all = slices.Delete(l.all, at, at+1)
	} else {
		l.last++
	}
	r.count++
	r.latest, r.client = now, strings.TrimSpace(c.line(now))
	l.all = slices.Insert(l.all, 0, r)
	l.all = l.all[:min(len(l.all), refusalsKept)]
}

// noteDenied records a command that the user may not execute.
func (s *respSession) noteDenied(err error, spec *command.Spec, args [][]byte) {
	if err != request.ErrNoPermission && err != request.ErrKeyDenied && err != request.ErrChannel {
		return
	}
	user, reason, object := s.login.user, "command", []byte(spec.FullName())
	switch {
	case errors.Is(err, request.ErrKeyDenied):
		reason, object = "key", deniedKey(user, spec, args)
	case errors.Is(err, request.ErrChannel):
		reason, object = "channel", deniedChannel(user, spec, args)
	}
	s.srv.refusals.add(s.Session, reason, string(object), user.Name)
}

func handleACLLog(s *respSession, _ *command.Spec, args [][]byte) {
	l, count := &s.srv.refusals, int64(10)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(args) > 2 {
		if resp.EqualFold(args[2], "reset") {
			l.all = nil
			s.w.OK()
			return
		}
		n, ok := resp.ParseInt(args[2])
		if !ok {
			s.w.Error(request.ErrNotInteger)
			return
		}
		count = max(n, 0)
	}
	shown := l.all[:min(int64(len(l.all)), count)]
	s.w.Array(len(shown))
	for _, r := range shown {
		s.w.Map(10)
		s.w.BulkString("count")
		s.w.Int(r.count)
		for _, field := range []string{"reason", r.reason, "context", "toplevel", "object", r.object, "username", r.user,
			"age-seconds", strconv.FormatFloat(float64(s.now-r.first)/1000, 'g', -1, 64), "client-info", r.client, "entry-id"} {
			s.w.BulkString(field)
		}
		s.w.Int(r.id)
		s.w.BulkString("timestamp-created")
		s.w.Int(r.first)
		s.w.BulkString("timestamp-last-updated")
		s.w.Int(r.latest)
	}
}
