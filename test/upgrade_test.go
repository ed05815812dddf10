//go:build unix && long

package test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/internal/verify/clustertest"
	"github.com/prakashpandey/vegadb/internal/verify/testports"
)

// The clients and the judgement are those of `vega-client check`.
func TestRollingUpgrade_UnderLoadRefusesNothing(t *testing.T) {
	if *older == "" {
		t.Skip("only with -older: see make test-upgrade")
	}
	options := three
	options.Server, options.Sessions = *older, true
	_, r := scenario{
		options: options, workload: history.Workload{Levels: allLevels, Timeout: 20 * time.Second},
		faults: []clustertest.Fault{clustertest.RollingUpgrade(clustertest.Server(t))},
		count:  1,
	}.run(t)
	if r.Failed > 0 || r.Unknown > 0 {
		t.Errorf("%d operations failed and %d are of unknown outcome, though a majority was there at all times", r.Failed, r.Unknown)
	}
}

// versionAcross is the first version of the peer protocol with transactions across partitions.
const versionAcross = 13

// startOlderRouter starts the program of -older-router, and returns its address.
func startOlderRouter(t *testing.T, c *clustertest.Cluster) string {
	t.Helper()
	var nodes []string
	for _, n := range c.Nodes() {
		nodes = append(nodes, n.Addr)
	}
	addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(testports.Take(t, 1)))
	p, err := clustertest.StartProgram([]string{*olderRouter, "--addr", addr, "--admin-addr", "",
		"--cluster", strings.Join(nodes, ","), "--request-timeout", "2m", "--log-level", "error"}, nil, os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = p.Signal(syscall.SIGKILL)
		_ = p.Wait()
	})
	awaitReply(t, addr, "EXISTS nothing\r\n", ":0")
	return addr
}

// firstLine sends a request on a new connection, and returns the first line of the reply.
func firstLine(addr, request string) (string, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	if _, err := io.WriteString(conn, request); err != nil {
		return "", err
	}
	return bufio.NewReader(conn).ReadString('\n')
}

// awaitReply repeats a request until its reply begins with want.
func awaitReply(t *testing.T, addr, request, want string) {
	t.Helper()
	err := clustertest.Poll(within(t), func() error {
		got, err := firstLine(addr, request)
		if err == nil && !strings.HasPrefix(got, want) {
			err = fmt.Errorf("%q at %s: %q, want %s", request, addr, got, want)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A router of each version runs all the time.
func TestRollingUpgrade_TransactionsAcrossPartitionsBeginWithTheLastNode(t *testing.T) {
	if *older == "" || *olderRouter == "" {
		t.Skip("only with -older and -older-router: see make test-upgrade")
	}
	c := clustertest.Start(t, clustertest.Options{Nodes: 3, Server: *older, Sessions: true})
	if c.PartitionOf("a") == c.PartitionOf("b") {
		t.Fatal("the keys are in one partition")
	}
	oldRouter, newRouter := startOlderRouter(t, c), startRouter(t, c).Addr()
	awaitReply(t, newRouter, "EXISTS a b\r\n", ":0") // its first refusal shows the router that there is no coordinator
	var counters []*counter
	for i, addr := range []string{oldRouter, newRouter} {
		counters = append(counters,
			redisCounter(t, addr, i, "MSET @:a 1 @:b 1 @:c 1\r\nEXISTS @:a @:b @:c\r\nDEL @:a @:b @:c\r\nINCR @\r\n",
				"+OK", ":3", ":3", ":%d"),
			redisCounter(t, addr, 10+i, "MULTI\r\nINCR @\r\nEXEC\r\n", "+OK", "+QUEUED", "*1", ":%d"),
			transactionCounter(t, addr, i))
	}
	stop := sync.OnceFunc(countUp(t, counters))
	defer stop()

	const across = "SMOVE a b member\r\n"
	for i, n := range c.Nodes() {
		status, err := c.Status(within(t))
		if err != nil {
			t.Fatal(err)
		}
		if status.PeerProtocol < versionAcross {
			for _, addr := range []string{newRouter, c.Node(1).Proxy} {
				awaitReply(t, addr, across, "-CROSSSLOT")
			}
			if i > 0 && setLeaders(t, c, "together") == nil {
				t.Error("the setting leaders was accepted before all nodes know it")
			}
		}
		if err := n.Upgrade(within(t), clustertest.Server(t)); err != nil {
			t.Fatal(err)
		}
		if err := c.WaitSettled(within(t)); err != nil {
			t.Fatal(err)
		}
	}
	for _, addr := range []string{newRouter, c.Node(1).Proxy, c.Node(2).Proxy, c.Node(3).Proxy} {
		awaitReply(t, addr, across, ":0")
	}
	check := exec.CommandContext(within(t), clustertest.Client(t),
		"--addr", c.Node(1).Addr, "check", "--transactions", "-d", "5s")
	check.Dir = t.TempDir()
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("vega-client check: %v\n%s", err, out)
	}
	stop()
	db := c.Client(t)
	for _, k := range counters {
		if got, err := db.Increment(within(t), k.name, 0); err != nil || got != k.n || k.n == 0 {
			t.Errorf("%s was counted up %d times and is %d (%v)", k.name, k.n, got, err)
		}
	}
}
