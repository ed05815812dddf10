//go:build integration || long

package embedded

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that ACL users are replicated across the cluster. In particular, a node that has
// been down, or that starts with an outdated users file, must not accept credentials that were
// revoked in the meantime.

// initialUsers disables the default user and defines the administrators "ops" and "gone", both with
// the password "old".
const initialUsers = "user default off\nuser ops on >old ~* &* +@all\nuser gone on >old ~* &* +@all\n"

// usersCluster is a three-node cluster whose nodes optionally share a users file.
type usersCluster struct {
	*vegadb.DevCluster
	t    *testing.T
	file string
}

func withUsersCluster(t *testing.T, users string, test func(t *testing.T, c usersCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := usersCluster{t: t}
		if users != "" {
			c.file = filepath.Join(t.TempDir(), "users.acl")
			c.must(os.WriteFile(c.file, []byte(users), 0o600))
		}
		c.DevCluster = vegadbtest.StartCluster(t, 3, func(cfg *vegadb.Config) {
			cfg.Partitions = 1
			cfg.UsersFile = c.file
			cfg.ACLPasswordHash = "sha256"
			cfg.AdminAddr = "127.0.0.1:0"
		})
		test(t, c)
	})
}

func (c usersCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// expect opens a new connection and checks pairs, which alternates between a command and a prefix
// of its expected reply. It returns the connection.
func (c usersCluster) expect(addr string, pairs ...string) *resptest.Client {
	c.t.Helper()
	conn := resptest.Dial(c.t, addr)
	for pair := range slices.Chunk(pairs, 2) {
		if reply := conn.Do(pair[0]); !strings.HasPrefix(reply, pair[1]) && !resptest.Match(reply, pair[1]+"...") {
			c.t.Errorf("%s = %q, want prefix %s", pair[0], reply, pair[1])
		}
	}
	return conn
}

func (c usersCluster) stop(nodes ...int) {
	for _, i := range nodes {
		c.must(c.Stop(c.t.Context(), i))
	}
}

func (c usersCluster) start(i int) *vegadb.Node {
	n, err := c.Restart(i)
	c.must(err)
	return n
}

// health returns the first line of the cluster status, as reported by n.
func (c usersCluster) health(n *vegadb.Node, user, password string) string {
	c.t.Helper()
	db := inprocess.Open(c.t, client.Options{Addresses: []string{n.Addr()}, Username: user, Password: password})
	body, err := db.Admin(c.t.Context(), []byte(`{"op":"status"}`))
	c.must(err)
	var st wire.ClusterStatus
	c.must(json.Unmarshal(body, &st))
	return new(status.Evaluate(&st)).Line()
}

func TestUsers_CreatedConcurrentlyOnDifferentNodesAllExist(t *testing.T) {
	withUsersCluster(t, initialUsers, func(t *testing.T, c usersCluster) {
		const users = 3
		var setters sync.WaitGroup
		for n, node := range c.Nodes() {
			setters.Go(func() {
				for i := range users {
					c.expect(node.Addr(), "AUTH ops old", "+OK", fmt.Sprintf("ACL SETUSER user-%d-%d on", n, i), "+OK")
				}
			})
		}
		setters.Wait()
		for _, addr := range c.Addrs() {
			// "*N" begins an array of N names: the users created on the three nodes, plus the three
			// in initialUsers.
			c.expect(addr, "AUTH ops old", "+OK", "ACL USERS", fmt.Sprint("*", 3*users+3))
		}
	})
}

// A node that restarts without a majority cannot know whether its users are current, so it accepts
// no logins. The exception is the operator account, whose password is in the file
// OPERATOR in the node's data directory.
func TestUsers_ANodeWithoutAMajorityLetsOnlyItsOperatorIn(t *testing.T) {
	withUsersCluster(t, initialUsers, func(t *testing.T, c usersCluster) {
		c.stop(2)
		// While node 2 is down, delete one user and change the other's password. Then restart node
		// 2 alone, with its outdated users.
		c.expect(c.Addrs()[0], "AUTH ops old", "+OK", "ACL DELUSER gone", ":1", "ACL SETUSER ops resetpass >new", "+OK")
		c.stop(0, 1)
		n := c.start(2)
		for _, addr := range []string{n.RedisClusterAddr(), n.Addr()} {
			for _, command := range []string{"AUTH gone old", "AUTH ops old", "HELLO 3 AUTH ops new", "HELLO 3", "INFO"} {
				c.expect(addr, command, "lost")
			}
			c.expect(addr, "GET k", "-LOADING")
		}
		c.expect(n.Addr(), "MULTI", "+OK", "SET k v", "-LOADING", "EXEC", "-EXECABORT", "GET k", "-LOADING")
		native := client.Options{Addresses: []string{n.Addr()}, Username: "gone", Password: "old", Dial: bubble.Dialer(t)}
		if _, err := client.Open(t.Context(), native); err == nil || !strings.Contains(err.Error(), "LOADING") {
			t.Errorf("logging in with the native protocol returned %v, want LOADING", err)
		}
		text, err := os.ReadFile(filepath.Join(n.Settings().DataDir, "OPERATOR"))
		c.must(err)
		password := strings.TrimSpace(string(text))
		if health := c.health(n, auth.OperatorName, password); !strings.Contains(health, "logins are rejected") ||
			n.State().Ready {
			t.Errorf("status = %s, want an unready node that is not accepting logins", health)
		}

		c.start(0)
		suite.Eventually(t, "the node is ready", func() bool { return n.State().Ready })
		// With a majority restored, the node must enforce the changes that it missed.
		c.expect(n.Addr(), "AUTH gone old", "-WRONGPASS", "AUTH ops old", "-WRONGPASS", "AUTH ops new", "+OK")
		c.expect(n.Addr(), "AUTH node-operator "+password, "+OK", "ACL SETUSER ops resetpass >reset",
			"+OK", "AUTH ops reset", "+OK")
	})
}

func TestUsers_RemovedNodeReportsItsRemovalInsteadOfLoading(t *testing.T) {
	withUsersCluster(t, initialUsers, func(t *testing.T, c usersCluster) {
		remove := wire.AdminRequest{Op: wire.AdminRemove, Node: c.Nodes()[2].Facts().Node.NodeID, Force: true}
		c.stop(2)
		ops := client.Options{Addresses: c.Addrs()[:1], Username: "ops", Password: "old", Dial: bubble.Dialer(t)}
		db := inprocess.Open(t, ops)
		suite.Eventually(t, "the node is removed", func() bool {
			_, err := db.Admin(t.Context(), remove.Append(nil))
			return err == nil
		})
		n := c.start(2)
		suite.Eventually(t, "the node has learned of its removal",
			func() bool { return strings.Contains(n.State().Reason, "removed") })
		ops.Addresses = []string{n.Addr()}
		_, err := client.Open(t.Context(), ops)
		if text := fmt.Sprint(err); !strings.Contains(text, "was removed") || strings.Contains(text, "LOADING") {
			t.Errorf("logging in returned %s, want an error that the node was removed", text)
		}
		for _, addr := range []string{n.RedisClusterAddr(), n.Addr()} {
			for _, command := range []string{"AUTH ops old", "HELLO 3 AUTH ops old", "HELLO 3", "GET k"} {
				c.expect(addr, command, "-CLUSTERDOWN this node was removed")
			}
		}
		browser := &http.Client{Transport: &http.Transport{DialContext: bubble.Dialer(t), DisableKeepAlives: true}}
		reply, err := browser.Get("http://ops:old@" + n.AdminAddr() + "/metrics")
		c.must(err)
		defer reply.Body.Close()
		if text, _ := io.ReadAll(reply.Body); !strings.Contains(string(text), "was removed") {
			t.Errorf("GET /metrics = %s, want an error that the node was removed", text)
		}
	})
}

func TestUsers_NodeEnforcesAPasswordSetWhileItWasDown(t *testing.T) {
	withUsersCluster(t, "", func(t *testing.T, c usersCluster) {
		c.expect(c.Nodes()[0].Addr(), "SET k public", "+OK")
		suite.Eventually(t, "the node has the key", func() bool { return c.Nodes()[2].Facts().Node.Keys == 1 })
		c.must(c.Nodes()[2].Snapshot(t.Context()))
		c.stop(2)
		c.expect(c.Nodes()[0].Addr(), "ACL SETUSER default >p", "+OK", "SET k secret", "+OK")
		c.stop(0, 1)
		n := c.start(2)
		for _, addr := range []string{n.RedisClusterAddr(), n.Addr()} {
			for _, command := range []string{
				"GET k", "SET k v", "ACL SETUSER x on", "FLUSHALL", "PUBLISH c m", `EVAL "return 1" 0`, "MONITOR", "SYNC",
			} {
				c.expect(addr, command, "-LOADING")
			}
		}
		if health := c.health(n, "", ""); !strings.HasPrefix(health, "unavailable") {
			t.Errorf("status = %s, want unavailable", health)
		}
		// A client may still ask for stale reads, and sees only the data from before the
		// password was set. It must be disconnected once the node learns of the password.
		anonymous := c.expect(n.RedisClusterAddr(), "PING", "+PONG", "READONLY", "+OK", "GET k", "-LOADING",
			"VEGA CONSISTENCY local", "+OK", "GET k", "public")

		c.start(0)
		if rest, err := io.ReadAll(anonymous); err != nil {
			t.Errorf("reading from the anonymous connection returned %q, %v; want it to be closed", rest, err)
		}
		suite.Eventually(t, "the node is ready", func() bool { return n.State().Ready })
		c.expect(n.Addr(), "GET k", "-NOAUTH", "AUTH p", "+OK", "GET k", "secret")
	})
}

func TestUsers_NodeWithRequirePassDoesNotJoinAnOpenCluster(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(i int, c *vegadb.Config) {
			c.Join = []string{"", hostOf(0) + ":8344"}[i]
			c.RequirePass = []string{"", "p"}[i]
		}
		if err := m.launch(0); err != nil {
			t.Fatal(err)
		}
		m.awaitReady(0)
		err := m.launch(1)
		if err == nil {
			err = m.nodes[1].WaitReady(t.Context())
		}
		if !errors.Is(err, auth.ErrOpenCluster) {
			t.Errorf("starting the second node returned %v, want ErrOpenCluster", err)
		}
		if nodes := m.nodes[0].ClusterStatus(t.Context()).Nodes; len(nodes) != 1 {
			t.Errorf("the cluster has %d members, want 1", len(nodes))
		}
	})
}

func TestUsers_AnEditedFileIsAppliedOrShownAsAnError(t *testing.T) {
	withUsersCluster(t, initialUsers, func(t *testing.T, c usersCluster) {
		// An edit of the file is applied when a node restarts.
		c.must(os.WriteFile(c.file, []byte(initialUsers+"user app on >p\n"), 0o600))
		c.stop(2)
		n := c.start(2)
		c.must(c.WaitSettled(t.Context()))
		c.expect(c.Addrs()[0], "AUTH app p", "+OK", "AUTH ops old", "+OK", "ACL SETUSER unrelated off", "+OK")

		// The edit removes app, but it must not open the cluster or remove the other new user.
		opened := strings.Replace(initialUsers, "user default off", "user default on nopass", 1)
		c.must(os.WriteFile(c.file, []byte(opened), 0o600))
		const cause = "clients would no longer need a password"
		if err := n.Reload(); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("Reload = %v, want an error containing %q", err, cause)
		}
		if health := c.health(n, "ops", "old"); !strings.HasPrefix(health, "degraded") || !strings.Contains(health, cause) {
			t.Errorf("status = %s, want degraded with %q", health, cause)
		}
		c.expect(c.Addrs()[0], "GET k", "-NOAUTH", "AUTH app p", "-WRONGPASS", "AUTH ops old", "+OK",
			"ACL DELUSER unrelated", ":1")
		c.must(os.WriteFile(c.file, []byte(initialUsers), 0o600))
		c.must(n.Reload())
		c.must(c.WaitSettled(t.Context()))
	})
}

func TestUsers_AndFunctionsSurviveTheRecoveryOfALastCopy(t *testing.T) {
	withUsersCluster(t, initialUsers, func(t *testing.T, c usersCluster) {
		from := c.Nodes()[2].Settings().DataDir
		to := filepath.Join(t.TempDir(), "new")
		c.expect(c.Nodes()[0].Addr(), "AUTH ops old", "+OK", "ACL SETUSER ops resetpass >new", "+OK",
			`FUNCTION LOAD "#!lua name=lib\nredis.register_function('one', function() return 1 end)"`, "lib")
		c.stop(2, 1, 0)
		_, err := recoverLastCopy(t, to, from)
		c.must(err)
		n := vegadbtest.Start(t, func(cfg *vegadb.Config) { cfg.InMemory, cfg.DataDir, cfg.UsersFile = false, to, c.file })
		c.expect(n.Addr(), "AUTH ops old", "-WRONGPASS", "AUTH ops new", "+OK", "FCALL one 0", ":1")
	})
}

func TestUsers_StaleFileDoesNotRestoreADeletedUser(t *testing.T) {
	withUsersCluster(t, initialUsers, func(t *testing.T, c usersCluster) {
		write := func(users string) { c.must(os.WriteFile(c.file, []byte(users), 0o600)) }
		edited := initialUsers + "user visitor on >old ~* &* +@all\n"
		c.expect(c.Addrs()[0], "AUTH ops old", "+OK",
			"ACL SETUSER visitor on >old ~* &* +@all", "+OK", "ACL DELUSER visitor", ":1")
		c.stop(2)
		// Restart a node with a file that still lists the deleted user.
		write(edited)
		n := c.start(2)
		suite.Eventually(t, "the metric reports the rejected file",
			func() bool { return n.Facts().Node.UsersFileRejected })
		suite.Eventually(t, "the node is ready", func() bool { return n.State().Ready })
		c.expect(n.Addr(), "AUTH visitor old", "-WRONGPASS")

		findings := func() []health.Finding { return n.Facts().Health.Findings }
		healthtest.Incident(t, health.UsersRejected, "", findings, func() {
			write(initialUsers)
			c.must(n.Reload())
		})
		if n.Facts().Node.UsersFileRejected {
			t.Error("the metric still reports a rejected file after the file was corrected")
		}
	})
}
