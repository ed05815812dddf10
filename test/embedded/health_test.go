//go:build integration || long

package embedded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/testnet"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests how nodes and routers behave, and whether they report that they are ready, while
// a cluster is forming or has lost a node, a disk or a network link. It also defines the machines
// fixture, which other files use too. The tests run on a simulated clock, so long sleeps take no
// real time.

// machines is a cluster of three nodes that share the same --join list. Each node has its own IP
// address on a simulated network, so that a test can cut individual links.
type machines struct {
	t       *testing.T
	network *simnet.Network
	nodes   [3]*app.Node
	running [3]*simnet.Process
	dirs    [3]string
	adjust  func(i int, c *vegadb.Config) // may be nil

	routerReplaced chan error // receives the error if the router's cluster is replaced
}

// onMachines runs test in a bubble with three simulated machines. The test must start the nodes
// itself, usually by calling form.
func onMachines(t *testing.T, test func(t *testing.T, m *machines)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &machines{t: t, network: simnet.New(1)}
		m.network.SetDefault(workingLink)
		clients := m.network.Start("10.0.1.1")
		testnet.Assign(t, clients)
		t.Cleanup(func() {
			clients.Kill()
			time.Sleep(time.Minute) // let sleeping goroutines exit
			m.network.Close()
		})
		for i := range m.dirs {
			m.dirs[i] = t.TempDir()
			defer m.kill(i)
		}
		test(t, m)
	})
}

var workingLink = simnet.Path{Latency: time.Millisecond}

func hostOf(i int) string { return fmt.Sprint("10.0.0.", i+1) }
func addrOf(i int) string { return hostOf(i) + ":8342" }

// launch starts node i. It returns once the node has joined or created a cluster.
func (m *machines) launch(i int) error {
	c := vegadb.DefaultConfig()
	c.Name = fmt.Sprint("db", i+1)
	c.DataDir = m.dirs[i]
	c.Addr = addrOf(i)
	c.PeerAddr = hostOf(i) + ":8344"
	c.AdminAddr = ""
	c.RedisClusterAddr = config.RedisClusterNone
	c.Join = "10.0.0.1:8344,10.0.0.2:8344,10.0.0.3:8344"
	c.AllowNoAuth = true
	c.Partitions = 2
	c.LogSegmentBytes = 8 << 20
	c.MaxValueBytes = 1 << 20
	m.running[i] = m.network.Start(hostOf(i))
	c.Machine = &node.Machine{Network: m.running[i]}
	if m.adjust != nil {
		m.adjust(i, &c)
	}
	n, err := app.Launch(app.Config{Server: c.Settings, Import: c.Import, Logger: c.Logger, OnFatal: c.OnFatal, Machine: c.Machine})
	m.nodes[i] = n
	return err
}

// launchAll starts all nodes concurrently.
func (m *machines) launchAll() {
	errs := make(chan error)
	for i := range m.nodes {
		go func() { errs <- m.launch(i) }()
	}
	if err := errors.Join(<-errs, <-errs, <-errs); err != nil {
		m.t.Fatalf("starting the nodes failed: %v", err)
	}
}

// form starts all nodes and waits until the cluster has settled.
func (m *machines) form() {
	m.launchAll()
	m.awaitReady(0, 1, 2)
	suite.EventuallySucceeds(m.t, func() error { return status.Converged(m.status(0)) })
}

// kill simulates a crash. It disconnects node i before stopping it, so that the node cannot
// transfer its leadership.
func (m *machines) kill(i int) {
	if m.nodes[i] != nil {
		m.running[i].Kill()
		ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		m.nodes[i].Close(ctx)
		m.nodes[i] = nil
	}
}

// wipe kills node i and restarts it with an empty data directory.
func (m *machines) wipe(i int) {
	m.kill(i)
	m.dirs[i] = m.t.TempDir()
	if err := m.launch(i); err != nil {
		m.t.Fatalf("starting the wiped node failed: %v", err)
	}
}

func (m *machines) awaitReady(nodes ...int) {
	m.t.Helper()
	for _, i := range nodes {
		suite.EventuallySucceeds(m.t, func() error {
			if s := m.nodes[i].State(); !s.Ready {
				return fmt.Errorf("node %d is not ready: %+v", i, s)
			}
			return nil
		})
	}
}

func (m *machines) setLink(a, b string, p simnet.Path) {
	m.network.SetPath(a, b, p)
	m.network.SetPath(b, a, p)
}

func (m *machines) status(i int) *wire.ClusterStatus { return m.nodes[i].ClusterStatus(m.t.Context()) }

// health returns the one-line summary of the cluster's health, as seen by node i.
func (m *machines) health(i int) string { return new(status.Evaluate(m.status(i))).Line() }

// leaders returns the name and term of each partition's leader, as seen by node i.
func (m *machines) leaders(i int) (names []string) {
	v := status.New(m.status(i))
	for _, p := range v.Status.Partitions {
		names = append(names, fmt.Sprint(v.Name(p.Leader), " in term ", p.Term))
	}
	return names
}

// want sends a command, whose arguments are separated by "|", and checks that the raw RESP reply
// begins with prefix.
func (m *machines) want(address, command, prefix string) {
	m.t.Helper()
	if got := resptest.Dial(m.t, address).Do(strings.Split(command, "|")); !strings.HasPrefix(got, prefix) {
		m.t.Errorf("%q at %s = %q, want %q", command, address, got, prefix)
	}
}

func (m *machines) startRouter(options ...func(*config.Router)) *app.Router {
	settings := config.DefaultRouter()
	settings.Cluster = strings.Join([]string{addrOf(0), addrOf(1), addrOf(2)}, ",")
	settings.Front.Addr = routerAddr
	settings.Front.AdminAddr = ""
	settings.Front.AllowNoAuth = true
	for _, option := range options {
		option(&settings)
	}
	m.routerReplaced = make(chan error, 1)
	router, err := app.StartRouter(app.RouterOptions{
		Settings: settings, Network: m.network.Start(routerHost),
		OnReplaced: func(err error) { m.routerReplaced <- err },
	})
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { router.Close(context.Background()) })
	suite.Eventually(m.t, "the router is ready", func() bool { return router.State().Ready })
	return router
}

const (
	routerHost     = "10.0.2.1"
	routerAddr     = routerHost + ":8350"
	libraryWithOne = "#!lua name=one\nredis.register_function('one', function() return 1 end)"
)

func TestForming_ClusterRejectsWritesUntilItCanSurviveTheLossOfANode(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		// The third node responds while the founding node looks for its peers, but then fails
		// before joining, because its partition count is different.
		m.adjust = func(i int, c *vegadb.Config) {
			if i == 2 {
				c.Partitions = 5
			}
		}
		failed := make(chan error)
		go func() { failed <- m.launch(2) }()
		go func() { failed <- m.launch(1) }()
		if err := errors.Join(m.launch(0), <-failed, <-failed); err == nil || m.nodes[0] == nil || m.nodes[1] == nil {
			t.Fatalf("launching the nodes returned %v, want only the third node to fail", err)
		}
		time.Sleep(10 * time.Second)
		m.startRouter()
		for _, address := range []string{addrOf(0), addrOf(1), routerAddr} {
			for _, write := range []string{
				"SET|a|1", "SET|b|1", "MSET|a|1|b|1", "FLUSHALL", "FUNCTION|LOAD|" + libraryWithOne,
				"EVAL|return redis.call('incr', KEYS[1])|1|a",
			} {
				m.want(address, write, "-NOREPLICAS ")
			}
			m.want(address, "EXISTS|a|b", ":0")
			replies := resptest.Dial(t, address).Pipeline([][]string{{"MULTI"}, {"SET", "a", "1"}, {"EXEC"}})
			if !strings.Contains(strings.Join(replies, ""), "NOREPLICAS") {
				t.Errorf("a transaction at %s returned %q, want NOREPLICAS", address, replies)
			}
		}
		db, err := client.Open(t.Context(),
			client.Options{Addresses: []string{addrOf(0)}, Dial: m.network.Start("10.0.1.2").DialContext})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		if _, err := db.Put(t.Context(), "a", nil); !errors.Is(err, client.ErrNoReplicas) {
			t.Errorf("Put = %v, want ErrNoReplicas", err)
		}
		if line, state := m.health(0), m.nodes[0].State(); !strings.HasPrefix(line, "unavailable: the new cluster") ||
			state.Ready {
			t.Errorf("status = %q and state = %+v, want a cluster that is still forming and not ready", line, state)
		}

		// Let the third node join. The first accepted write must then survive the loss of a node.
		m.adjust = nil
		if err := m.launch(2); err != nil {
			t.Fatal(err)
		}
		suite.EventuallySucceeds(t, func() error {
			_, err := db.Put(t.Context(), "a", []byte("first"))
			return err
		})
		m.kill(0)
		m.want(addrOf(1), "GET|a", "$5\r\nfirst")
		m.want(addrOf(2), "MSET|a|1|b|1", "+OK")
	})
}

func TestImport_WorksWhenAllNodesStartWithTheSameCommand(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dump.rdb")
	var dump bytes.Buffer
	w := rdb.NewWriter(&dump)
	document := rdb.JSON([]byte(`"imported"`))
	err := errors.Join(
		w.AddLibraries(rdb.DumpLibraries([][]byte{[]byte(libraryWithOne)})),
		w.Add(0, []byte("a"), 0, rdb.Dump(&document)),
		w.Close())
	if err := errors.Join(err, os.WriteFile(file, dump.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}

	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) { c.Import = file }
		m.form()
		m.wipe(0) // it finds the existing cluster and does not import again
		m.awaitReady(0)
		m.want(addrOf(0), "JSON.GET|a", "$10\r\n\"imported\"")
		m.want(addrOf(1), "FCALL|one|0", ":1")

		m.kill(2)
		m.dirs[2] = t.TempDir()
		// A wiped node that names a different file must fail to start.
		m.adjust = func(_ int, c *vegadb.Config) { c.Import = file + ".other" }
		if err := m.launch(2); err == nil || !strings.Contains(err.Error(), "already exists") {
			t.Errorf("joining with a different import file returned %v, want an error that the "+
				"cluster already exists", err)
		}
	})
}

// A cluster that is rebuilt from the data of a single node must accept writes, although the old
// cluster required two replicas.
func TestRecover_LowersMinReplicasAndReportsIt(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		for i := range m.nodes {
			m.kill(i)
		}
		to := filepath.Join(t.TempDir(), "recovered")
		report, err := recoverLastCopy(t, to, m.dirs[1])
		if err != nil || report.MinReplicas != 2 {
			t.Fatalf("RecoverLastCopy() = %+v, %v; want a report with the previous minimum of 2", report, err)
		}
		m.dirs[1] = to
		m.adjust = func(_ int, c *vegadb.Config) { c.Join = "" }
		if err := m.launch(1); err != nil {
			t.Fatal(err)
		}
		m.awaitReady(1)
		m.want(addrOf(1), "SET|a|1", "+OK")
	})
}

func TestReady_EachNodeInTurnCanLoseItsVolume(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.want(addrOf(0), "MSET|a|1|b|1", "+OK")
		for i := range m.nodes {
			started := time.Now()
			m.wipe(i)
			m.awaitReady(i)
			if took := time.Since(started); took > 30*time.Second {
				t.Errorf("node %d became ready after %v, want it to replace the old member within 30s", i, took)
			}
		}
		m.want(addrOf(0), "EXISTS|a|b", ":2")
		suite.Eventually(t, "the old members are removed", func() bool {
			return len(m.status(0).Nodes) == 3 && strings.HasPrefix(m.health(0), "healthy")
		})
	})
}

// Replica moves are paused, so the wiped node receives no data. It must stay unready across
// restarts until the moves resume.
func TestReady_NewNodeStaysNewWhenItRestartsBeforeItHasItsReplicas(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		admin := inprocess.Open(t, client.Options{Addresses: []string{addrOf(0)}})
		sendAdmin := func(op wire.AdminOp) {
			if _, err := admin.Admin(t.Context(), (&wire.AdminRequest{Op: op}).Append(nil)); err != nil {
				t.Fatal(err)
			}
		}
		sendAdmin(wire.AdminPause)
		m.wipe(2)
		for range 2 {
			time.Sleep(20 * time.Second)
			if state := m.nodes[2].State(); state.Ready {
				t.Fatalf("the node is ready although it has no replicas; cluster status: %s", m.health(0))
			}
			m.kill(2)
			if err := m.launch(2); err != nil {
				t.Fatal(err)
			}
		}
		sendAdmin(wire.AdminResume)
		m.awaitReady(2)
	})
}

func TestReady_EmptyNodeReplacesNothingWithoutAMajority(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.want(addrOf(0), "SET|a|1", "+OK")
		m.kill(1)
		m.wipe(2)
		time.Sleep(time.Minute)
		if m.nodes[2].State().Ready || len(m.status(0).Nodes) != 3 {
			t.Errorf("wiped node's state = %+v, cluster status = %s; want an unready node and three members",
				m.nodes[2].State(), m.health(0))
		}
		if err := m.launch(1); err != nil {
			t.Fatal(err)
		}
		m.awaitReady(0, 1, 2)
		m.want(addrOf(2), "EXISTS|a", ":1")
	})
}

// The link between two nodes breaks, while both can still reach the third node, the bridge. All
// leaders must move to the bridge, and must stay there while the link flaps.
func TestBrokenLink_LeadersMoveToTheNodeThatEveryoneReachesAndStay(t *testing.T) {
	// Vary the bridge, so that every role, including the meta group's leader, is at one end of the
	// broken link in some subtest.
	for bridge := range 3 {
		t.Run(fmt.Sprint("the bridge is node ", bridge), func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.form()
				a := (bridge + 1) % 3
				b := (bridge + 2) % 3
				m.setLink(hostOf(a), hostOf(b), simnet.Path{Cut: true})
				time.Sleep(15 * time.Second)
				leaders := m.leaders(bridge)
				link := fmt.Sprintf("the link between db%d and db%d is broken", min(a, b)+1, max(a, b)+1)
				for i := range m.nodes {
					m.want(addrOf(i), "MSET|a|1|b|1", "+OK")
					if line := m.health(i); !strings.Contains(line, link) || strings.Contains(line, "is down") {
						t.Errorf("the status at node %d is %q, want %q", i, line, link)
					}
					if state := m.nodes[i].State(); !state.Ready {
						t.Errorf("node %d can reach all leaders but is not ready: %s", i, state.Reason)
					}
				}

				for range 2 { // make the link flap
					m.setLink(hostOf(a), hostOf(b), workingLink)
					time.Sleep(12 * time.Second)
					m.setLink(hostOf(a), hostOf(b), simnet.Path{Cut: true})
					time.Sleep(12 * time.Second)
				}
				if later := m.leaders(bridge); !slices.Equal(later, leaders) {
					t.Errorf("the leaders changed from %q to %q, want no change", leaders, later)
				}
				m.setLink(hostOf(a), hostOf(b), workingLink)
				suite.EventuallySucceeds(t, func() error { return status.Converged(m.status(a)) })
			})
		})
	}
}

func TestBrokenLink_NodeIsNotReadyWhileItCannotReachALeader(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) {
			c.Replicas = 1 // so that no leader can move
			c.Partitions = 3
		}
		m.form()
		m.setLink(hostOf(1), hostOf(2), simnet.Path{Cut: true})
		time.Sleep(15 * time.Second)
		// These are the expected reasons for db1, db2 and db3. db1 reaches both others, so it is
		// ready.
		for i, want := range []string{"", "cannot reach node db3", "cannot reach node db2"} {
			if state := m.nodes[i].State(); state.Ready != (want == "") || !strings.Contains(state.Reason, want) {
				t.Errorf("state of node %d = %+v, want the reason %q", i, state, want)
			}
		}
	})
}

func TestReady_OtherNodesAndRoutersStayReadyWhenALeaderDies(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) {
			c.Replicas = 1 // so that the dead node's partition stays unavailable
			c.Partitions = 3
		}
		m.form()
		router := m.startRouter()
		m.kill(2)
		// Check every 100 ms for 20 seconds.
		for range 200 {
			time.Sleep(100 * time.Millisecond)
			for _, state := range []string{
				m.nodes[0].State().Reason, m.nodes[1].State().Reason, router.State().Reason,
			} {
				if state != "" {
					t.Fatalf("a node or the router is not ready: %s", state)
				}
			}
		}
		m.kill(1)
		if err := m.launch(1); err != nil {
			t.Fatal(err)
		}
		m.awaitReady(1)
	})
}

func TestReady_RouterThatCannotReachALeaderIsNotReady(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		router := m.startRouter()
		v := status.New(m.status(0))
		leader := v.Node(v.Status.Partitions[0].Leader).Addr
		host, _, _ := strings.Cut(leader, ":")
		m.setLink(routerHost, host, simnet.Path{Cut: true})
		time.Sleep(10 * time.Second)
		if state := router.State(); state.Ready || !strings.Contains(state.Reason+state.What, leader) {
			t.Errorf("router state = %+v, want it to be unready and name the leader at %s", state, leader)
		}
		m.setLink(routerHost, host, workingLink)
		suite.Eventually(t, "the router is ready again", func() bool { return router.State().Ready })
	})
}

// PUBSUB NUMPAT is broadcast to all nodes. It must succeed on a connected node even if another node
// is isolated, while the isolated node must close the client's connection.
func TestBroadcast_ReadsSucceedDespiteAnUnreachableNode(t *testing.T) {
	for isolated := range 3 {
		t.Run(fmt.Sprint(isolated), func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.form()
				conn := resptest.Dial(t, addrOf((isolated+1)%3))
				conn.Do("PUBSUB", "NUMPAT") // opens the connections between the nodes
				for other := range 3 {
					m.setLink(hostOf(isolated), hostOf(other), simnet.Path{Cut: other != isolated})
				}
				if got := conn.Do("PUBSUB", "NUMPAT"); got != ":0\r\n" {
					t.Errorf("PUBSUB NUMPAT = %q, want 0", got)
				}
				got := resptest.Dial(t, addrOf(isolated)).Do("PUBSUB", "NUMPAT")
				if !strings.Contains(got, "closed the connection") {
					t.Errorf("PUBSUB NUMPAT on the isolated node = %q, want a closed connection", got)
				}
			})
		})
	}
}

func TestBroadcast_ReadsDoNotWaitForANodeToLoad(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.want(addrOf(0), "SAVE", "+OK")
		m.kill(0)
		release := make(chan struct{})
		defer close(release)
		m.adjust = func(_ int, c *vegadb.Config) {
			c.Machine.FS = vfs.Inject(vfs.OS(), func(op vfs.Op) error {
				// Block the reads of partition 1's snapshot, so that the restarted node never
				// finishes loading.
				if op.Kind == vfs.OpRead && strings.Contains(op.Name, "p00001-") {
					<-release
				}
				return nil
			})
		}
		if err := m.launch(0); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			time.Sleep(time.Second)
			m.want(addrOf(0), "PUBSUB|NUMPAT", "-LOADING")
			m.want(addrOf(1), "PUBSUB|NUMPAT", ":0")
		}
	})
}

func TestBroadcast_ErrorNamesAnUnreachableRouter(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		time.Sleep(time.Second)
		m.setLink(routerHost, hostOf(2), simnet.Path{Cut: true})
		// The node discards its record of the router between the two attempts.
		for _, after := range []time.Duration{time.Second, 40 * time.Second} {
			time.Sleep(after)
			got := resptest.Dial(t, addrOf(2)).Do("CLIENT", "KILL", "ID", "1")
			if !strings.HasPrefix(got, "-ERR only 3 of 4 servers") || !strings.Contains(got, "router "+routerAddr) {
				t.Errorf("after %v, CLIENT KILL = %q, want an error that names the router", after, got)
			}
		}
	})
}
