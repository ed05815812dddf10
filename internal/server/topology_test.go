//go:build integration || long

package server_test

import (
	"bufio"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests how a node presents the cluster topology (its nodes, and the leader and replicas
// of each partition): to Redis clients through the CLUSTER commands, and to native clients through
// pushed updates. The tests run a single server and set the topology through a fake cluster layer,
// harness.Peer.

// nodeIDs holds the IDs of the nodes in threeNodes.
var nodeIDs = [3]string{strings.Repeat("a", 32), strings.Repeat("b", 32), strings.Repeat("c", 32)}

// threeNodes returns a topology in which three nodes each hold a replica of every partition, and
// leaders are assigned round-robin.
func threeNodes(partitions int) wire.Topology {
	t := wire.Topology{Epoch: 7, ClusterID: strings.Repeat("f", 32)}
	for i, id := range nodeIDs {
		addr := fmt.Sprintf("10.0.0.%d:7000", i+1)
		t.Nodes = append(t.Nodes, wire.TopologyNode{ID: id, Address: addr, RedisClusterAddress: addr})
	}
	for p := range partitions {
		leader := uint16(p % 3)
		t.Partitions = append(t.Partitions,
			wire.TopologyPartition{Leader: leader, Replicas: []uint16{leader, (leader + 1) % 3, (leader + 2) % 3},
				Term: uint64(p) + 1})
	}
	return t
}

// Redis Cluster has only masters and their replicas, so the topology must be translated. A node
// that leads partitions appears as the master of their slots (2048 slots per partition here), and a
// node that holds only follower replicas appears as the replica of a master. The topology includes
// a node that is down, a node that is joining, and a partition without a leader.
func TestClusterCommands_ShowTheTopology(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	topology := threeNodes(8)
	topology.Partitions[2].Leader = topology.Partitions[1].Leader // adjacent partitions with the same leader
	// Partition 5 is now the only one that the third node leads. Make the fourth node a replica of
	// it.
	topology.Partitions[5].Replicas = []uint16{0, 1, 2, 3}
	topology.Nodes = append(topology.Nodes,
		wire.TopologyNode{ID: strings.Repeat("d", 32), RedisClusterAddress: "db-4.example:7000", State: wire.StateDown},
		wire.TopologyNode{ID: strings.Repeat("e", 32), RedisClusterAddress: "[2001:db8::5]:7000", State: wire.StateJoining})
	// Partition 7 (slots 14336-16383) has no leader. Its slots are listed under the second node,
	// its only replica that is up.
	topology.Partitions[7].Replicas = []uint16{3, 1}
	topology.Partitions[7].Leader = wire.NoLeader
	p.SetTopology(topology)
	c := h.Connect()
	// Redis node IDs have 40 characters, so the 32-character IDs are padded with zeros.
	idA := nodeIDs[0] + "00000000"
	idB := nodeIDs[1] + "00000000"
	idE := strings.Repeat("e", 32) + "00000000"
	idD := strings.Repeat("d", 32) + "00000000"
	idC := nodeIDs[2] + "00000000"
	// lines[0] is the header of the bulk string. Each following line holds a node's ID, address,
	// flags, master, ping and pong times, epoch, link state and slot ranges.
	lines := strings.Split(strings.TrimPrefix(c.Try("CLUSTER NODES"), ""), "\n")
	for i, want := range []string{
		idA + " 10.0.0.1:7000@7000 master - 0 0 7 connected 0-2047 6144-8191 12288-14335",
		idB + " 10.0.0.2:7000@7000 master - 0 0 7 connected 2048-6143 8192-10239 14336-16383",
		idC + " 10.0.0.3:7000@7000 master - 0 0 7 connected 10240-12287",
		idD + " db-4.example:7000@7000 slave,fail " + idC + " 0 0 7 disconnected",
		idE + " 2001:db8::5:7000@7000 master - 0 0 7 connected",
	} {
		if got := lines[1+i]; got != want {
			t.Errorf("CLUSTER NODES, node %d:\ngot  %q\nwant %q", i, got, want)
		}
	}
	// The partition without a leader accounts for the state "fail" and the 2048 "pfail" (possibly
	// failing) slots. cluster_size counts the masters that have slots.
	info := c.Try("CLUSTER INFO")
	for _, want := range []string{"cluster_state:fail", "cluster_slots_assigned:16384", "cluster_slots_ok:14336",
		"cluster_slots_pfail:2048", "cluster_slots_fail:0", "cluster_known_nodes:5", "cluster_size:3",
		"cluster_current_epoch:7"} {
		if !strings.Contains(info, want+"\r\n") {
			t.Errorf("CLUSTER INFO does not contain %s: %q", want, info)
		}
	}
	// Each entry of CLUSTER SLOTS holds the first slot, the last slot and the nodes that serve
	// them.
	node := func(n int) []any { return []any{fmt.Sprint("10.0.0.", n+1), 7000, nodeIDs[n] + "00000000", []any{}} }
	c.Want([]any{
		[]any{0, 2047, node(0)},
		[]any{6144, 8191, node(0)},
		[]any{12288, 14335, node(0)},
		[]any{2048, 6143, node(1)},
		[]any{8192, 10239, node(1)},
		[]any{14336, 16383, node(1)},
		[]any{10240, 12287, node(2)}, // omits the replica that is down
	}, "CLUSTER SLOTS")

	shards := c.Try("CLUSTER SHARDS")
	master := []any{
		"id", idA, "port", 7000, "ip", "10.0.0.1", "endpoint", "10.0.0.1", "role", "master",
		"replication-offset", resptest.AnyInt, "health", "online",
	}
	firstShard := []any{"slots", []any{0, 2047, 6144, 8191, 12288, 14335}, "nodes", []any{master}}
	resptest.Check(t, shards, []any{firstShard, resptest.Any, resptest.Any})
	if strings.Count(shards, resptest.Bulk("failed")) != 1 ||
		strings.Count(shards, resptest.Bulk("master")) != 3 || strings.Count(shards, resptest.Bulk("replica")) != 1 {
		t.Errorf("CLUSTER SHARDS = %q, want 3 masters, 1 replica and 1 failed node", shards)
	}
	for command, want := range map[string]string{
		"CLUSTER REPLICAS " + idC:                     "*1\r\n" + resptest.Bulk(lines[4]),
		"CLUSTER SLAVES " + idE:                       "*0\r\n",
		"CLUSTER REPLICAS " + idD:                     "-ERR The specified node is not a master\r\n",
		"CLUSTER REPLICAS " + strings.Repeat("0", 40): "-ERR Unknown node " + strings.Repeat("0", 40) + "\r\n",
		"CLUSTER MYID":                                resptest.Bulk(h.Server.Redis().MyRedisID()),
		"CLUSTER MYSHARDID":                           resptest.Bulk(h.Server.Redis().MyRedisID()),
		"CLUSTER KEYSLOT foo":                         ":12182\r\n",
	} {
		if got := c.Try(command); got != want {
			t.Errorf("%s = %q, want %q", command, got, want)
		}
	}
	// There is one link for each of the four nodes that are not down.
	links := c.Try("CLUSTER LINKS")
	firstLink := []any{"direction", "to", "node", idA, resptest.Any, resptest.Any}
	resptest.Check(t, links, []any{firstLink, resptest.Any, resptest.Any, resptest.Any})
	if strings.Contains(links, idD) {
		t.Errorf("CLUSTER LINKS includes the node that is down: %q", links)
	}
	if got := c.Try("INFO cluster"); !strings.Contains(got, "cluster_enabled:1\r\n") ||
		!strings.Contains(got, "partitions_led:8\r\n") {
		t.Errorf("INFO cluster = %q, want cluster_enabled:1 and partitions_led:8", got)
	}
	if got := c.Try("HELLO 3"); !strings.Contains(got, resptest.Bulk("mode")+resptest.Bulk("cluster")) {
		t.Errorf("HELLO = %q, want mode cluster", got)
	}
	if got := c.Try("VEGA INFO"); !strings.Contains(got, "epoch:7\r\n") ||
		!strings.Contains(got, "consistency:linearizable\r\n") {
		t.Errorf("VEGA INFO = %q, want epoch:7 and consistency:linearizable", got)
	}
}

// Clients detect Redis Cluster through HELLO, INFO or the CLUSTER commands, so all three must
// report the same mode. The mode depends on the port that the client connected to.
func TestHello_AgreesWithInfoAndClusterOnTheMode(t *testing.T) {
	const disabled = "-ERR This instance has cluster support disabled\r\n"
	for name, tc := range map[string]struct {
		settings func(*config.Server)
		peer     *harness.Peer
		cluster  bool // connect to the Redis Cluster port
	}{
		"a standalone node":                       {nil, nil, false},
		"a standalone node's Redis Cluster port":  {nil, nil, true},
		"a node with a peer address but no peers": {func(c *config.Server) { c.PeerAddr = "127.0.0.1:0" }, nil, false},
		"a node with peers":                       {nil, harness.NewPeer(), true},
	} {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, harness.Options{Settings: tc.settings, Peer: tc.peer, Server: func(o *server.Options) {
				if o.Live.Current().HasPeers() {
					withProxy(t, o)
				}
			}})
			h.RedisCluster = tc.cluster
			c := h.Connect()
			mode := "standalone"
			enabled := "cluster_enabled:0\r\n"
			if tc.cluster {
				mode = "cluster"
				enabled = "cluster_enabled:1\r\n"
			}
			if got := c.Try("HELLO 2"); !strings.Contains(got, resptest.Bulk("mode")+resptest.Bulk(mode)) {
				t.Errorf("HELLO = %q, want mode %s", got, mode)
			}
			if got := c.Try("INFO server cluster"); !strings.Contains(got, "redis_mode:"+mode+"\r\n") ||
				!strings.Contains(got, enabled) {
				t.Errorf("INFO = %q, want redis_mode:%s and %q", got, mode, enabled)
			}
			for _, command := range []string{"CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER INFO",
				"CLUSTER MYID", "CLUSTER KEYSLOT k", "CLUSTER HELP", "CLUSTER MEET a 1", "CLUSTERSCAN 0", "ASKING"} {
				// The cluster commands must be rejected on every port except the Redis Cluster
				// port.
				if got := c.Try(command); (got == disabled) == tc.cluster {
					t.Errorf("%s returned %q, want rejected = %v", command, got, !tc.cluster)
				}
			}
			// READONLY and READWRITE are accepted on both ports.
			c.Want("+OK", "READONLY")
			c.Want("+OK", "READWRITE")
		})
	}
}

// connectWithPush opens a native session that asks for topology updates to be pushed. It also
// requests an unknown feature (bit 40), which the server must leave out of its hello.
func connectWithPush(h *harness.Harness) (*harness.Conn, wire.ServerHello) {
	c := h.Connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Features: wire.FeaturePush | wire.FeatureSessions | 1<<40}
	return c, harness.ParseServerHello(h.T.(*testing.T), c.Exchange(string(hello.Append(nil))))
}

func TestTopology_IsPushedOnlyToClientsThatAskForIt(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	topology := threeNodes(8)
	p.SetTopology(topology)
	c, hello := connectWithPush(h)
	if hello.Features != wire.FeaturePush|wire.FeatureSessions || hello.Epoch != 7 ||
		hello.TimeMs != uint64(h.Server.NowMs()) {
		t.Errorf("server hello = %+v, want pushes, sessions, epoch 7 and the current time", hello)
	}
	// These two clients do not ask for pushes, and must never receive one.
	quiet := h.ConnectNative()
	resp := h.Connect()
	// pushed returns the topologies that c has received since the previous call. PushToAll, used
	// below, reports whether any subscribed client did not have the current topology yet.
	pushed := func() (all []wire.Topology) {
		t.Helper()
		c.Poll()
		for _, r := range c.Frames() {
			var topology wire.Topology
			if err := topology.Decode(r.Body); err != nil || r.Kind != wire.KindTopology || r.ID != 0 {
				t.Fatalf("pushed frame = %+v (decoding error: %v), want a topology with ID 0", r, err)
			}
			all = append(all, topology)
		}
		return all
	}
	if h.Server.Native().PushToAll() || len(pushed()) != 0 {
		t.Error("a topology was pushed although the client already has its epoch")
	}
	for range 3 { // after several changes, only the newest is pushed
		topology.Epoch++
		p.SetTopology(topology)
	}
	h.Server.Native().PushToAll()
	h.Server.Native().PushToAll()
	if got := pushed(); len(got) != 1 || got[0].Epoch != 10 || got[0].Nodes[2].Address != "10.0.0.3:7000" ||
		got[0].Partitions[4].Term != 5 {
		t.Errorf("pushed topologies = %+v, want one with epoch 10, the third node and term 5", got)
	}
	if h.Server.Native().PushToAll() || len(pushed()) != 0 {
		t.Error("the same topology was pushed twice")
	}
	// The push is deferred while the client is not reading its output.
	topology.Epoch++
	p.SetTopology(topology)
	// A nonzero OutSince means that the session has unsent output.
	c.Session.Status.OutSince.Store(1)
	if !h.Server.Native().PushToAll() || len(pushed()) != 0 {
		t.Error("for a client that is not reading, want no push and PushToAll() = true so that it is retried")
	}
	c.Session.Status.OutSince.Store(0)
	h.Server.Native().PushToAll()
	if got := pushed(); len(got) != 1 || got[0].Epoch != 11 {
		t.Errorf("after the client resumed reading, pushed topologies = %+v, want one with epoch 11", got)
	}
	// A client that has fetched the new topology itself does not need a push.
	topology.Epoch++
	p.SetTopology(topology)
	if r := c.One(c.TryRequest(wire.Request{Op: wire.OpTopology})); r.Status != wire.OK {
		t.Errorf("TOPOLOGY returned %+v, want OK", r)
	}
	if h.Server.Native().PushToAll() || len(pushed()) != 0 {
		t.Error("a topology was pushed although the client had already fetched it")
	}
	if len(quiet.Delivered) != 0 || len(resp.Delivered) != 0 {
		t.Error("a topology was pushed to a client that did not ask for pushes")
	}
}

func TestTopology_PushesComeOverBothDrivers(t *testing.T) {
	t.Parallel()
	onDrivers(t, func(t *testing.T, driver string) {
		h, p := harness.NewWithPeer(t, harness.Options{})
		topology := threeNodes(8)
		p.SetTopology(topology)
		listen(h, driver)
		conn := dial(h)
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Features: wire.FeaturePush}
		write(t, conn, string(hello.Append(nil)))
		in := bufio.NewReader(conn)
		readServerHello(t, in)
		for epoch := uint64(8); epoch < 11; epoch++ {
			topology.Epoch = epoch
			p.SetTopology(topology)
			var got wire.Topology
			if r := readReply(t, in); r.Kind != wire.KindTopology || got.Decode(r.Body) != nil || got.Epoch != epoch {
				t.Fatalf("received %+v with epoch %d, want a topology with epoch %d", r, got.Epoch, epoch)
			}
		}
	})
}
