//go:build integration || long

package app_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file checks that fine-grained ACL rules are enforced on every interface, that is, on every
// port and for every way of sending a command (directly, in MULTI, from a script, over the native
// binary protocol, and so on).
//
// The helpers are in permissions_test.go:
//   - startSecuredCluster starts two nodes and a router (a proxy), all of which require a login.
//     The user "ops" is an administrator, and "app" is an ordinary user.
//   - c.interfaces(user) maps the name of each interface to a function that sends a command as that
//     user and returns the reply as text. exchange does the same for one connection.
//   - eachRequest(t, name, f) calls f with a minimal request for every command, using name for its
//     keys and channels.
//   - denied reports whether a reply is a permission error, and unavailable whether it is an
//     unrelated error, such as a command that the interface does not support.
//
// suite.Long is true in the slower, exhaustive run that the "long" build tag selects.

// changeUsers runs an ACL command on the leader as user "ops", and waits until every port reports
// the updated users.
func (c *securedCluster) changeUsers(args ...string) {
	c.t.Helper()
	conn := c.dial(c.leader.Addr(), "ops")
	defer conn.Close()
	if reply := exchange(conn, args); strings.Contains(reply, "ERR") {
		c.t.Fatalf("%q = %s, want success", args, reply)
	}
	want := exchange(conn, []string{"ACL", "LIST"})
	for port, addr := range c.ports {
		other := c.dial(addr, "ops")
		defer other.Close()
		suite.Eventually(c.t, "the users are up to date on the "+port, func() bool {
			return exchange(other, []string{"ACL", "LIST"}) == want
		})
	}
}

// Each user is allowed the commands whose ID has one particular bit set or cleared. The long suite
// covers nine bits, so for any two commands some user is allowed one but not the other. The wrapper
// commands that carry the requests are always allowed.
func TestRules_AllowExactlyTheirCommandsOnEveryInterface(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		bits := 1
		if suite.Long {
			bits = 9
		}
		alwaysAllowed := []string{"info", "multi", "exec", "eval", "vega|exec",
			"vega|commit", "auth", "hello", "quit", "reset"}
		// User n is allowed the non-administrative commands whose ID has bit n/2 equal to n%2. For
		// example, user 0 has the even IDs and user 1 the odd ones.
		for n := range 2 * bits {
			// After the first bit, one user per bit is enough to tell all commands apart.
			if n > 1 && n%2 == 0 {
				continue
			}
			name := fmt.Sprint("user", n)
			allowed := func(spec *command.Spec) bool {
				spec = spec.CheckedAs()
				nonAdmin := requiredRole(spec) < requiredRole(types.Table().Find("flushall"))
				return slices.Contains(alwaysAllowed, spec.FullName()) || (nonAdmin && int(spec.ID)>>(n/2)&1 == n%2)
			}
			rules := []string{"ACL", "SETUSER", name, "on", "nopass", "~mine", "&mine"}
			for id := range types.Table().MaxID() + 1 {
				// A container command has a lower ID than its subcommands, so their rules override
				// its rule.
				spec := types.Table().ByID(uint16(id))
				rules = append(rules, map[bool]string{true: "+", false: "-"}[allowed(spec)]+spec.FullName())
			}
			c.changeUsers(rules...)
			interfaces := c.interfaces(name)
			eachRequest(t, "mine", func(spec *command.Spec, args []string, _ bool) {
				for iface, send := range interfaces {
					if !suite.Long &&
						!containsAny(iface, "router, script", "client port, MULTI", "client port, native") {
						continue
					}
					reply := send(args)
					unsupported := unavailable(reply) || strings.Contains(reply, "always use database 0")
					// Fail if an allowed command was denied, or if a forbidden one was not denied
					// although the interface supports it.
					if allowed(spec) == denied(reply) && (allowed(spec) || !unsupported) {
						t.Errorf("user %s: %q via %s = %.150q, want allowed = %v",
							name, args, iface, reply, allowed(spec))
					}
				}
			})
		}
	})
}

// A user with read-only and write-only key patterns, a channel pattern, a database restriction and
// a second selector must get the same verdicts on every interface. No reply may reveal a value that
// the user cannot read.
func TestRules_LimitKeysChannelsAndDatabasesOnEveryInterface(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		ops := c.dial(c.leader.Addr(), "ops")
		defer ops.Close()
		exchange(ops, strings.Fields("MSET r1 public w1 secret other-secret secret s1 public"))
		// The user may read keys that match r*, write keys that match w?, and use channels that
		// match c?, all in database 0. The second selector, in parentheses, allows only GET on keys
		// that match s*.
		c.changeUsers(strings.Fields("ACL SETUSER mixed on nopass +@all -@admin %R~r* %W~w? &c? db=0 (+get ~s*)")...)
		for iface, send := range c.interfaces("mixed") {
			for line, allowed := range map[string]bool{
				// SET with the GET option returns the old value, so it also needs read permission.
				"GET r1": true, "SET r1 x": false, "SET w2 x": true, "GET w1": false, "SET w1 x GET": false,
				// MGET r1 s1 is denied because no single selector allows both keys.
				"GET s1": true, "MGET r1 s1": false, "PUBLISH c1 m": true, "PUBLISH c12 m": false, "SELECT 1": false,
				"SORT r1 GET other-*": false, "FLUSHALL": false, "KEYS *": true, "SCAN 0 COUNT 1000": true, "RANDOMKEY": true,
			} {
				reply := send(strings.Fields(line))
				gotDenied := denied(reply) ||
					containsAny(reply, "insufficient ACL permissions", "always use database 0")
				if (gotDenied == allowed && !unavailable(reply)) || strings.Contains(reply, "secret") {
					t.Errorf("%s via %s = %.150q, want allowed = %v and no secret data",
						line, iface, reply, allowed)
				}
			}
		}
		for port, addr := range c.ports {
			db := c.open(addr, "mixed")
			for _, test := range []struct {
				op      wire.Op
				flags   uint8
				key     string
				allowed bool
			}{
				{wire.OpGet, 0, "r1", true}, {wire.OpGet, 0, "w1", false}, {wire.OpDelete, 0, "w3", true},
				// Returning the old value of a write-only key would reveal it.
				{wire.OpDelete, wire.WriteReturnOld, "w1", false}, {wire.OpDelete, 0, "r1", false},
			} {
				request := wire.Request{Op: test.op, OpFlags: test.flags, Body: []byte(test.key)}
				if test.op == wire.OpDelete {
					request.Body = wire.AppendDelete(nil, test.flags, test.key, 0)
				}
				var reply wire.Response
				err := nodeclient.Of(db).Forward(t.Context(), 0, &request, &reply)
				if err != nil || (reply.Status == wire.PermissionDenied) == test.allowed {
					t.Errorf("case %+v on the %s: got status %v, error %v; want PERMISSION_DENIED exactly "+
						"when not allowed", test, port, reply.Status, err)
				}
			}
			var keys []string
			for e, err := range db.Scan(t.Context()) {
				if err != nil {
					t.Fatal(err)
				}
				keys = append(keys, string(e.Key))
			}
			if slices.Sort(keys); !slices.Equal(keys, []string{"r1", "s1"}) {
				t.Errorf("Scan() on the %s returned keys %q, want r1 and s1", port, keys)
			}
		}
	})
}

func TestRemovedUser_LosesItsConnectionsAtEveryPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSecuredCluster(t)
		ping := map[string]func() string{}
		for port, addr := range c.ports {
			conn := c.dial(addr, "app")
			defer conn.Close()
			ping[port] = func() string { return exchange(conn, []string{"PING"}) }
		}
		c.changeUsers("ACL", "DELUSER", "app")
		for port, send := range ping {
			suite.Eventually(c.t, "the connection is closed on the "+port, func() bool {
				return containsAny(send(), "EOF", "reset", "pipe")
			})
		}
	})
}
