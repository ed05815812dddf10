//go:build integration || long

package server_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This test runs a real three-node cluster in one process. The keys are divided into partitions,
// each of which is a Raft group with its own leader. Clients increment counters while those leaders
// move between nodes. No increment may be lost or applied twice, and every node must eventually
// serve the final value.
//
// bubble.Run runs each subtest with a simulated clock and network, so elections take almost no real
// time. harness.Cluster starts the nodes and waits until they have formed a cluster.
func TestClients_FollowARealClusterThatMovesItsLeaders(t *testing.T) {
	t.Parallel()
	for _, policy := range []wal.SyncPolicy{wal.Always, wal.EverySec} {
		bubble.Run(t, policy.String(), func(t *testing.T) {
			nodes := harness.Cluster(t, harness.Options{Policy: policy}, listenOnBothPorts)
			topology, _ := nodes[0].Server.Local.Topology()

			counters := make([]clusterCounter, 4)
			counting, stop := context.WithCancel(t.Context())
			defer stop()
			var clients sync.WaitGroup
			for i := range counters {
				cluster := map[string]*resptest.Client{}
				for _, n := range topology.Nodes {
					cluster[n.RedisClusterAddress] = resptest.Dial(t, n.RedisClusterAddress)
				}
				counters[i] = clusterCounter{key: fmt.Sprint("counter-", i), cluster: cluster,
					leader: topology.Nodes[0].RedisClusterAddress, node: dialRESP(nodes[i%3])}
				clients.Go(func() {
					// Keep counting until the leaders have moved, and until at least one increment
					// has succeeded.
					for counting.Err() == nil || counters[i].value == 0 {
						if err := counters[i].increment(); err != nil {
							t.Errorf("incrementing %s: %v", counters[i].key, err)
							return
						}
					}
				})
			}
			moveLeaders(t, nodes[0])
			stop()
			clients.Wait()

			for _, h := range nodes {
				checkReadLevels(t, h, counters[0].key, fmt.Sprint(counters[0].value))
			}
		})
	}
}

// listenOnBothPorts opens a node's client port and its Redis Cluster port, which redirects clients
// with MOVED, and returns their addresses.
func listenOnBothPorts(h *harness.Harness) (client, redisCluster string) {
	listen(h, "loops")
	addr, err := h.Server.StartRedisCluster("127.0.0.1:0")
	if err != nil {
		h.T.Fatal(err)
	}
	return h.Server.Addr().String(), addr.String()
}

// clusterCounter is a counter with a single writer, so the writer always knows what its value
// should be.
type clusterCounter struct {
	key     string
	value   int
	cluster map[string]*resptest.Client // connections to the Redis Cluster ports, by address
	leader  string                      // address of the presumed leader
	// node is a plain connection that does not follow redirections. A client that followed them
	// could retry a rejected write after the read that was pipelined behind it.
	node *resptest.Client
}

// increment runs INCR, and returns an error unless the counter grew by exactly one. If the server
// reports an unknown outcome, it reloads the value instead.
func (c *clusterCounter) increment() error {
	reply := c.atLeader("INCR")
	if strings.Contains(reply, partition.ErrUnknownOutcome.Error()) {
		return c.reload()
	}
	c.value++
	if !resptest.Match(reply, c.value) {
		return fmt.Errorf("INCR returned %q, want %d", reply, c.value)
	}
	return c.checkReadAfterWrite()
}

// reload reads the counter to find out whether an increment with an unknown outcome took effect.
func (c *clusterCounter) reload() error {
	reply := c.atLeader("GET")
	switch {
	case resptest.Match(reply, fmt.Sprint(c.value+1)):
		c.value++
	case resptest.Match(reply, fmt.Sprint(c.value)), c.value == 0 && resptest.Match(reply, nil):
	default:
		return fmt.Errorf("GET returned %q, want %d or one more", reply, c.value)
	}
	return nil
}

// atLeader runs a command on the counter's key. Like a Redis Cluster client, it follows redirections
// and retries temporary errors.
func (c *clusterCounter) atLeader(command string) (reply string) {
	for range 100 {
		reply = c.cluster[c.leader].Do(command, c.key)
		switch words := strings.Fields(reply); words[0] {
		case "-MOVED":
			c.leader = words[2]
		case "-TRYAGAIN", "-CLUSTERDOWN":
			if strings.Contains(reply, partition.ErrUnknownOutcome.Error()) {
				return reply
			}
		default:
			return reply
		}
		time.Sleep(10 * time.Millisecond)
	}
	return reply
}

// checkReadAfterWrite sends SET and GET in one pipeline. If the node executes both, the read must
// see the write.
func (c *clusterCounter) checkReadAfterWrite() error {
	key := "{" + c.key + "}copy"
	value := fmt.Sprint(c.value)
	replies := c.node.Pipeline([][]string{{"SET", key, value}, {"GET", key}})
	set, get := replies[0], replies[1]
	if resptest.Lost(get) {
		return errors.New(get)
	}
	// resptest.Any does not match an error, such as a redirection.
	bothExecuted := resptest.Match(set, "+OK") && resptest.Match(get, resptest.Any)
	if bothExecuted && !resptest.Match(get, value) {
		return fmt.Errorf("GET after SET returned %q, want %s", get, value)
	}
	return nil
}

// moveLeaders requests a leader transfer for every partition, and waits until there have been half
// as many elections as partitions. It ignores the replies, because a partition may move back to its
// preferred leader before the transfer is observed.
func moveLeaders(t *testing.T, h *harness.Harness) {
	sumOfTerms := func() (sum int) {
		for _, p := range h.Engine.Present() {
			sum += int(h.Node.PartitionSet().Reader.Term(p))
		}
		return sum
	}
	before := sumOfTerms()
	topology, _ := h.Server.Local.Topology()
	for number, p := range topology.Partitions {
		next := topology.Nodes[(int(p.Leader)+1)%len(topology.Nodes)]
		transfer := wire.AdminRequest{Op: wire.AdminTransfer, Node: next.ID, Partition: &number}
		conn, _ := dialNative(t, h)
		write(t, conn, string(harness.Frame(1, wire.OpAdmin, 0, transfer.Append(nil))))
	}
	suite.Eventually(t, "the leaders move", func() bool { return sumOfTerms() >= before+len(topology.Partitions)/2 })
}

// dialNative connects to a node and completes the handshake of VegaDB's native binary protocol.
func dialNative(t *testing.T, h *harness.Harness) (net.Conn, *bufio.Reader) {
	conn := open(h)
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	write(t, conn, string(hello.Append(nil)))
	in := bufio.NewReader(conn)
	readServerHello(t, in)
	return conn, in
}

// checkReadLevels reads a key from one node, first over the native protocol at each consistency
// level and then over RESP at the local level.
//
// A local read returns whatever the node has applied. A session read must reflect a given log
// index, and a bounded read must not be older than a given age. Linearizable and lease reads need
// the leader. Each request asks for a receipt, in which the node reports the level, Raft term and
// log index of the read.
func checkReadLevels(t *testing.T, h *harness.Harness, key, want string) {
	conn, in := dialNative(t, h)
	get := func(level wire.Consistency, arg uint64) wire.Response {
		req := wire.Request{
			ID: 1, Op: wire.OpGet, Body: []byte(key),
			Flags: wire.FlagConsistency | wire.FlagReceipt, Consistency: level, ConsistencyArg: arg,
		}
		write(t, conn, string(req.Append(nil)))
		return readReply(t, in)
	}
	var applied wire.Response
	suite.Eventually(t, "the node has applied the last write", func() bool {
		applied = get(wire.Local, 0)
		return applied.Status == wire.OK && string(applied.Body) == want
	})

	for _, read := range []struct {
		level       wire.Consistency
		arg         uint64
		needsLeader bool
	}{
		// arg is the minimum log index for a session read, and the maximum age in milliseconds for
		// a bounded read. A follower may redirect only the levels that need the leader.
		{level: wire.SessionReads, arg: applied.Index},
		{level: wire.Bounded, arg: 10_000},
		{level: wire.Linearizable, needsLeader: true},
		{level: wire.Lease, needsLeader: true},
	} {
		var r wire.Response
		suite.Eventually(t, "the leaders have stopped moving", func() bool {
			r = get(read.level, read.arg)
			return r.Status != wire.Unavailable && (r.Status != wire.NotLeader || read.needsLeader)
		})
		if redirected := r.Status == wire.NotLeader && len(r.Leader) > 0; redirected {
			continue
		}
		harness.WantReply(t, fmt.Sprint("a read at level ", read.level), r, wire.OK, want)
		// Larger values are weaker levels, so the read must have been at least as strong as
		// requested.
		if r.Consistency > read.level || r.Term == 0 || r.Index < applied.Index {
			t.Errorf("receipt = %+v, want at least level %v and index %d, and a non-zero term", r, read.level,
				applied.Index)
		}
	}

	dialRESP(h).Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "VEGA CONSISTENCY local")
		p.Want(want, "GET", key)
		p.Want("+PONG", "PING")
	})
}
