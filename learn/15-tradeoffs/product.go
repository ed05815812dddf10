package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/learn/10-resp/resp"
)

// This file runs the shopping cart workload from workload.go on VegaDB itself, for comparison with
// the student's stores. It isolates the leader partway through the run, and records what the
// clients observe at each read level.

// levels lists the read levels to compare, as arguments to VEGA CONSISTENCY. Each level gets its
// own clients and its own cart.
var levels = []string{"linearizable", "lease", "session", "bounded 5000", "local"}

var hosts = [nodes]string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}

const (
	clientHost   = "10.0.1.1"
	clientPort   = ":8342"
	peerPort     = ":8344"
	startTimeout = 2 * time.Minute
)

// cluster is a real VegaDB cluster. Only its network and disks are simulated.
type cluster struct {
	network   *simnet.Network
	processes [nodes]*simnet.Process
	nodes     [nodes]*app.Node
}

// runProduct runs the workload on a single VegaDB cluster, at all read levels concurrently.
func runProduct() ([]*history, error) {
	c := &cluster{network: simnet.New(1)}
	defer c.close()
	leader, err := c.start()
	if err != nil {
		return nil, fmt.Errorf("VegaDB failed to start: %w", err)
	}
	hostOf := []string{ana: hosts[leader], ben: hosts[(leader+1)%nodes]}
	machine := c.network.Start(clientHost)
	defer machine.Kill()

	var histories []*history
	var running sync.WaitGroup
	start := time.Now()
	sleepUntil := func(at time.Duration) { time.Sleep(time.Until(start.Add(at))) }
	for _, level := range levels {
		h := &history{store: "VegaDB, " + level}
		histories = append(histories, h)
		for client, host := range hostOf {
			running.Go(func() {
				conn := &connection{machine: machine, host: host, level: level}
				defer conn.close()
				for r := request(client); r < requests; r += 2 {
					sleepUntil(r.at())
					command := []string{"GET", h.store}
					if r.isWrite() {
						command = []string{"APPEND", h.store, " " + r.item()}
					}
					cart, err := conn.do(timeout, command...)
					h.answers[r] = answer{ok: err == nil, at: time.Since(start), cart: cart}
				}
			})
		}
	}
	sleepUntil(cutAt*interval - tick)
	c.setCut(leader, true)
	sleepUntil(healAt*interval - tick)
	c.setCut(leader, false)
	running.Wait()

	sleepUntil(requests*interval + recovery)
	conn := &connection{machine: machine, host: hostOf[ben], level: "linearizable"}
	defer conn.close()
	for _, h := range histories {
		h.final, err = conn.do(startTimeout, "GET", h.store)
		if err != nil {
			return nil, fmt.Errorf("the final read from VegaDB failed: %w", err)
		}
	}
	return histories, nil
}

// start forms a cluster with one partition, and returns the index of the node that leads it.
func (c *cluster) start() (leader int, err error) {
	var launching sync.WaitGroup
	var errs [nodes]error
	for i, host := range hosts {
		c.setCut(i, false)
		c.processes[i] = c.network.Start(host)
		settings := app.Config{Server: config.Default()}
		settings.Name = host
		settings.Addr = host + clientPort
		settings.PeerAddr = host + peerPort
		settings.AdminAddr = ""
		settings.RedisClusterAddr = config.RedisClusterNone
		settings.Join = strings.Join(hosts[:], peerPort+",") + peerPort
		settings.AllowNoAuth = true
		settings.Partitions = 1
		settings.DataDir = "/data"
		settings.LogSegmentBytes = 8 << 20
		settings.MaxValueBytes = 1 << 20
		settings.Machine = &node.Machine{Network: c.processes[i], FS: vfs.NewMem()}
		launching.Go(func() { c.nodes[i], errs[i] = app.Launch(settings) })
	}
	launching.Wait()
	if err := errors.Join(errs[:]...); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	for _, n := range c.nodes {
		if err := n.WaitReady(ctx); err != nil {
			return 0, err
		}
	}
	for ; ctx.Err() == nil; time.Sleep(interval) {
		current := c.nodes[0].ClusterStatus(ctx)
		if status.Converged(current) != nil {
			continue
		}
		for i, host := range hosts {
			if status.New(current).Name(current.Partitions[0].Leader) == host {
				return i, nil
			}
		}
	}
	return 0, ctx.Err()
}

// setCut cuts or restores the links between node i and the other nodes. Links to clients are never
// cut, and have no latency.
func (c *cluster) setCut(i int, cut bool) {
	for _, other := range hosts {
		if other != hosts[i] {
			c.network.SetPath(hosts[i], other, simnet.Path{Latency: tick, Cut: cut})
			c.network.SetPath(other, hosts[i], simnet.Path{Latency: tick, Cut: cut})
		}
	}
}

func (c *cluster) close() {
	// The data is no longer needed, so do not wait for a graceful shutdown.
	ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
	defer cancel()
	for i, n := range c.nodes {
		c.processes[i].Kill()
		if n != nil {
			n.Close(ctx)
		}
	}
	c.network.Close()
}

// connection is a minimal Redis client. Like the client in step 4, it closes its connection after
// any failure.
type connection struct {
	machine     *simnet.Process
	host, level string

	conn    net.Conn
	replies *bufio.Reader
}

// do executes a command, and first connects and selects the read level if necessary.
func (c *connection) do(timeout time.Duration, words ...string) (reply string, err error) {
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if c.conn == nil {
		conn, err := c.machine.DialContext(ctx, "tcp", c.host+clientPort)
		if err != nil {
			return "", err
		}
		c.conn = conn
		c.replies = bufio.NewReader(conn)
		if _, err := c.exchange(ctx, strings.Fields("VEGA CONSISTENCY "+c.level)); err != nil {
			return "", err
		}
	}
	return c.exchange(ctx, words)
}

// exchange sends a command and reads its reply. It returns the contents of a bulk string, an error
// for an error reply, and "" for any other reply.
func (c *connection) exchange(ctx context.Context, words []string) (string, error) {
	deadline, _ := ctx.Deadline()
	if err := c.conn.SetDeadline(deadline); err != nil {
		return "", err
	}
	command := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		command = append(command, resp.Encode(resp.Reply{Kind: resp.Bulk, Text: word})...)
	}
	if _, err := c.conn.Write(command); err != nil {
		return "", err
	}
	line, err := c.replies.ReadString('\n')
	switch {
	case err != nil:
		return "", err
	case line[0] == '-':
		return "", errors.New(strings.TrimSpace(line[1:]))
	case line[0] == '$' && line != "$-1\r\n":
		return c.replies.ReadString('\n') // A cart never contains line breaks.
	}
	return "", nil
}

func (c *connection) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}
