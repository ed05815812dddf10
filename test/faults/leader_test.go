//go:build unix && (integration || long)

package faults

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file tests an isolated Raft leader, and holds helpers that the other leadership tests share.
// The cluster (threeNodes) consists of three server processes whose links can be blocked, and each
// partition (a shard of the keys) has its own leader.
//
// A client.Client finds the current leader and retries. A Node's Get and Put methods contact only
// that node, which lets a test question a deposed leader. A local read returns whatever the node's
// own replica holds.

// putAndFindLeader sets key to "before" and returns the leader of its partition.
func putAndFindLeader(t *testing.T, c *clustertest.Cluster, cl *client.Client, key string) *clustertest.Node {
	t.Helper()
	ctx := waitCtx(t)
	mustPut(t, cl, key, "before")
	leader, err := c.LeaderOf(ctx, key)
	if err != nil {
		t.Fatal(err)
	}
	return leader
}

// mustPut retries a write until it succeeds, and returns the total time taken.
func mustPut(t *testing.T, cl *client.Client, key, value string) time.Duration {
	t.Helper()
	ctx := waitCtx(t)
	began := time.Now()
	err := clustertest.Poll(ctx, func() error {
		attemptCtx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		_, err := cl.Put(attemptCtx, key, []byte(value))
		return err
	})
	if err != nil {
		t.Fatalf("no node accepted the write: %v", err)
	}
	return time.Since(began)
}

// isolate blocks all traffic between n and the other nodes until heal is called.
func isolate(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) (heal func()) {
	t.Helper()
	forEachLink := func(do func(from, to int) error) {
		for _, o := range c.Nodes() {
			if o == n {
				continue
			}
			for _, err := range []error{do(n.Number, o.Number), do(o.Number, n.Number)} {
				if err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	c.Event("%s is isolated", n)
	forEachLink(c.Network.Block)
	return func() {
		c.Event("%s is reconnected", n)
		forEachLink(c.Network.Unblock)
	}
}

// An isolated leader may still believe that it leads. It must not acknowledge writes or serve
// linearizable reads, and must adopt the majority's value when it is reconnected.
func TestLeader_IsolatedLeaderServesNoWritesOrLinearizableReads(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	leader := putAndFindLeader(t, c, cl, "k")
	heal := isolate(t, c, leader)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var requests sync.WaitGroup
	for i := range 4 {
		requests.Go(func() {
			if r, err := leader.Put(ctx, "k", fmt.Sprint("cut off ", i)); err == nil && r.Status == wire.OK {
				t.Errorf("the isolated leader acknowledged a write with version %d", r.Version)
			}
		})
		requests.Go(func() {
			if r, err := leader.Get(ctx, "k", wire.Linearizable); err == nil && r.Status == wire.OK {
				t.Errorf("the isolated leader served a linearizable read: %q", r.Body)
			}
		})
	}
	took := mustPut(t, cl, "k", "after")
	t.Logf("the other nodes accepted a write after %s", took.Round(time.Millisecond))
	// The old leader's value is now stale. Keep trying to read it for two seconds.
	time.AfterFunc(2*time.Second, cancel)
	for ctx.Err() == nil {
		if r, err := leader.Get(ctx, "k", wire.Linearizable); err == nil && r.Status == wire.OK {
			t.Fatalf("the isolated leader served a linearizable read: %q", r.Body)
		}
	}
	requests.Wait()
	heal()
	if got, err := cl.Get(waitCtx(t), "k"); err != nil || string(got) != "after" {
		t.Errorf(`after healing, Get(k) = %q, %v; want "after"`, got, err)
	}
	awaitValue(t, leader, "k", "after")
}

// awaitValue waits until a local read of key on n returns value.
func awaitValue(t *testing.T, n *clustertest.Node, key, value string) {
	t.Helper()
	ctx := waitCtx(t)
	err := clustertest.Poll(ctx, func() error {
		r, err := n.Get(ctx, key, wire.Local)
		if err == nil && (r.Status != wire.OK || string(r.Body) != value) {
			err = fmt.Errorf("local read on %s = %s, %q; want %q", n, r.Status, r.Body, value)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// termsAndLeaders waits for the cluster to settle and returns the Raft term and leader of every
// partition.
func termsAndLeaders(t *testing.T, c *clustertest.Cluster) (raftTerms []uint64, leaders []string) {
	t.Helper()
	ctx := waitCtx(t)
	if err := c.WaitSettled(ctx); err != nil {
		t.Fatal(err)
	}
	s, err := c.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range s.Partitions {
		raftTerms = append(raftTerms, p.Term)
		leaders = append(leaders, p.Leader)
	}
	return raftTerms, leaders
}

// checkNoDisruption fails the test if act causes elections in partitions that victim does not lead.
// A busy machine can also cause an election, so the test fails only if that happens in all five
// attempts.
func checkNoDisruption(t *testing.T, c *clustertest.Cluster, victim *clustertest.Node, act func()) {
	t.Helper()
	id, err := victim.ID()
	if err != nil {
		t.Fatal(err)
	}
	for range 5 {
		before, leaders := termsAndLeaders(t, c)
		act()
		after, _ := termsAndLeaders(t, c)
		others := 0
		disturbed := 0
		for p := range before {
			if leaders[p] == id {
				continue
			}
			others++
			if after[p] != before[p] {
				disturbed++
			}
		}
		if others > 0 && disturbed == 0 {
			return
		}
		t.Logf("%d of the %d partitions led by other nodes held an election", disturbed, others)
	}
	t.Errorf("%s caused elections in other nodes' partitions in every attempt", victim)
}

// sleep waits for d or until the test finishes. Tests use it to show that something does not
// happen, in which case there is no event to wait for.
func sleep(t *testing.T, d time.Duration) {
	t.Helper()
	select {
	case <-time.After(d):
	case <-t.Context().Done():
	}
}
