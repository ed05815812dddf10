//go:build integration || long

package embedded

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests that revoking a user's access takes effect on every node and router within
// revocationTime, even on a server that has a hung disk or a broken network. A server that does not
// confirm the change must be named in the reply to the administrator.
//
// A router is a proxy in front of the cluster, which checks permissions against its own copy of the
// users. The tests run on the machines fixture: three nodes on a simulated clock and network, with
// the indexes 0 to 2 and the names db1 to db3. form starts them, and addrOf(i) and hostOf(i) locate
// node i. A simnet.Path describes one direction of a link: Cut drops all its traffic, and
// workingLink restores it. Want(reply, command) sends a command and checks its reply.

// revocationTime is the time within which docs/acl.md guarantees that a revocation takes effect.
const revocationTime = 5 * time.Second

// revocationFixture is a cluster with four users, all with the password "old". The revoke method
// removes the user "deleted", withdraws the key and channel permissions of "limited", changes the
// password of "rotated", and leaves "other" unchanged. The tests inject faults into the last node,
// faultyNode.
type revocationFixture struct {
	*machines
	admin     *resptest.Client
	diskHangs atomic.Bool
	users     peers.Users // the faulty node's users
}

const faultyNode = 2

// withRevocations starts the cluster, creates the four users with full permissions, and runs test.
func withRevocations(t *testing.T, test func(*testing.T, *revocationFixture)) {
	onMachines(t, func(t *testing.T, m *machines) {
		r := &revocationFixture{machines: m}
		defer r.diskHangs.Store(false)
		m.adjust = func(i int, c *vegadb.Config) {
			c.ACLPasswordHash = "sha256"
			if i == faultyNode {
				c.Machine.Adjust = func(o *node.Options) {
					o.FS = hangingDisk(&r.diskHangs)
					r.users = o.Cluster.Users
				}
			}
		}
		m.form()
		r.admin = resptest.Dial(t, addrOf(0))
		for _, name := range []string{"deleted", "limited", "rotated", "other"} {
			r.admin.Want("+OK", "ACL SETUSER "+name+" on >old ~* &* +@all")
		}
		test(t, r)
	})
}

// logIn connects to addr as the named user and runs the setup commands, which must succeed.
func (r *revocationFixture) logIn(addr, name string, setup ...string) *resptest.Client {
	r.t.Helper()
	return resptest.Dial(r.t, addr, append([]string{"AUTH " + name + " old"}, setup...)...)
}

// revoke applies all three revocations in a single change.
func (r *revocationFixture) revoke() wire.AdminUsersReply {
	r.t.Helper()
	users := "user default on nopass ~* &* +@all\nuser other on >old ~* &* +@all\n" +
		"user limited on >old +@all\nuser rotated on >new ~* &* +@all\n"
	for i := range 30 { // so that the update needs a full-size packet
		users += fmt.Sprintf("user unused%d on >unused\n", i)
	}
	db := inprocess.Open(r.t, client.Options{Addresses: []string{addrOf(0)}, Timeout: time.Minute})
	request := wire.AdminRequest{Op: wire.AdminUsers, Document: users}
	body, err := db.Admin(r.t.Context(), request.Append(nil), client.WithNode(addrOf(0)))
	var reply wire.AdminUsersReply
	if err := errors.Join(err, json.Unmarshal(body, &reply)); err != nil {
		r.t.Fatalf("replacing the users failed: %v", err)
	}
	return reply
}

// setPathsTo changes the network paths from the other nodes to host, without closing any
// connections.
func (r *revocationFixture) setPathsTo(host string, p simnet.Path) {
	for i := range r.nodes {
		if hostOf(i) != host {
			r.network.SetPath(hostOf(i), host, p)
		}
	}
}

// wantNoAccess revokes permissions while fault affects the server at addr. Just before the fault is
// healed, it tries to use the revoked permissions on that server, and checks that nothing is read
// or written. unconfirmed is the expected prefix of the list of servers that did not confirm the
// change.
func (r *revocationFixture) wantNoAccess(addr, unconfirmed string, fault func()) {
	t := r.t
	r.admin.Want("+OK", "CONFIG SET notify-keyspace-events EA")
	commands := []string{"SET stolen 1", "GET a", "GET b", "MGET a b", "MSET stolen 1 b 1", "PUBLISH news stolen"}
	// Before the revocation, open connections for the users that will lose access. The idle ones
	// send a command afterwards, and the waiting ones are already blocked or subscribed. A reply
	// that contains "secret", or a write of "stolen", shows that a revoked permission was used.
	var idle, waiting []*resptest.Client
	for _, name := range []string{"deleted", "limited"} {
		for range commands {
			idle = append(idle, r.logIn(addr, name, "SET a 0", "SET b 0"))
		}
		blocked := r.logIn(addr, name)
		blocked.Send("BLPOP queue 0")
		waiting = append(waiting, blocked, r.logIn(addr, name, "SUBSCRIBE __keyevent@0__:set"))
	}
	unaffected := []*resptest.Client{r.logIn(addr, "other"), r.logIn(addr, "rotated")}
	listener := resptest.Dial(t, addrOf(0), "SUBSCRIBE news")

	fault()
	// Revoke the permissions while the fault is active.
	got := strings.Join(r.revoke().Unconfirmed, ", ")
	if !strings.HasPrefix(got, unconfirmed) || (got == "") != (unconfirmed == "") {
		t.Errorf("the unconfirmed servers are %q, want %q", got, unconfirmed)
	}
	time.Sleep(revocationTime)
	// The revocation must now be in effect. Write secrets and try to use the old permissions. The
	// key named "secret" would be revealed by a keyspace notification.
	r.admin.Want("+OK", "MSET a secret b secret secret 1")
	r.admin.Want(1, "RPUSH queue secret")
	for i, c := range idle {
		c.Send(commands[i%len(commands)])
	}
	late := resptest.Dial(t, addr)
	loggedIn := resptest.Match(late.Do("AUTH rotated old"), "+OK")
	time.Sleep(500 * time.Millisecond)

	r.diskHangs.Store(false)
	// Heal the fault, so that any delayed command can run, and then inspect all replies.
	r.setPathsTo(strings.Split(addr, ":")[0], workingLink)
	time.Sleep(10 * time.Second)
	if loggedIn {
		late.Send("SET stolen 1")
	}
	for i, c := range append(append(waiting, idle...), late, listener) {
		c.Timeout = 10 * time.Millisecond
		for reply := c.Receive(); !resptest.Lost(reply); reply = c.Receive() {
			if strings.Contains(reply, "secret") || strings.Contains(reply, "\nstolen") {
				t.Errorf("client %d received %q through a revoked permission", i, reply)
			}
		}
	}
	r.admin.Want(0, "EXISTS stolen")
	// The blocked BLPOPs must not have removed the element.
	r.admin.Want(1, "LLEN queue")
	for _, c := range unaffected {
		c.Want("secret", "GET b")
	}
}

func TestRevocation_ReachesAFaultyServer(t *testing.T) {
	// smallPackets loses the large packet that carries the new users. firewall blocks new
	// connections but leaves existing ones working, including those that the health checks keep open.
	smallPackets := simnet.Path{Latency: time.Millisecond, MTU: 1400}
	firewall := simnet.Path{Latency: time.Millisecond, NoDial: true}
	for name, tc := range map[string]struct {
		addr, unconfirmed string
		diskHangs         bool
		incoming          simnet.Path
	}{
		"hung disk": {addrOf(faultyNode), "", true, workingLink},
		// The columns are the server under test, the server expected not to confirm ("" for none),
		// whether the disk of faultyNode (db3) hangs, and the network path to the server under
		// test.
		"hung disk and firewall":       {addrOf(faultyNode), "", true, firewall},
		"node that receives nothing":   {addrOf(faultyNode), "node db3", false, simnet.Path{Cut: true}},
		"node with a small MTU":        {addrOf(faultyNode), "node db3", false, smallPackets},
		"router and hung disk":         {routerAddr, "", true, workingLink},
		"router that receives nothing": {routerAddr, "router " + routerAddr, false, simnet.Path{Cut: true}},
	} {
		t.Run(name, func(t *testing.T) {
			withRevocations(t, func(_ *testing.T, r *revocationFixture) {
				r.startRouter()
				time.Sleep(time.Second) // wait for the router to start polling all nodes
				r.wantNoAccess(tc.addr, tc.unconfirmed, func() {
					if tc.diskHangs {
						r.hangDisk()
					}
					r.setPathsTo(strings.Split(tc.addr, ":")[0], tc.incoming)
				})
			})
		})
	}
}

// hangDisk makes the faulty node's disk hang, and waits until that node no longer leads any Raft
// group.
func (r *revocationFixture) hangDisk() {
	r.diskHangs.Store(true)
	// Write to the logs, so that the node runs into the hung disk.
	r.admin.DoAll("SET a 0", "SET b 0", "SCRIPT FLUSH")
	time.Sleep(5 * time.Second)
}

func TestRevocation_CancelsAdminCommandsWaitingOnAnIsolatedNode(t *testing.T) {
	for name, tc := range map[string]struct {
		user      string
		diskHangs bool
	}{
		"deleted user":     {"deleted", false},
		"revoked password": {"rotated", false},
		"hung disk":        {"deleted", true},
	} {
		t.Run(name, func(t *testing.T) {
			withRevocations(t, func(t *testing.T, r *revocationFixture) {
				addr := addrOf(faultyNode)
				if tc.diskHangs {
					r.hangDisk()
				}
				r.setPathsTo(hostOf(faultyNode), simnet.Path{Cut: true})
				r.revoke()
				time.Sleep(revocationTime)
				// The isolated node has not seen the revocation, so the user can still log in there
				// and send commands. FLUSHALL or SWAPDB would make the key "kept" disappear.
				r.admin.Want("+OK", "SET kept 1")
				for _, command := range []string{"ACL SETUSER backdoor", "FLUSHALL", "SWAPDB 0 1"} {
					r.logIn(addr, tc.user).Send(command)
				}
				r.logIn(addr, tc.user).Send("FUNCTION LOAD", libraryWithOne)
				time.Sleep(time.Second)
				r.setPathsTo(hostOf(faultyNode), workingLink)
				time.Sleep(3 * time.Second)
				r.diskHangs.Store(false)
				time.Sleep(10 * time.Second)
				// None of the four commands may have taken effect after the node reconnected.
				r.admin.Want(0, "ACL DELUSER backdoor")
				r.admin.Want(1, "EXISTS kept")
				r.admin.Want(resptest.Contains("not found"), "FCALL one 0")
			})
		})
	}
}

func TestRevocation_ReportsAStoppedNode(t *testing.T) {
	withRevocations(t, func(t *testing.T, r *revocationFixture) {
		r.kill(faultyNode)
		time.Sleep(revocationTime)
		reply := r.revoke()
		if len(reply.Unconfirmed) != 0 || !strings.HasPrefix(strings.Join(reply.Stopped, ""), "node db3") {
			t.Errorf("unconfirmed = %q, stopped = %q; want none unconfirmed and db3 stopped",
				reply.Unconfirmed, reply.Stopped)
		}
	})
}

func TestRevocation_ReportsADisconnectedRouterUntilItReturns(t *testing.T) {
	withRevocations(t, func(_ *testing.T, r *revocationFixture) {
		r.startRouter()
		time.Sleep(time.Second) // wait for the router to start polling all nodes
		r.setPathsTo(routerHost, simnet.Path{Cut: true})
		// The router must be named by the deletion, and again by a retry after revocationTime.
		for range 2 {
			r.admin.Want(resptest.Contains("router "+routerAddr), "ACL DELUSER deleted")
			time.Sleep(revocationTime)
		}
		r.setPathsTo(routerHost, workingLink)
		time.Sleep(10 * time.Second)
		r.admin.Want(0, "ACL DELUSER deleted")
	})
}

func TestRevocation_HoldsWithoutAMajority(t *testing.T) {
	withRevocations(t, func(t *testing.T, r *revocationFixture) {
		r.admin.Want("+OK", "SET a 0")
		r.setPathsTo(hostOf(faultyNode), simnet.Path{Cut: true})
		r.admin.Want(resptest.Contains(wire.UnconfirmedUsersText+"node db3"), "ACL DELUSER deleted")
		r.admin.Want(resptest.Contains("node db3"), "ACL DELUSER deleted")
		r.diskHangs.Store(true)
		// With node 1 down and the faulty node's disk hung, no majority can commit. Once
		// reconnected, the faulty node must still learn of the deletion, and serve local reads to
		// other users.
		r.kill(1)
		r.setPathsTo(hostOf(faultyNode), workingLink)
		time.Sleep(revocationTime)
		r.want(addrOf(faultyNode), "AUTH|deleted|old", "-WRONGPASS")
		r.logIn(addrOf(faultyNode), "other", "VEGA CONSISTENCY local", "GET a")
	})
}

func TestRevocation_RoutineChangesDoNotDisturbClients(t *testing.T) {
	withRevocations(t, func(t *testing.T, r *revocationFixture) {
		r.startRouter()
		cache := r.logIn(routerAddr, "other", "HELLO 3", "CLIENT TRACKING on", "GET cached")
		clients := []*resptest.Client{r.logIn(routerAddr, "rotated"), r.logIn(addrOf(1), "rotated")}
		// Change a password repeatedly. Clients that are already logged in must continue to work.
		for i := range 25 {
			password := fmt.Sprint("new", i)
			r.admin.Want("+OK", "ACL SETUSER rotated resetpass", ">"+password)
			resptest.Dial(t, routerAddr, "AUTH rotated "+password)
			for _, c := range clients {
				c.Want("+OK", "MSET a 1 b 1")
			}
			time.Sleep(250 * time.Millisecond)
		}
		cache.Want("+PONG", "PING") // no invalidation precedes the reply
		for i, n := range r.nodes {
			if closed := n.Facts().Server.Closed["killed"]; closed != 0 {
				t.Errorf("node %d closed %d connections, want none", i, closed)
			}
		}
	})
}

func TestRevocation_CancelsABlockedCommandThatWaitsForALeader(t *testing.T) {
	withRevocations(t, func(t *testing.T, r *revocationFixture) {
		r.startRouter()
		// Disconnect the router from the leader of the key "b", so that BLPOP waits in the router.
		leader := hostOf(r.leaderOfB())
		r.admin.Want(1, "RPUSH b secret")
		r.network.SetPath(routerHost, leader, simnet.Path{Cut: true})
		r.network.Reset(routerHost, leader)
		time.Sleep(time.Second)
		blocked := r.logIn(routerAddr, "limited")
		blocked.Send("BLPOP b 0")
		time.Sleep(time.Second)
		r.revoke()
		time.Sleep(revocationTime)
		r.network.SetPath(routerHost, leader, workingLink)
		blocked.Receive()
		// The BLPOP lost its permission while it waited, so it must not have removed the element.
		r.admin.Want(1, "LLEN b")
	})
}

// The faulty node receives a version of the users with a revision that the log never committed. A
// later deletion, which has a lower revision, must still take effect there.
func TestRevocation_OverridesAUserUpdateThatTheLogHasLost(t *testing.T) {
	withRevocations(t, func(t *testing.T, r *revocationFixture) {
		lost := r.users.Newest()
		lost.Revision += 3
		r.users.Receive(lost)
		r.admin.Want(1, "ACL DELUSER deleted")
		time.Sleep(revocationTime)
		for i := range r.nodes {
			r.want(addrOf(i), "AUTH|deleted|old", "-WRONGPASS")
		}
	})
}

func TestRemove_ClosesTheConnectionsOfTheNode(t *testing.T) {
	withRevocations(t, func(t *testing.T, r *revocationFixture) {
		writer := r.logIn(addrOf(faultyNode), "other", "SET a 0", "SET b 0", "PUBLISH news 0")
		db := inprocess.Open(t, client.Options{Addresses: []string{addrOf(0)}})
		remove := wire.AdminRequest{Op: wire.AdminRemove, Node: r.nodes[faultyNode].Facts().Node.NodeID}
		if _, err := db.Admin(t.Context(), remove.Append(nil)); err != nil {
			t.Fatalf("removing the node failed: %v", err)
		}
		suite.Eventually(t, "the node is removed", func() bool { return len(r.status(0).Nodes) == 2 })
		time.Sleep(500 * time.Millisecond)
		// A connection that was opened before the removal must no longer be able to write.
		writer.Do("SET stolen 1")
		r.admin.Want(0, "EXISTS stolen")
	})
}
