//go:build integration || long

package server

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/local"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// realCluster is three nodes with peers, with disks in memory and ports on the
// test's network, behind servers.
func realCluster(t *testing.T, policy wal.SyncPolicy, change ...func(*config.Server)) (servers [3]*Server) {
	var first *node.Node
	for i := range servers {
		settings := config.Default()
		settings.Partitions = 8
		for _, f := range change {
			f(&settings)
		}
		peers := &node.ClusterOptions{PeerAddr: "127.0.0.1:0", Replicas: 3, Version: "test"}
		o := node.Options{
			Commands: types.Table(), Machine: node.Machine{FS: vfs.NewMem(), Network: bubble.Network(t)}, Dir: "data", Partitions: 8, Durability: policy, LogSegmentBytes: 1 << 20, LogQueueBytes: 4 << 20, MaxRecordBytes: 1 << 20, Cluster: peers,
			OnFatal: func(err error) { t.Errorf("node %d: %v", i, err) },
		}
		if first != nil {
			peers.Join = []string{first.Network().PeerAddr()}
			o.Partitions = 0
		}
		n, err := node.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		if first == nil {
			first = n
		}
		s := New(Options{Commands: types.Table(), NewEngine: engineOn(n), Local: local.New(n, n.PartitionSet().Reader, n.TopologyCache()), Network: bubble.Network(t), Live: config.NewLive(settings), Logger: slog.New(slog.DiscardHandler), Version: "test", Facts: func() any { return n.Status().Stats() }})
		servers[i] = s
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			if err := s.Stop(ctx); err != nil {
				t.Errorf("stop node %d: %v", i, err)
			}
			if err := n.Close(); err != nil {
				t.Errorf("close node %d: %v", i, err)
			}
		})
		if err := s.Start("127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
		redisCluster, err := s.StartRedisCluster("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		n.Network().Advertise(s.Addr().String(), redisCluster.String(), "")
		if err := n.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range slices.Backward(servers[:]) {
		n := engineOf(s).node.(*node.Node)
		suite.EventuallySucceeds(t, func() error { return status.Converged(n.Status().ClusterStatus(t.Context())) })
	}
	return servers
}

func TestClients_FollowARealClusterThatMovesItsLeaders(t *testing.T) {
	t.Parallel()
	for _, policy := range []wal.SyncPolicy{wal.Always, wal.EverySec} {
		bubble.Run(t, policy.String(), func(t *testing.T) {
			servers := realCluster(t, policy)
			ctx, cancel := context.WithTimeout(t.Context(), 2*timeout)
			defer cancel()
			topology, _ := servers[1].Shared.Local.Topology()
			c := redis.NewClusterClient(&redis.ClusterOptions{
				Dialer: bubble.Dialer(t), Addrs: []string{topology.Nodes[1].RedisClusterAddress}, MaxRedirects: 16, PoolSize: 256,
				// Otherwise new connections can wait for a mutex of go-redis, which stops the simulated clock.
				MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
			})
			defer c.Close()
			stop := make(chan struct{})
			var wg sync.WaitGroup
			var counts [4]int64
			for w := range counts {
				wg.Add(1)
				go func() {
					defer wg.Done()
					key := fmt.Sprint("counter-", w)
					pipe := newPipe(t, servers[w%3], "{"+key+"}copy")
					for done := false; !done; {
						select {
						case <-stop:
							done = true
						default:
						}
						n, err := c.Incr(ctx, key).Result()
						if err != nil && strings.Contains(err.Error(), partition.ErrUnknownOutcome.Error()) {
							if counts[w], err = c.Get(ctx, key).Int64(); err == nil || err == redis.Nil {
								continue
							}
						}
						if err != nil {
							t.Errorf("INCR %s: %v", key, err)
							return
						}
						if n != counts[w]+1 {
							t.Errorf("%s is %d after %d", key, n, counts[w])
						}
						counts[w] = n
						if !pipe.check(n) {
							return
						}
					}
				}()
			}
			before := terms(servers)
			for p := range 8 {
				transfer(t, servers, p)
			}
			(&harness{t: t}).await("leaders move", func() bool { return terms(servers) >= before+4 })
			close(stop)
			wg.Wait()
			if slices.Min(counts[:]) == 0 {
				t.Errorf("counters %v", counts)
			}
			readEverywhere(t, servers, "counter-0", fmt.Sprint(counts[0]))
		})
	}
}

// pipe is a connection to one node that writes and reads a key in one pipeline. A
// client that follows redirections would not do: it sends again what was refused, and
// that behind what was not.
type pipe struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
	key  string
}

func newPipe(t *testing.T, s *Server, key string) *pipe {
	conn := (&harness{t: t, srv: s}).open()
	return &pipe{t, conn, bufio.NewReader(conn), key}
}

// check expects that a read behind a write that was done sees it, if it is done too. It
// reports whether the connection is good for another.
func (p *pipe) check(n int64) bool {
	p.conn.SetDeadline(time.Now().Add(timeout))
	_, err := fmt.Fprintf(p.conn, "SET %s %d\r\nGET %s\r\n", p.key, n, p.key)
	line := func() (text string) {
		if err == nil {
			text, err = p.in.ReadString('\n')
		}
		return text
	}
	set := line()
	get := line()
	if strings.HasPrefix(get, "$") && get != "$-1\r\n" {
		get = line()
	}
	if err != nil {
		p.t.Error(err)
		return false
	}
	if set == "+OK\r\n" && !strings.HasPrefix(get, "-") && get != fmt.Sprint(n, "\r\n") {
		p.t.Errorf("%s was set to %d, and read as %q right behind that", p.key, n, get)
	}
	return true
}

// terms is a number that grows with every change of a leader.
func terms(servers [3]*Server) (sum uint64) {
	for _, p := range engineOf(servers[0]).present() {
		sum += engineOf(servers[0]).node.PartitionSet().Reader.Term(p)
	}
	return sum
}

// transfer asks for a partition to be led by another node. It may be back with its
// preferred leader before anybody has noticed: no reply is waited for.
func transfer(t *testing.T, servers [3]*Server, partition int) {
	h := &harness{t: t, srv: servers[0]}
	topology, _ := servers[0].Shared.Local.Topology()
	to := topology.Nodes[(topology.Partitions[partition].Leader+1)%3].ID
	conn := h.open()
	in := bufio.NewReader(conn)
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	write(t, conn, string(hello.Append(nil)))
	readServerHello(t, in)
	body := (&wire.AdminRequest{Op: wire.AdminTransfer, Node: to, Partition: &partition}).Append(nil)
	write(t, conn, string(frameOf(1, wire.OpAdmin, 0, body)))
}

// readEverywhere reads a key at every node: with READONLY, and natively at each level
// that any replica serves.
func readEverywhere(t *testing.T, servers [3]*Server, key, want string) {
	for i, s := range servers {
		h := &harness{t: t, srv: s}
		resp := h.open()
		native := h.open()
		in := bufio.NewReader(native)
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
		write(t, native, string(hello.Append(nil)))
		readServerHello(t, in)
		ask := func(req wire.Request) wire.Response {
			req.Op = wire.OpGet
			req.ID = 1
			req.Body = []byte(key)
			req.Flags |= wire.FlagConsistency | wire.FlagReceipt
			write(t, native, string(req.Append(nil)))
			return readReply(t, in)
		}
		h.await(fmt.Sprintf("node %d has applied the last write", i), func() bool {
			r := ask(wire.Request{Consistency: wire.Local})
			return r.Status == wire.OK && string(r.Body) == want
		})
		local := ask(wire.Request{Consistency: wire.Local})
		for _, req := range []wire.Request{{Consistency: wire.SessionReads, ConsistencyArg: local.Index}, {Consistency: wire.Bounded, ConsistencyArg: 10_000}, {Consistency: wire.Linearizable}, {Consistency: wire.Lease}} {
			var r wire.Response
			h.await(fmt.Sprintf("node %d can say something at level %v", i, req.Consistency), func() bool {
				r = ask(req) // leaders are still on the move
				return r.Status != wire.Unavailable && (r.Status != wire.NotLeader || req.Consistency <= wire.Lease)
			})
			switch {
			case r.Status == wire.OK && string(r.Body) == want && r.Consistency <= req.Consistency && r.Term > 0 && r.Index >= local.Index:
			case r.Status == wire.NotLeader && req.Consistency <= wire.Lease && len(r.Leader) > 0:
			default:
				t.Errorf("node %d, level %v: %+v", i, req.Consistency, r)
			}
		}
		write(t, resp, "READONLY\r\nGET "+key+"\r\nPING\r\n")
		out := bufio.NewReader(resp)
		got := ""
		for range 4 {
			line, err := out.ReadString('\n')
			if err != nil {
				t.Fatal(err)
			}
			got += line
		}
		if got != "+OK\r\n"+bulk(want)+"+PONG\r\n" {
			t.Errorf("node %d: %q", i, got)
		}
		resp.Close()
		native.Close()
	}
}
