//go:build integration || long

package app_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/syntax"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file checks that access control gives the same result no matter how a request reaches the
// cluster. It calls each such route an interface: a port combined with a way of sending the
// command, such as in a transaction or from a script. The tests generate a request for every entry
// in the command table, so new commands are covered automatically.

// role is a test user's privilege level. Each role includes the permissions of the roles before it.
type role int

const (
	roleReader role = iota + 1
	roleWriter
	roleAdmin
)

// testUser describes a user of a securedCluster. The password is the same as the name.
type testUser struct {
	name   string
	role   role
	prefix string // key prefix the user may access; empty means all keys
}

var testUsers = []testUser{
	{"ops", roleAdmin, ""}, {"app", roleWriter, ""}, {"viewer", roleReader, ""},
	{"shop", roleWriter, "shop:"}, {"guest", roleReader, "shop:"},
}

// securedCluster is a two-node, single-partition cluster and a router, all of which require clients
// to log in as one of testUsers. It implements io.Writer to collect their logs.
type securedCluster struct {
	t        *testing.T
	leader   *vegadb.Node
	follower *vegadb.Node
	ports    map[string]string // maps port name to address

	mu  sync.Mutex
	log bytes.Buffer // guarded by mu; output of the nodes and the router
}

func (c *securedCluster) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.Write(p)
}

// takeLog returns the lines that were logged since the previous call.
func (c *securedCluster) takeLog() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.log.Reset()
	return strings.Split(c.log.String(), "\n")
}

// startSecuredCluster starts a securedCluster. Its "client port" belongs to the follower, so
// requests sent there are forwarded to the leader.
func startSecuredCluster(t *testing.T) *securedCluster {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var users strings.Builder
	users.WriteString("user default off\n")
	for _, u := range testUsers {
		hash, err := auth.HashIterations(u.name, 10_000)
		must(err)
		rules := map[role]string{roleAdmin: authtest.Admin, roleWriter: authtest.Writer(u.prefix),
			roleReader: authtest.Reader(u.prefix)}
		fmt.Fprintf(&users, "user %s on #%s %s\n", u.name, hash, rules[u.role])
	}
	c := &securedCluster{t: t}
	file := filepath.Join(t.TempDir(), "users.acl")
	must(os.WriteFile(file, []byte(users.String()), 0o600))
	logger := slog.New(slog.NewTextHandler(c, nil))
	cluster := vegadbtest.StartCluster(t, 2, func(cfg *vegadb.Config) {
		cfg.Partitions = 1
		cfg.UsersFile = file
		cfg.Logger = logger
		cfg.AdminAddr = "127.0.0.1:0"
		cfg.Console = config.ConsoleWrite
	})
	c.leader = cluster.Nodes()[0]
	c.follower = cluster.Nodes()[1]
	// Led is the number of partitions that a node leads.
	if c.leader.Facts().Node.Led == 0 {
		c.leader, c.follower = c.follower, c.leader
	}
	r := launch(t, app.RouterOptions{Logger: logger}, c.leader.Addr(), []func(*config.Router){loggingInAs(t, "ops", "ops")})
	suite.Eventually(c.t, "the router is ready", func() bool { return r.State().Ready })
	c.ports = map[string]string{"Redis Cluster port": c.leader.RedisClusterAddr(), "client port": c.follower.Addr(), "router": r.Addr()}
	return c
}

func (c *securedCluster) dial(addr, user string) *redis.Conn {
	c.t.Helper()
	server := redis.Server{Address: addr, Username: user, Password: user, Timeout: time.Minute, Dialer: bubble.Dialer(c.t)}
	conn, err := server.Dial(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return conn
}

// exchange pipelines the commands and returns the concatenated text of their replies, followed by
// the text of any I/O error.
func exchange(conn *redis.Conn, commands ...[]string) (text string) {
	for _, args := range commands {
		conn.Send(args...)
	}
	conn.SetDeadline(time.Now().Add(time.Minute))
	err := conn.Flush()
	for i := 0; i < len(commands) && err == nil; i++ {
		var v resp.Value
		v, err = conn.ReadValue()
		text += flatten(v)
	}
	if err != nil {
		text += err.Error()
	}
	return text
}

// flatten returns all the strings in v, each followed by a space.
func flatten(v resp.Value) string {
	texts := []string{string(v.Bulk) + " "}
	for _, e := range v.Elements {
		texts = append(texts, flatten(e))
	}
	return strings.Join(texts, "")
}

// sendFunc executes a command as a particular user through a particular interface, and returns the
// text of the reply.
type sendFunc func(args []string) string

// vegaExec wraps args in the VEGA subcommand with the given name, EXEC or COMMIT, which servers use
// to forward transactions. For example, GET k becomes VEGA EXEC 0 2 GET k: no watched keys,
// followed by one command of two words.
func vegaExec(name string, args []string) []string {
	return append([]string{"VEGA", name, "0", strconv.Itoa(len(args))}, args...)
}

// inScript wraps args in a Lua script that executes them.
func inScript(args []string) []string {
	return append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, args...)
}

// interfaces returns every way in which user can execute a command, keyed by a descriptive name.
// For each port, a command can be sent directly, in a transaction, from a script, wrapped in a VEGA
// command, or over the native protocol. It can also be sent through the web console.
func (c *securedCluster) interfaces(user string) map[string]sendFunc {
	all := map[string]sendFunc{}
	for port, addr := range c.ports {
		var conn *redis.Conn
		// send pipelines commands, which carry args in some form. The middle command equals args if
		// args is sent directly or in MULTI, rather than inside a wrapper.
		send := func(args []string, commands ...[]string) string {
			if conn == nil {
				conn = c.dial(addr, user)
			}
			text := exchange(conn, commands...)
			if spec, _ := types.Table().Resolve(asBytes(args)); (len(commands) > 1 && spec.Name == "watch") ||
				(slices.Equal(commands[len(commands)/2], args) && spec.Kind == command.KindServer) {
				// The command may have changed the connection's state, so start over with a new
				// connection.
				conn.Close()
				conn = nil
			}
			return text
		}
		all[port] = func(args []string) string { return send(args, args) }
		all[port+", MULTI"] = func(args []string) string { return send(args, []string{"MULTI"}, args, []string{"EXEC"}) }
		all[port+", script"] = func(args []string) string { return send(args, inScript(args)) }
		all[port+", VEGA EXEC"] = func(args []string) string { return send(args, vegaExec("EXEC", args)) }
		db := c.open(addr, user)
		native := func(args []string) string {
			reply, err := db.DoRaw(c.t.Context(), asBytes(args), false, 2)
			return fmt.Sprint(string(reply), err)
		}
		all[port+", native"] = native
		all[port+", native script"] = func(args []string) string { return native(inScript(args)) }
	}
	all["console"] = c.console(c.follower, user)
	all["console, VEGA EXEC"] = func(args []string) string { return all["console"](vegaExec("EXEC", args)) }
	return all
}

func (c *securedCluster) open(addr, user string) *client.Client {
	c.t.Helper()
	o := client.Options{Addresses: []string{addr}, Username: user, Password: user, Connections: 1, Timeout: time.Minute}
	return inprocess.Open(c.t, o)
}

// console returns a sendFunc that runs commands as user through n's web console. It retries if it
// hits the console's rate limit.
func (c *securedCluster) console(n *vegadb.Node, user string) sendFunc {
	browser := &http.Client{Transport: &http.Transport{DialContext: bubble.Dialer(c.t)}}
	return func(args []string) string {
		line := ""
		for _, arg := range args {
			line += resp.Quote([]byte(arg)) + " "
		}
		body, _ := json.Marshal(map[string]any{"line": line})
		url := fmt.Sprintf("http://%s:%[1]s@%s/console/command", user, n.AdminAddr())
		var text []byte
		suite.Eventually(c.t, "the console's rate limit allows a command", func() bool {
			reply, err := browser.Post(url, "application/json", bytes.NewReader(body))
			if err != nil {
				c.t.Fatal(err)
			}
			defer reply.Body.Close()
			text, _ = io.ReadAll(reply.Body)
			if reply.StatusCode == http.StatusTooManyRequests {
				<-time.After(time.Second)
			}
			return reply.StatusCode != http.StatusTooManyRequests
		})
		return string(text)
	}
}

func asBytes(args []string) (all [][]byte) {
	for _, arg := range args {
		all = append(all, []byte(arg))
	}
	return all
}

// shortestRequest builds a minimal request from the command's syntax, using name for every key and
// channel. named reports whether the request contains any key or channel.
func shortestRequest(spec *command.Spec, name string) (args []string, named bool) {
	args = strings.Split(spec.FullName(), "|")
	var add func(a syntax.Arg)
	add = func(a syntax.Arg) {
		if a.Optional {
			return
		}
		if a.Token != "" {
			args = append(args, a.Token)
		}
		switch {
		case a.Type == syntax.Token:
		case a.Type == syntax.OneOf:
			add(a.Args[0])
		case a.Type == syntax.Block:
			for _, inner := range a.Args {
				add(inner)
			}
		case spec.Group == "pubsub" && a.Name != "message":
			args = append(args, name)
			named = true
		case a.Name == "timeout" && spec.Wait != nil:
			args = append(args, "0.001")
		case a.Name == "host":
			args = append(args, "127.0.0.1")
		default:
			args = append(args, "1")
		}
	}
	for _, a := range spec.Args {
		add(a)
	}
	// Pad the request to its minimum length. A negative arity means "at least that many words".
	for len(args) < max(spec.Arity, -spec.Arity) {
		args = append(args, "1")
	}
	keys := spec.KeysOf(asBytes(args))
	for i := range keys.Len() {
		args[keys.Position(i)] = name
		named = true
	}
	return args, named
}

// requiredRole returns the lowest role that may run the command. It does not use command.Access, so
// that it is independent of the code under test.
func requiredRole(spec *command.Spec) role {
	switch spec.FullName() {
	case "flushall", "flushdb", "swapdb", "migrate", "lastsave", "memory|purge",
		"script|flush", "script|kill", "function|flush", "function|kill", "function|restore",
		"vega|replay", "vega|stage", "vega|install", "ft._list":
		return roleAdmin
	case "publish", "spublish":
		return roleWriter
	}
	switch {
	case spec.Flags&command.FlagAdmin != 0:
		return roleAdmin
	case spec.Flags&command.FlagWrite != 0:
		return roleWriter
	}
	return roleReader
}

func containsAny(text string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// denied reports whether reply is a permission error from any of the interfaces.
func denied(reply string) bool {
	return containsAny(reply, "NOPERM ", "PERMISSION_DENIED", "ACL failure in script")
}

// namesCause reports whether a permission error identifies the user and the command and, if a key
// or channel caused the error, the key or channel "other". The error may name the wrapping command,
// such as EVAL or EXEC, instead of the command itself.
func namesCause(reply, user string, spec *command.Spec) bool {
	reply = strings.ReplaceAll(reply, `\"`, `"`) // the console replies in JSON
	for _, name := range []string{spec.CheckedAs().FullName(), spec.FullName(), "eval", "exec", "multi"} {
		if containsAny(reply,
			fmt.Sprintf("User %s has no permissions to run the '%s' command", user, name),
			fmt.Sprintf(`(user %s may not run '%s' on the key "other`, user, name),
			fmt.Sprintf(`(user %s may not run '%s' on the channel "other`, user, name)) {
			return true
		}
	}
	return false
}

// unavailable reports whether reply is an error that is unrelated to the user's permissions. Either
// the interface does not support the command at all, or the leader has changed, which can happen on
// a slow machine.
func unavailable(reply string) bool {
	return containsAny(reply, "not allowed from script", "not allowed inside a transaction",
		"use vega-client or redis-cli", "MOVED ", "CLUSTERDOWN ")
}

// eachRequest calls f with a minimal request for every command and subcommand. The name and named
// parameters are as described for shortestRequest.
func eachRequest(t *testing.T, name string, f func(spec *command.Spec, args []string, named bool)) {
	for id := range types.Table().MaxID() + 1 {
		spec := types.Table().ByID(uint16(id))
		// Skip containers such as CONFIG, whose subcommands have their own IDs. COMMAND also works
		// without a subcommand.
		if len(spec.Subs) > 0 && spec.Name != "command" {
			continue
		}
		args, named := shortestRequest(spec, name)
		resolved, err := types.Table().Resolve(asBytes(args))
		if err != nil || (spec.Keyed() && spec.Kind != command.KindEngine && !named) {
			t.Fatalf("generated request %q for %s is invalid or has no key: %v", args, spec.FullName(), err)
		}
		f(resolved, args, named)
	}
}

// Every user sends every command through every interface. Whether the command is allowed must
// depend only on the user's role and key prefix, never on the interface, and each denial must
// explain its cause.
func TestPermissions_AreTheSameForEveryCommandRoleAndInterface(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		checked := 0
		for rotation, u := range testUsers {
			interfaces := c.interfaces(u.name)
			// Try a key outside every prefix and, for a user who has a prefix, a key inside it.
			names := []string{"other"}
			if u.prefix != "" {
				names = append(names, u.prefix+"1")
			}
			for _, name := range names {
				eachRequest(t, name, func(spec *command.Spec, args []string, named bool) {
					// Outside the long suite, most data commands are sent through fewer interfaces
					// and by fewer users, rotating through the ports.
					sampled := !suite.Long && (spec.Kind == command.KindRead || spec.Kind == command.KindWrite) &&
						spec.Name != "get" && spec.Name != "set"
					if (!named && name != names[0]) || (sampled && u.name == "guest") {
						return
					}
					rotation++
					port := []string{"Redis Cluster port", "client port", "router", "console"}[rotation%4]
					// A user with a key prefix may neither name a key outside it nor run a write
					// that names no keys.
					outsidePrefix := u.prefix != "" &&
						((named && name == "other") || (!named && requiredRole(spec) == roleWriter))
					// Search commands get their keys from an index, which does not exist in this
					// test.
					outsidePrefix = outsidePrefix && spec.Group != "search"
					allowed := u.role >= requiredRole(spec) && !outsidePrefix
					for iface, send := range interfaces {
						if strings.HasSuffix(spec.Name, "subscribe") && strings.Contains(iface, "native") {
							continue // the native protocol has no subscriptions
						}
						if sampled && (containsAny(iface, "VEGA", "native script") || !strings.HasPrefix(iface, port)) {
							continue
						}
						checked++
						switch reply := send(args); {
						case allowed && denied(reply):
							t.Errorf("user %s: %q via %s = %.150q, want it to be allowed",
								u.name, args, iface, reply)
						case !allowed && !denied(reply) && !unavailable(reply):
							t.Errorf("user %s: %q via %s = %.150q, want it to be denied",
								u.name, args, iface, reply)
						case denied(reply) && !namesCause(reply, u.name, spec):
							t.Errorf("denial of %q for user %s via %s = %.200q, want it to name the user, "+
								"the command and any offending key", args, u.name, iface, reply)
						}
					}
				})
			}
		}
		t.Logf("checked %d requests", checked)
	})
}

// Every user sends every native operation to every port. The operation must be denied exactly when
// the user's role is too low for it.
func TestPermissions_AreTheSameForEveryNativeOperation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		// Operations that are not listed are open to every role.
		minRole := map[wire.Op]role{
			wire.OpSnapshot: roleAdmin, wire.OpFlush: roleAdmin, wire.OpAdmin: roleAdmin, wire.OpBackup: roleAdmin,
			wire.OpPut: roleWriter, wire.OpDelete: roleWriter, wire.OpIncrement: roleWriter, wire.OpExpire: roleWriter,
			wire.OpPersist: roleWriter, wire.OpWriteBatch: roleWriter, wire.OpPublish: roleWriter,
			wire.OpRouter:   roleAdmin,
			wire.OpExchange: roleAdmin,
			wire.OpForward:  roleAdmin,
			wire.OpHistory:  roleAdmin,
		}
		for port, addr := range c.ports {
			for _, u := range testUsers {
				db := c.open(addr, u.name)
				// The requests can be empty because the role is checked before the body is parsed.
				for _, op := range wire.Ops() {
					var reply wire.Response
					err := nodeclient.Of(db).Forward(t.Context(), 0, &wire.Request{Op: op}, &reply)
					text := fmt.Sprint(string(reply.Body), err)
					gotDenied := strings.Contains(text,
						"User "+u.name+" has no permissions to run the 'native."+op.Name()+"'")
					if gotDenied != (u.role < minRole[op]) {
						t.Errorf("%s by user %s on the %s = %v %q, %v; want denied = %v",
							op, u.name, port, reply.Status, reply.Body, err, u.role < minRole[op])
					}
				}
			}
		}
	})
}

// Denials of native operations and console requests must name the user, the operation and the key,
// just as denials of Redis commands do.
func TestRejections_NativeAndConsoleErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		ctx := t.Context()
		for port, addr := range c.ports {
			db := c.open(addr, "shop")
			_, getErr := db.Get(ctx, "other")
			_, putErr := db.Put(ctx, "other", nil)
			_, publishErr := db.Publish(ctx, "other", nil)
			raw := func(op wire.Op, flags uint8, body []byte) error {
				var reply wire.Response
				err := nodeclient.Of(db).Forward(ctx, 0, &wire.Request{Op: op, OpFlags: flags, Body: body}, &reply)
				return fmt.Errorf("%v %s %v", reply.Status, reply.Body, err)
			}
			// The prefix "sho" covers more keys than the user's prefix "shop:".
			watch := (&wire.WatchBody{Key: []byte("sho")}).Append(nil)
			var batch client.Batch
			batch.Put("shop:1", nil)
			batch.Delete("second")
			written, writeErr := db.Batch(ctx, &batch)
			read, readErr := db.GetBatch(ctx, []string{"shop:1", "second"})
			if writeErr != nil || readErr != nil || written[0].Err() != nil || read[0].Err() != nil {
				t.Fatalf("on the %s: Batch() = %v, %v and GetBatch() = %v, %v; want the first item of "+
					"each to succeed", port, written, writeErr, read, readErr)
			}
			for want, err := range map[string]error{
				`(user shop may not run 'native.GET' on the key "other")`:                          getErr,
				`(user shop may not run 'native.PUT' on the key "other")`:                          putErr,
				`user shop may not run 'native.DELETE' on the key "second"`:                        written[1].Err(),
				`user shop may not run 'native.GET' on the key "second"`:                           read[1].Err(),
				`(user shop may not run 'native.PUBLISH' on the channel "other")`:                  publishErr,
				`(user shop may not run 'native.WATCH' on the key "sho*")`:                         raw(wire.OpWatch, wire.WatchPrefix, watch),
				"User shop has no permissions to run the 'native.HISTORY' command (it needs +sync": raw(wire.OpHistory, 0, nil),
			} {
				if text := fmt.Sprint(err); !strings.Contains(text, want) || !strings.Contains(text, "PERMISSION_DENIED") {
					t.Errorf("on the %s: error = %s, want PERMISSION_DENIED containing %s", port, text, want)
				}
			}
		}
		browser := &http.Client{Transport: &http.Transport{DialContext: bubble.Dialer(t)}}
		for _, path := range []string{"/console/admin", "/console/backup"} {
			reply, err := browser.Post("http://shop:shop@"+c.follower.AdminAddr()+path, "application/json", strings.NewReader("{}"))
			if err != nil {
				t.Fatal(err)
			}
			text, _ := io.ReadAll(reply.Body)
			reply.Body.Close()
			want := "User shop has no permissions to run the '" + path + "' command (it needs an administrator"
			if reply.StatusCode != http.StatusForbidden || !strings.Contains(string(text), want) {
				t.Errorf("%s: status %s, body %s; want 403 with %q", path, reply.Status, text, want)
			}
		}
	})
}

// In read mode, the console must reject every command that could modify something, even for an
// administrator and even if the command is wrapped in a script or a VEGA command.
func TestConsole_ChangesNothingInReadMode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		conn := c.dial(c.follower.Addr(), "ops")
		defer conn.Close()
		exchange(conn, []string{"CONFIG", "SET", "console", "read"})
		console := c.console(c.follower, "ops")
		// These commands and subcommands require an administrator but modify no data, so read mode
		// need not reject them.
		readOnlyAdmin := []string{"get", "len", "list", "users", "getuser", "dryrun", "latest", "history", "histogram",
			"doctor", "replicas", "slaves", "lastsave", "no-evict", "ft._list"}
		eachRequest(t, "key", func(spec *command.Spec, args []string, _ bool) {
			modifies := requiredRole(spec) > roleReader && !slices.Contains(readOnlyAdmin, spec.Name)
			for _, request := range [][]string{args, vegaExec("EXEC", args), vegaExec("COMMIT", args), inScript(args)} {
				wantErr := "the console is read-only"
				if request[0] == "monitor" { // not allowed in any mode
					wantErr = "a separate connection"
				}
				if reply := console(request); modifies && !strings.Contains(reply, wantErr) {
					t.Errorf("console reply to %q = %s, want it to contain %q", request, reply, wantErr)
				}
			}
		})
		if reply := console([]string{"GET", "key"}); !strings.Contains(reply, `"failed":false`) {
			t.Errorf("console reply to GET = %s, want success", reply)
		}
	})
}

// Administrative commands must produce an audit log line with the user and the client address,
// whichever interface they arrive on. Arguments that could be passwords must not be logged.
func TestAudit_NamesUserAndAddressOnEveryInterface(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		wantLogged := func(what, name string) {
			t.Helper()
			lines := c.takeLog()
			if !slices.ContainsFunc(lines, func(line string) bool {
				return strings.Contains(line, "command="+name) && strings.Contains(line, " user=ops remote=127.0.0.")
			}) {
				t.Errorf("%s produced no audit line with the user and address; log: %q", what, lines)
			}
			if strings.Contains(strings.Join(lines, " "), "hunter2") {
				t.Errorf("%s logged a password: %q", what, lines)
			}
		}
		for iface, send := range c.interfaces("ops") {
			for _, line := range []string{"FLUSHALL", "FLUSHDB", "SCRIPT FLUSH", "FUNCTION FLUSH", "SWAPDB 0 1",
				// "hunter2" stands for a password that was typed with the wrong prefix.
				"CONFIG SET slowlog-max-len 100", "ACL SETUSER bob +hunter2", "ACL DELUSER bob"} {
				args := strings.Fields(line)
				if reply := send(args); !unavailable(reply) && !strings.Contains(reply, "only commands with keys") {
					spec, _ := types.Table().Resolve(asBytes(args))
					wantLogged(line+" via "+iface, spec.FullName())
				}
			}
		}
		for port, addr := range c.ports {
			if err := c.open(addr, "ops").FlushAll(t.Context()); err != nil {
				t.Fatal(err)
			}
			wantLogged("FLUSH via "+port, "native.FLUSH")
		}
		change := wire.AdminRequest{Op: wire.AdminUsers, Document: "hunter2"}
		// The request is rejected, but the attempt must still be logged.
		c.open(c.leader.Addr(), "ops").Admin(t.Context(), change.Append(nil))
		wantLogged("ADMIN", "native.admin")
	})
}

func TestAudit_LogsStandbyChangesButNotStatusReports(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		db := c.open(c.leader.Addr(), "ops")
		c.takeLog()
		// The first two requests only report a standby's progress and health. The third turns
		// standby mode off.
		for _, r := range []wire.AdminRequest{{CompleteMs: 1}, {Problem: "the source is down"}, {Value: "off"}} {
			r.Op = wire.AdminStandby
			db.Admin(t.Context(), r.Append(nil)) // logged whether or not it succeeds
		}
		log := strings.Join(c.takeLog(), "\n")
		if strings.Count(log, "command=native.admin") != 1 || !strings.Contains(log, ` subject="standby off" `) {
			t.Errorf("want exactly one audit line, for \"standby off\"; log:\n%s", log)
		}
	})
}

// PUBSUB must not reveal channels that the user has no permission to access.
func TestChannels_AreListedOnlyForTheirUsersAtEveryPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		for _, subscribe := range []string{"SUBSCRIBE", "SSUBSCRIBE"} {
			conn := c.dial(c.leader.Addr(), "ops")
			defer conn.Close()
			exchange(conn, []string{subscribe, "shop:news"}, []string{subscribe, "secret"})
		}
		for iface, send := range c.interfaces("guest") {
			for _, list := range []string{"CHANNELS", "SHARDCHANNELS"} {
				reply := send([]string{"PUBSUB", list})
				// The native client sends the command to a single node, which may not be the one
				// with the subscribers.
				anyNode := iface == "Redis Cluster port, native"
				missing := !strings.Contains(reply, "shop:news") && !unavailable(reply) && !anyNode
				if missing || strings.Contains(reply, "secret") {
					t.Errorf(`PUBSUB %s via %s = %s, want it to list "shop:news" but not "secret"`,
						list, iface, reply)
				}
			}
			if reply := send([]string{"PUBSUB", "NUMSUB", "secret"}); !denied(reply) && !unavailable(reply) {
				t.Errorf("PUBSUB NUMSUB secret via %s = %s, want it to be denied", iface, reply)
			}
		}
	})
}
