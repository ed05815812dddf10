package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

var tools = flag.String("tools", "../../dist/programs", "directory that contains the libraries and "+
	"vega-server (see make programs)")

// Four client libraries stay connected to the first node while the cluster grows, splits partitions
// and drains that node. None of them retries or reconnects, so any error or lost connection fails
// the test.
func TestGrowth_ClientsKeepTheirConnectionsAndSeeNoError(t *testing.T) {
	toolsDir, err := filepath.Abs(*tools)
	must(t, err)
	o := options{toolsDir: toolsDir}
	cluster, err := o.open(t.Context(), clustertest.Options{})
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(cluster.Report())
		}
		must(t, cluster.Close())
	})
	c := &growingCluster{cluster, o, t.TempDir()}

	// Start three clients that increment counters, and a BullMQ producer and worker.
	countCtx, stop := context.WithCancel(t.Context())
	defer stop()
	countErr := make(chan error, 1)
	go func() { countErr <- countWithGoRedis(countCtx, c.Node(1).Addr) }()
	_, stopIORedis := c.startScript(t, "ioredis", "node/ioredis-growth.mjs", "count")
	_, stopPHPRedis := c.startScript(t, "phpredis", "php/phpredis-growth.php", "count")
	jobs, stopBullMQ := c.startScript(t, "bullmq", "node/bullmq-growth.mjs", "produce", "work")
	before := c.namedConnections(t)
	for _, name := range []string{"go-redis", "ioredis", "phpredis", "bull:"} {
		if !strings.Contains(fmt.Sprint(before), name) {
			t.Errorf("found no connection for %s in %q", name, before)
		}
	}

	c.growSplitAndDrain(t)

	// A client that had reconnected would appear with a new connection ID.
	if after := c.namedConnections(t); !slices.Equal(after, before) {
		t.Errorf("the connections changed from\n%q\nto\n%q", before, after)
	}
	stop()
	if err := <-countErr; err != nil {
		t.Errorf("the go-redis client failed: %v", err)
	}
	stopIORedis()
	stopPHPRedis()
	stopBullMQ()
	accepted, lost, twice, err := jobs.count()
	if err != nil || lost > 0 || twice > 0 {
		t.Errorf("of %d jobs, %d were lost and %d ran twice (error: %v); want each to run once",
			accepted, lost, twice, err)
	}
	t.Logf("%d connections, %d partitions, %d jobs", len(before), c.partitions(t.Context()), accepted)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// growSplitAndDrain grows the cluster to five nodes, waits for partitions to split, and drains the
// first node until it holds no replicas.
func (c *growingCluster) growSplitAndDrain(t *testing.T) {
	ctx := t.Context()
	await := func(what string, done func(wire.ClusterStatus) bool) {
		t.Helper()
		must(t, wait(ctx, what, func() error {
			s, err := c.Status(ctx)
			if err == nil && !done(s) {
				err = fmt.Errorf("the cluster has %d partitions on the nodes %+v", len(s.Partitions), s.Nodes)
			}
			return err
		}))
	}
	must(t, c.Grow(ctx, grownNodes))
	// The clients' requests would cross any partition boundary, so the cluster would not split on
	// its own to balance the load. Force it to create one partition per node.
	must(t, c.Command(ctx, wire.AdminRequest{Op: wire.AdminSettings, Key: "partitions-per-node", Value: "1"}, nil))
	await("the split", func(s wire.ClusterStatus) bool { return len(s.Partitions) >= grownNodes })
	must(t, wait(ctx, "the cluster", func() error { return c.WaitSettled(ctx) }))

	first, err := c.Node(1).ID()
	must(t, err)
	must(t, c.Command(ctx, wire.AdminRequest{Op: wire.AdminDrain, Node: first}, nil))
	await("the drain", func(s wire.ClusterStatus) bool {
		return slices.ContainsFunc(s.Nodes, func(n wire.NodeStatus) bool {
			return n.ID == first && n.Leads == 0 && n.Replicas == 0
		})
	})
}

// startScript starts one process per role, connected to the first node, and waits until they are
// working. finish stops the processes in the order of roles and checks that each one passed.
func (c *growingCluster) startScript(t *testing.T, name, script string, roles ...string) (q *queue, finish func()) {
	command := append(interpreters(c.o.toolsDir)[filepath.Dir(script)], filepath.Join(c.o.toolsDir, script))
	q = &queue{name: name, command: command, dir: filepath.Join(c.dir, name)}
	must(t, os.Mkdir(q.dir, 0o700))
	var waits []func() error
	for _, role := range roles {
		cmd, err := q.start(c.o, c.Node(1).Addr, role)
		must(t, err)
		t.Cleanup(func() { cmd.Process.Kill() })
		waits = append(waits, cmd.Wait)
	}
	if err := wait(t.Context(), name, q.checkStarted); err != nil {
		output, _ := os.ReadFile(filepath.Join(q.dir, roles[0]+".log")) // it may explain the error
		t.Fatalf("the queue did not run any jobs: %v\n%s", err, output)
	}
	return q, func() {
		must(t, os.WriteFile(filepath.Join(q.dir, "stop"), nil, 0o600))
		for i, role := range roles {
			err := waits[i]()
			output, _ := os.ReadFile(filepath.Join(q.dir, role+".log")) // a missing log fails the check below
			if err != nil || !strings.HasSuffix(string(output), "PASS\n") {
				t.Errorf("%s %s exited with %v, want PASS as its last line:\n%s", name, role, err, output)
			}
		}
	}
}

// namedConnections returns the IDs and names of the clients' connections.
func (c *growingCluster) namedConnections(t *testing.T) (named []string) {
	client := redis.NewClient(&redis.Options{Addr: c.Node(1).Addr})
	defer client.Close()
	list, err := client.ClientList(t.Context()).Result()
	must(t, err)
	for _, fields := range regexp.MustCompile(`(?m)^id=(\d+) .* name=(\S+)`).FindAllStringSubmatch(list, -1) {
		named = append(named, fields[1]+" "+fields[2])
	}
	slices.Sort(named)
	return named
}

// countWithGoRedis increments keys in many slots over a single connection until ctx is done,
// alternating between transactions and pipelines. A lost or duplicated write shows up as a wrong
// count.
func countWithGoRedis(ctx context.Context, addr string) error {
	client := redis.NewClient(&redis.Options{
		Addr: addr, ClientName: "go-redis", DB: 3, PoolSize: 1, MaxRetries: -1, ReadTimeout: time.Minute,
	})
	defer client.Close()
	uncanceled := context.WithoutCancel(ctx)
	for want := int64(1); ctx.Err() == nil; want++ {
		commands := client.Pipeline()
		if want%2 == 0 {
			commands = client.TxPipeline()
		}
		for _, key := range strings.Split("abcdefgh", "") {
			commands.Incr(uncanceled, key)
		}
		replies, err := commands.Exec(uncanceled)
		if err != nil {
			return err
		}
		for _, reply := range replies {
			if reply.(*redis.IntCmd).Val() != want {
				return fmt.Errorf("got %v, want %d", reply, want)
			}
		}
	}
	return nil
}
