package nodeclient_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests the routing of relaxed reads, which are reads at a consistency level that any
// replica may serve (SessionReads, BoundedReads or LocalReads).
//
// clusterBubble(t, 3, 3, ...) runs a test on a simulated clock, against a fake cluster fc of three
// nodes and three partitions. Every node holds a replica of every partition, node p leads partition
// p, and fc.keyIn(p) is a key in that partition. fc.kill disconnects a node, and fc.hang makes it
// stop replying. fc.setHooks installs a function that sees each request first, and that can append
// its own reply to fs.Out and return true to skip the request.

func TestRelaxedReads_GoToReplicasInTheSameZone(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.mu.Lock()
		fc.epoch = 2
		fc.zones = []string{"a", "b", "b"}
		fc.mu.Unlock()
		// Make node 0, the only node outside the client's zone, the leader of partitions 0, 1 and 2.
		fc.lead(0, 0, 1, 2)
		synctest.Wait()
		key := fc.keyIn(0)
		_, err := c.Put(context.Background(), key, nil)
		must(t, err)
		// count returns the number of GETs that each node has executed since the previous call.
		// Each log line starts with the node's one-digit number.
		count := func() (counts [3]int) {
			for _, line := range fc.executed() {
				if strings.Contains(line, "GET") {
					counts[line[0]-'0']++
				}
			}
			return counts
		}
		count()
		// Local reads must stay in zone b, and default reads must go to the leader.
		for range 60 {
			_, err := c.Get(context.Background(), key, WithConsistency(LocalReads))
			must(t, err)
			_, err = c.Get(context.Background(), key)
			must(t, err)
		}
		if n := count(); n[0] != 60 || n[1] == 0 || n[2] == 0 || n[1]+n[2] != 60 {
			t.Errorf("the nodes executed %v reads, want 60 on the leader and 60 spread over the followers", n)
		}
		// While the client's zone is down, replicas in other zones serve the reads.
		fc.kill(1)
		fc.kill(2)
		synctest.Wait()
		_, err = c.Get(context.Background(), key, WithMaxStaleness(time.Second))
		must(t, err)
		if n := count(); n[0] != 1 {
			t.Errorf("the nodes executed %v reads, want 1 on node 0", n)
		}
	}, func(o *Options) { o.Zone = "b" })
}

func TestRelaxedReads_AvoidASickNodeUntilItRecovers(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		for _, sick := range [][]int{{1}, nil} {
			fc.mu.Lock()
			fc.sick = sick
			fc.mu.Unlock()
			fc.lead(0, 0) // pushes the topology
			synctest.Wait()
			fc.executed()
			for range 60 {
				_, err := c.Get(t.Context(), fc.keyIn(0), WithConsistency(LocalReads))
				if !errors.Is(err, ErrNotFound) {
					t.Fatalf("Get returned %v, want ErrNotFound", err)
				}
			}
			used := slices.ContainsFunc(fc.executed(), func(line string) bool { return line[0] == '1' })
			if used != (sick == nil) {
				t.Errorf("with the sick nodes %v, node 1 served reads: %v", sick, used)
			}
		}
	})
}

// Both followers reject every read. Each read must then succeed on the leader, node 0, and the
// rejections must not change which node the client regards as the leader.
func TestRelaxedReads_FallBackToTheLeaderWhenRejected(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		key := fc.keyIn(0)
		_, err := c.Put(context.Background(), key, nil)
		must(t, err)
		for _, status := range []wire.Status{wire.NotLeader, wire.Unavailable} {
			fc.setHooks(func(node int, fs *fakeSession, r *wire.Request) bool {
				if r.Op != wire.OpGet || node == 0 {
					return false
				}
				fs.Out = wire.AppendErrorReply(fs.Out, r.ID, status, 0, "no replica that may be read")
				return true
			}, nil)
			for range 20 {
				_, err := c.Get(context.Background(), key, WithConsistency(LocalReads))
				must(t, err)
			}
		}
		if top, _ := c.Topology(context.Background()); top.Partitions[0].Leader != 0 {
			t.Errorf("Topology() has the partition %+v, want leader 0", top.Partitions[0])
		}
	})
}

// A replica that was paused redirects reads to a dead leader, which the other nodes replaced long
// ago. The client must keep using the leader from the topology.
func TestRelaxedReads_RedirectToADeadLeaderDoesNotOverrideTheTopology(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		key := fc.keyIn(0)
		fc.kill(2)
		fc.setHooks(func(node int, fs *fakeSession, r *wire.Request) bool {
			if r.Op != wire.OpGet || node != 1 {
				return false
			}
			fs.Out = fc.appendNotLeader(fs.Out, r, fakeAddress(2))
			return true
		}, nil)
		began := time.Now()
		for range 20 { // some of these reads go to node 1
			if _, err := c.Put(context.Background(), key, nil); err != nil {
				t.Error(err)
				return
			}
			if _, err := c.Get(context.Background(), key, WithConsistency(LocalReads)); err != nil {
				t.Error(err)
				return
			}
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the calls took %v, want at most 1s because the leader in the topology is healthy", took)
		}
	})
}

// Both followers hang. Reads that were sent to them must move to the leader once the connection has
// been silent for silentAfter (one second). The key was never written, so ErrNotFound shows that a
// node replied.
func TestRelaxedReads_MoveAwayFromAHungReplica(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		fc.hang(1)
		fc.hang(2)
		began := time.Now()
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				_, err := c.Get(context.Background(), fc.keyIn(0), WithConsistency(LocalReads))
				if !errors.Is(err, ErrNotFound) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if took := time.Since(began); took > nodeclient.SilentAfter+200*time.Millisecond {
			t.Errorf("the reads took %v, want them to leave the hung replicas after about %v", took, nodeclient.SilentAfter)
		}
	})
}

// Each session read must carry a token, which is the highest log index that the client has seen in
// the key's partition, or 0 if it has seen none.
func TestSessionReads_SendTheHighestIndexSeen(t *testing.T) {
	clusterBubble(t, 3, 3, func(t *testing.T, fc *fakeCluster, c *Client) {
		ctx := context.Background()
		var gotTokens []uint64
		fc.setHooks(func(_ int, _ *fakeSession, r *wire.Request) bool {
			if r.Flags&wire.FlagConsistency != 0 {
				gotTokens = append(gotTokens, r.ConsistencyArg)
			}
			return false
		}, nil)
		read := func(key string) {
			t.Helper()
			if _, err := c.Get(ctx, key, WithConsistency(SessionReads)); err != nil && !errors.Is(err, ErrNotFound) {
				t.Error(err)
			}
		}
		key := fc.keyIn(0)
		otherKey := fc.keyIn(1)
		read(key)
		v1, err := c.Put(ctx, key, nil)
		must(t, err)
		read(key)
		read(otherKey)
		var b Batch
		b.Put(key, nil)
		b.Put(fc.keysIn(0, 2)[1], nil)
		results, err := c.Batch(ctx, &b)
		must(t, err)
		read(key)
		fc.mu.Lock()
		fc.applied[0] += 100 // simulate writes by another client
		newest := fc.applied[0]
		fc.mu.Unlock()
		read(key) // the reply carries the new index
		read(key)
		_, err = c.GetBatch(ctx, []string{key, otherKey, key}, WithConsistency(SessionReads))
		must(t, err)
		// GetBatch sends one request for each of the two partitions, and they may arrive in either
		// order.
		last := gotTokens[len(gotTokens)-2:]
		slices.Sort(last)
		// In order: the read before any write; the read after the Put; otherKey, whose partition
		// has no writes; the read after the batch; the read that has not yet seen the other
		// client's writes; the read that has; and the two requests of GetBatch.
		want := []uint64{0, v1, 0, results[1].Version, results[1].Version, newest, 0, newest}
		if !slices.Equal(gotTokens, want) {
			t.Errorf("the session reads carried the tokens %v, want %v", gotTokens, want)
		}
	})
}
