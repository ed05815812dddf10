// Package killtest tests the stores from steps 9 and 13 as a cluster of three real processes. It
// kills the processes under load and passes all requests and replies to VegaDB's linearizability
// checker. It is imported only by tests.
package killtest

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/testkit/testports"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/04-client/client"
	"github.com/prakashpandey/vegadb/learn/08-routing/router"
	"github.com/prakashpandey/vegadb/learn/09-cluster/cluster"
	"github.com/prakashpandey/vegadb/learn/hang"
)

// asNode is the environment variable that makes the test binary run as a node. The tests start
// nodes by executing their own binary with this variable set.
const asNode = "VEGA_LEARN_NODE"

// Main implements a step's TestMain. In a node process, it runs the step's main function instead of
// the tests.
func Main(m *testing.M, main func()) {
	hang.WatchCluster()
	if os.Getenv(asNode) == "" {
		os.Exit(m.Run())
	}
	// Stdin closes when the test process exits for any reason, so the node never outlives the test.
	go func() {
		io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	log.SetOutput(quietLogWriter{})
	main()
}

// quietLogWriter is a log writer that filters out a node's messages about requests and connections.
type quietLogWriter struct{}

func (quietLogWriter) Write(line []byte) (int, error) {
	text := string(line)
	if strings.Contains(text, " -> ") || strings.HasPrefix(text, "listening") || strings.HasPrefix(text, "client") {
		return len(line), nil
	}
	return os.Stderr.Write(line)
}

// KillNodes runs a workload while it kills and restarts a leader, then another node, and finally
// all three nodes. It checks that no acknowledged write is lost and that the history is
// linearizable.
func KillNodes(t *testing.T) {
	c := startCluster(t)
	stopLoad := c.startLoad()
	c.awaitProgress()

	leader := c.leaderOf(0)
	c.kill(leader)
	c.awaitProgress() // Two nodes are enough.
	c.start(leader)
	other := (leader + 1) % 3
	c.kill(other)
	// Every write now depends on the node that just restarted.
	c.awaitProgress()
	c.start(other)
	c.awaitProgress()

	c.kill(0, 1, 2)
	c.start(0, 1, 2)
	c.awaitProgress()

	stopLoad()
	lost, report := c.check()
	t.Log(report)
	if len(lost) > 0 || report.Verdict != lincheck.Legal {
		t.Errorf("lost keys = %v, linearizability verdict = %s; want no lost keys and a legal history",
			lost, report.Verdict)
	}
}

// EraseDisks verifies that the checks in KillNodes are able to fail. It deletes the data of all
// nodes, and expects both checks to detect the loss.
func EraseDisks(t *testing.T) {
	c := startCluster(t)
	c.kill(0, 1, 2)
	if err := os.RemoveAll(c.dir); err != nil {
		t.Fatal(err)
	}
	c.start(0, 1, 2)
	if lost, report := c.check(); len(lost) != len(c.acknowledged) || report.Verdict != lincheck.Illegal {
		t.Errorf("%d of %d keys were reported lost, want all of them and an illegal history; checker report: %v",
			len(lost), len(c.acknowledged), report)
	}
}

// testCluster manages three node processes and records the history of all requests sent to them.
type testCluster struct {
	t         *testing.T
	dir       string
	nodes     []string
	layout    *cluster.Layout
	processes [3]*exec.Cmd
	exited    [3]chan struct{} // closed when the process has exited
	recorder  *lincheck.Recorder
	successes atomic.Int64 // the number of workload operations that were executed

	keys int // how many keys newKey has tried
	// acknowledged lists the keys that writeOnce wrote successfully. The value of each key is the
	// key itself.
	acknowledged []string
}

// startCluster starts a cluster and waits until every partition has acknowledged some writes.
func startCluster(t *testing.T) *testCluster {
	c := &testCluster{t: t, dir: t.TempDir(), recorder: lincheck.NewRecorder(lincheck.Monotonic())}
	// Each node needs two consecutive ports, one for clients and one for its peers.
	first := testports.Take(t, 6)
	for i := range 3 {
		c.nodes = append(c.nodes, fmt.Sprint("127.0.0.1:", first+2*i))
	}
	var err error
	c.layout, err = cluster.NewLayout(c.nodes)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.kill(0, 1, 2) })
	c.start(0, 1, 2)
	c.writeToEachPartition()
	return c
}

func (c *testCluster) start(nodes ...int) {
	for _, i := range nodes {
		cmd := exec.Command(os.Args[0], "-nodes", strings.Join(c.nodes, ","), "-node", fmt.Sprint(i+1), "-dir", c.dir)
		cmd.Env = append(os.Environ(), asNode+"=1")
		cmd.Stderr = os.Stderr
		// The pipe is never written to. The node exits when it closes; see Main.
		if _, err := cmd.StdinPipe(); err != nil {
			c.t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			c.t.Fatal(err)
		}
		exited := make(chan struct{})
		go func() {
			cmd.Wait()
			close(exited)
		}()
		c.processes[i] = cmd
		c.exited[i] = exited
	}
}

// kill sends SIGKILL to all the given nodes, and only then waits for them to exit.
func (c *testCluster) kill(nodes ...int) {
	for _, i := range nodes {
		if cmd := c.processes[i]; cmd != nil {
			cmd.Process.Kill()
		}
	}
	for _, i := range nodes {
		if cmd := c.processes[i]; cmd != nil {
			<-c.exited[i]
			// The exit code is -1 if the process was terminated by a signal.
			if code := cmd.ProcessState.ExitCode(); code >= 0 && runtime.GOOS != "windows" {
				c.t.Errorf("node %d exited with code %d before it was killed", i+1, code)
			}
			c.processes[i] = nil
			c.exited[i] = nil
		}
	}
}

// eventually waits until cond returns true. It fails the test early if a node exits on its own, for
// example after a panic or a detected endless loop.
func (c *testCluster) eventually(what string, cond func() bool) {
	suite.Eventually(c.t, what, func() bool {
		for i, exited := range c.exited {
			select {
			case <-exited:
				c.t.Fatalf("node %d exited unexpectedly. See its output above.", i+1)
			default:
			}
		}
		return cond()
	})
}

// connect returns a client that is connected to a single node.
func (c *testCluster) connect(node string) protocol.Store {
	conn := client.New(node, 5*time.Second)
	c.t.Cleanup(conn.Close)
	return conn
}

func (c *testCluster) newRouter() protocol.Store {
	return router.New(c.layout.Placement, c.connect, time.Second)
}

// startLoad starts clients that concurrently get, put and delete the same few keys.
func (c *testCluster) startLoad() (stop func()) {
	workload := lincheck.Workload{
		Seed: suite.Seed(c.t), Clients: 6, Keys: 4, OpsPerKey: 100, Pause: 5 * time.Millisecond,
		Mix: lincheck.Mix{Get: 5, Put: 4, Delete: 1},
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		workload.Run(ctx, c.recorder, func(int) lincheck.Store { return historyStore{c.newRouter(), &c.successes} })
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	c.t.Cleanup(stop)
	return stop
}

// newKey returns an unused key that belongs to the given partition.
func (c *testCluster) newKey(partition int) string {
	for {
		c.keys++
		if key := fmt.Sprint("once-", c.keys); c.layout.Placement.Partition(key) == partition {
			return key
		}
	}
}

// writeOnce writes a new key and reports whether the write was acknowledged.
func (c *testCluster) writeOnce(store protocol.Store, partition int) bool {
	key := c.newKey(partition)
	// Client 100 is distinct from the six clients of startLoad.
	call := c.recorder.Begin(lincheck.Op{Client: 100, Kind: lincheck.Put, Key: key, Value: key})
	reply := store.Do(protocol.Request{Op: protocol.Put, Key: key, Value: key})
	call.End(toHistoryReply(reply))
	if reply.Status == protocol.Invalid {
		c.t.Fatalf("a valid Put returned %v.\nMake sure that the tests in package cluster pass first.", reply)
	}
	if reply.Status == protocol.OK {
		c.acknowledged = append(c.acknowledged, key)
	}
	return reply.Status == protocol.OK
}

// writeToEachPartition waits until each partition has acknowledged some writes.
func (c *testCluster) writeToEachPartition() {
	r := c.newRouter()
	for partition := range c.layout.Placement.Partitions() {
		for range 5 {
			c.eventually("a write is acknowledged", func() bool { return c.writeOnce(r, partition) })
		}
	}
}

// awaitProgress waits until every partition accepts writes and the workload has completed 100 more
// operations. Waiting for progress rather than for a fixed time keeps the test reliable on slow
// machines.
func (c *testCluster) awaitProgress() {
	c.writeToEachPartition()
	goal := c.successes.Load() + 100
	c.eventually("the load makes progress", func() bool { return c.successes.Load() >= goal })
}

// leaderOf returns the partition's leader, which it identifies as the node that accepts both a
// write and a read.
func (c *testCluster) leaderOf(partition int) (node int) {
	clients := []protocol.Store{c.connect(c.nodes[0]), c.connect(c.nodes[1]), c.connect(c.nodes[2])}
	c.eventually("a node becomes the leader", func() bool {
		node = (node + 1) % 3
		read := protocol.Request{Op: protocol.Get, Key: c.newKey(partition)}
		return c.writeOnce(clients[node], partition) && clients[node].Do(read).Executed()
	})
	return node
}

// check reads all keys. It returns the acknowledged keys that are missing, and the linearizability
// checker's report.
func (c *testCluster) check() (lost []string, report lincheck.Report) {
	r := c.newRouter()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if unread := lincheck.ReadAll(ctx, c.recorder, historyStore{r, &c.successes}); unread > 0 {
		c.t.Fatalf("%d keys could not be read", unread)
	}
	for _, key := range c.acknowledged {
		var reply protocol.Reply
		c.eventually("a read is executed", func() bool {
			reply = r.Do(protocol.Request{Op: protocol.Get, Key: key})
			return reply.Executed()
		})
		if reply.Value != key {
			lost = append(lost, key)
		}
	}
	return lost, lincheck.Check(c.recorder.History(), lincheck.Options{MinimizeTime: time.Second})
}

// historyStore adapts a protocol.Store to the lincheck.Store interface, and counts successful
// operations.
type historyStore struct {
	store     protocol.Store
	successes *atomic.Int64
}

func (c historyStore) Do(_ context.Context, op lincheck.Op) lincheck.Reply {
	ops := map[lincheck.Kind]protocol.Op{
		lincheck.Get: protocol.Get, lincheck.Put: protocol.Put, lincheck.Delete: protocol.Delete,
	}
	reply := c.store.Do(protocol.Request{Op: ops[op.Kind], Key: op.Key, Value: op.Value})
	if reply.Executed() {
		c.successes.Add(1)
	}
	return toHistoryReply(reply)
}

// toHistoryReply converts a reply for the linearizability checker. It reports a rejected request as
// Failed, so the checker verifies that such a write never takes effect.
func toHistoryReply(reply protocol.Reply) lincheck.Reply {
	switch {
	case reply.Executed():
		return lincheck.Reply{Outcome: lincheck.OK, Found: reply.Status == protocol.OK, Got: reply.Value}
	case reply.Status == protocol.Unknown:
		return lincheck.Reply{Outcome: lincheck.Unknown, Error: reply.Value}
	}
	return lincheck.Reply{Outcome: lincheck.Failed, Error: reply.Value}
}
