package nodeclient_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests how the client follows changes in a cluster's membership, and the operations that
// address specific nodes or all of them. The tests run against a fakeCluster on a simulated clock.
// Node 0 is the client's seed, the only address that it is given. The client learns the rest from
// the topology, the list of members and partition leaders, whose version number is the epoch.
//
// The two numbers passed to clusterBubble are the numbers of nodes and partitions. Partition p is
// initially led by node p modulo the number of nodes, and fc.keyIn(p) is a key in it. The tests
// drive the cluster with these methods:
//
//   - lead(n, p...) makes node n the leader of the listed partitions, or leaves them without a
//     leader if n is -1. It pushes the topology to the client unless fc.pushing is false.
//   - kill(n) disconnects node n, hang(n) stalls its requests, and failOver(n) moves its partitions
//     to a healthy node.
//   - setHooks installs a function that sees each request first, and returns true to skip it.

// setMembers starts a new epoch with the given members. It does not push the topology to clients.
func (fc *fakeCluster) setMembers(epoch uint64, members ...int) {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	fc.epoch = epoch
	fc.members = members
}

func TestTopology_NodesComeAndGoWithTheTopology(t *testing.T) {
	clusterBubble(t, 4, 4, func(t *testing.T, fc *fakeCluster, c *Client) {
		connections := func(node int) int {
			synctest.Wait()
			s := fc.nodes[node]
			return len(s.Conns())
		}
		if connections(3) != 1 {
			t.Fatalf("node 3 has %d connections, want 1", connections(3))
		}
		// Node 3 leaves the cluster during a call. The client must keep the connection open until
		// the reply arrives.
		fc.hang(3)
		result := make(chan error)
		go func() { _, err := c.Get(context.Background(), fc.keyIn(3)); result <- err }()
		synctest.Wait()
		// In epoch 2, the members are nodes 0, 1 and 2.
		fc.setMembers(2, 0, 1, 2)
		fc.lead(-1, 3)
		time.Sleep(300 * time.Millisecond)
		if connections(3) != 1 {
			t.Error("the connection to node 3 was closed while a call was in progress, want it open")
		}
		fc.unhang(3)
		fc.lead(0, 3)
		wantErr(t, <-result, ErrNotFound)
		time.Sleep(300 * time.Millisecond)
		if connections(3) != 0 {
			t.Error("node 3 is still connected after its last call finished, want it disconnected")
		}
		if n := inner(c).NodeCount(); n != 3 {
			t.Errorf("the client tracks %d nodes, want 3", n)
		}
		_, err := c.Put(context.Background(), fc.keyIn(3), nil)
		must(t, err)
		// Node 3 rejoins, and node 0, the seed, leaves.
		fc.setMembers(3, 1, 2, 3)
		fc.lead(3, 0, 3)
		time.Sleep(300 * time.Millisecond)
		if connections(3) != 1 || connections(0) != 0 {
			t.Errorf("got %d connections to node 3 and %d to node 0, want 1 and 0", connections(3), connections(0))
		}
		_, err = c.Put(context.Background(), fc.keyIn(3), nil)
		must(t, err)
	})
}

// The seed leaves the cluster, the remaining members die, and the seed then returns as the only
// member. The client can discover this only by dialing the seed again.
func TestSeeds_AreRedialedWhenNoMemberIsReachable(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.setMembers(2, 1, 2)
		fc.lead(1, 0, 1, 2)
		time.Sleep(time.Second) // wait until the client has disconnected from node 0
		fc.kill(1)
		fc.kill(2)
		fc.mu.Lock()
		fc.epoch = 3
		fc.members = []int{0}
		fc.leaders = []int{0, 0, 0}
		fc.mu.Unlock()
		began := time.Now()
		_, err := c.Put(context.Background(), fc.keyIn(1), nil)
		must(t, err)
		if took := time.Since(began); took > time.Second {
			t.Errorf("Put() took %v, want at most 1s", took)
		}
	})
}

func TestTopology_SingleServerBecomesACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fc := newFakeCluster(t, 3, 3)
		fc.members = []int{0}
		fc.leaders = []int{0, 0, 0}
		// At first, node 0 is the only member and holds all three partitions.
		fc.replicas = [][]int{{0}, {0}, {0}}
		c := fc.open(t)
		synctest.Wait()
		if inner(c).Routes() != nil {
			t.Error("the client has routes for a standalone server, want none")
		}
		_, err := c.Put(context.Background(), fc.keyIn(1), nil)
		must(t, err)
		fc.mu.Lock()
		fc.epoch = 2
		// Two nodes join, but the client is not notified.
		fc.members = []int{0, 1, 2}
		fc.pushing = false
		fc.mu.Unlock()
		fc.lead(1, 1)
		_, err = c.Put(context.Background(), fc.keyIn(1), nil) // the rejection triggers a topology refresh
		must(t, err)
		// A batch that was sent whole, as if to a standalone server, must be split when some of its
		// items are rejected.
		synctest.Wait()
		inner(c).ForgetRoutes()
		var b Batch
		for p := range 3 {
			b.Put(fc.keyIn(p), []byte{byte(p)})
		}
		fc.lead(2, 2)
		results, err := c.Batch(context.Background(), &b)
		must(t, err)
		for i := range results {
			must(t, results[i].Err())
		}
		must(t, c.Close())
		fc.stop()
	})
}

// The nodes advertise addresses such as "node-1:1". AddressMap turns that into "forwarded-1:9", and
// the test's dialer records the address and translates it back, as port forwarding would. The
// client must dial only the mapped addresses, but still report the advertised ones.
func TestAddressMap_DialsTheMappedAddresses(t *testing.T) {
	dialed := map[string]int{}
	var mu sync.Mutex
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		for p := range 3 {
			_, err := c.Put(context.Background(), fc.keyIn(p), nil)
			must(t, err)
		}
		top, err := c.Topology(context.Background())
		if err != nil || top.Nodes[1].Address != fakeAddress(1) {
			t.Errorf("Topology() = %+v, %v, want the advertised address of node 1", top, err)
		}
		mu.Lock()
		defer mu.Unlock()
		if dialed["forwarded-1:9"] != 1 || dialed["forwarded-2:9"] != 1 || dialed[fakeAddress(1)] != 0 {
			t.Errorf("the client dialed %v, want each mapped address once and no advertised address", dialed)
		}
	}, func(o *Options) {
		dial := o.Dial
		o.AddressMap = func(a string) string {
			if a == fakeAddress(0) {
				return "" // keep the address
			}
			return strings.Replace(strings.Replace(a, "node", "forwarded", 1), ":1", ":9", 1)
		}
		o.Dial = dialer(func(a string) string {
			mu.Lock()
			dialed[a]++
			mu.Unlock()
			return strings.Replace(strings.Replace(a, "forwarded", "node", 1), ":9", ":1", 1)
		}, dial)
	})
}

func TestWatchTopology_YieldsEachLeaderChange(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx, cancel := context.WithCancel(context.Background())
		var leaders []int
		var wg sync.WaitGroup
		wg.Go(func() {
			for top := range c.WatchTopology(ctx) {
				leaders = append(leaders, top.Partitions[0].Leader)
			}
		})
		synctest.Wait()
		fc.lead(1, 0)
		synctest.Wait()
		fc.lead(-1, 0)
		synctest.Wait()
		fc.lead(2, 0)
		synctest.Wait()
		cancel()
		wg.Wait()
		if !slices.Equal(leaders, []int{0, 1, -1, 2}) {
			t.Errorf("WatchTopology() yielded the leaders %v, want 0, 1, -1 and 2", leaders)
		}
		// Closing the client must also end the iteration.
		done := make(chan struct{})
		go func() {
			for range c.WatchTopology(context.Background()) {
			}
			close(done)
		}()
		synctest.Wait()
		must(t, c.Close())
		<-done
	})
}

func TestCountAndFlush_CoverAllPartitions(t *testing.T) {
	clusterBubble(t, 3, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		for i := range 100 {
			_, err := c.Put(ctx, fmt.Sprint(i), nil)
			must(t, err)
		}
		var receipt Receipt
		if n, err := c.Count(ctx, WithReceipt(&receipt)); n != 100 || err != nil || receipt.Node == "" {
			t.Errorf("Count() = %d, %v with receipt %+v, want 100 and a node", n, err, receipt)
		}
		// The total must be correct even if a leader changes during the count.
		moved := false
		fc.setHooks(func(node int, _ *fakeSession, r *wire.Request) bool {
			fc.mu.Lock()
			first := r.Op == wire.OpCount && !moved
			moved = moved || first
			fc.mu.Unlock()
			if first {
				fc.lead((node+1)%3, node)
			}
			return false
		}, nil)
		if n, err := c.Count(ctx); n != 100 || err != nil {
			t.Errorf("Count() = %d, %v, want 100", n, err)
		}
		// It must also be correct if a leader dies.
		fc.setHooks(nil, nil)
		fc.kill(2)
		synctest.Wait()
		result := make(chan int64)
		go func() {
			n, err := c.Count(ctx)
			must(t, err)
			result <- n
		}()
		time.Sleep(time.Second)
		fc.failOver(2)
		if n := <-result; n != 100 {
			t.Errorf("Count() across a failover = %d, want 100", n)
		}
		_, optErr := c.Count(ctx, WithTTL(time.Second))
		wantErr(t, optErr, ErrInvalidArgument)
		must(t, c.FlushAll(ctx))
		if n, err := c.Count(ctx); n != 0 || err != nil {
			t.Errorf("Count() = %d, %v, want 0", n, err)
		}
	})
}

// The connection breaks during a FLUSH, and the server may come back with different features. The
// client may retry only if the server supports sessions for FLUSH both before and after
// reconnecting.
func TestFlush_IsRetriedOnlyIfBothServersSupportSessions(t *testing.T) {
	const older = wire.FeaturePush | wire.FeatureSessions
	const newer = older | wire.FeatureFlushSessions
	for _, test := range []struct {
		// The fields are the server's features before and after the reconnection, the expected
		// number of FLUSH requests, and the expected error.
		first, second wire.Features
		attempts      int32
		want          error
	}{
		{newer, newer, 2, nil},
		{newer, older, 1, ErrUnknownOutcome},
		{older, newer, 1, ErrUnknownOutcome},
		{older, older, 1, ErrUnknownOutcome},
	} {
		clusterBubble(t, 1, 6, func(t *testing.T, fc *fakeCluster, c *Client) {
			var attempts atomic.Int32
			// Offer test.first until the first FLUSH arrives, and test.second afterward. The client
			// is disconnected below so that it sees this handshake.
			fc.nodes[0].Hello = func(wire.ClientHello) wire.ServerHello {
				hello := wire.ServerHello{Version: 1, Limits: wire.DefaultLimits(), ClusterID: "c", NodeID: "id-0"}
				hello.Features = test.first
				if attempts.Load() > 0 {
					hello.Features = test.second
				}
				return hello
			}
			fc.nodes[0].DropConnections()
			time.Sleep(time.Minute)
			fc.setHooks(func(_ int, fs *fakeSession, r *wire.Request) bool {
				lost := r.Op == wire.OpFlush && attempts.Add(1) == 1
				if lost {
					fc.nodes[0].DropConnections()
				}
				return lost
			}, nil)
			if err := c.FlushAll(t.Context()); !errors.Is(err, test.want) || attempts.Load() != test.attempts {
				t.Errorf("Flush() = %v after %d attempts, want %+v", err, attempts.Load(), test)
			}
		})
	}
}

func TestWithNode_SelectsTheNode(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		lastNode := -1
		fc.setHooks(func(node int, fs *fakeSession, r *wire.Request) bool {
			lastNode = node
			if r.Op == wire.OpAdmin {
				fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, []byte("{}"))
				return true
			}
			return false
		}, nil)
		for i := range 3 {
			for _, name := range []string{fmt.Sprint("id-", i), fakeAddress(i)} {
				must(t, c.Ping(ctx, WithNode(name)))
				if lastNode != i {
					t.Errorf("Ping(WithNode(%s)) went to node %d, want %d", name, lastNode, i)
				}
				_, err := c.Stats(ctx, WithNode(name))
				must(t, err)
				_, err = c.Admin(ctx, []byte("{}"), WithNode(name))
				must(t, err)
				must(t, c.Snapshot(ctx, WithNode(name)))
				if lastNode != i {
					t.Errorf("Snapshot(WithNode(%s)) went to node %d, want %d", name, lastNode, i)
				}
			}
		}
		wantErr(t, c.Ping(ctx, WithNode("nobody")), ErrInvalidArgument)
		// Without WithNode, Snapshot must reach every node.
		snapshots := 0
		var mu sync.Mutex
		fc.setHooks(func(_ int, _ *fakeSession, r *wire.Request) bool {
			mu.Lock()
			defer mu.Unlock()
			if r.Op == wire.OpSnapshot && r.OpFlags == wire.SnapshotWait {
				snapshots++
			}
			return false
		}, nil)
		must(t, c.Snapshot(ctx, WithWait()))
		if snapshots != 3 {
			t.Errorf("Snapshot() reached %d nodes, want 3", snapshots)
		}
	})
}
