//go:build unix && long

package faults

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file tests Raft leadership under pauses and network failures. The cluster consists of three
// server processes whose links can be blocked, and each partition (a shard of the keys) has its own
// leader.
//
// putAndFindLeader sets a key to "before" and returns its leader. mustPut retries a write until it
// succeeds and returns the time taken. A node's Get method reads from that node only, and both
// Linearizable and Lease reads promise the latest acknowledged write.

// Reads queue up on a paused leader while the other nodes elect a new one and accept a write. When
// the old leader resumes, it must not serve the old value to any read that was issued after that
// write.
func TestLeader_ServesNoStaleReadsAfterAPause(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	leader := putAndFindLeader(t, c, cl, "k")
	if err := leader.Pause(); err != nil {
		t.Fatal(err)
	}
	// Reads issued before the write below may legitimately return the old value, so their replies
	// are not checked. They only serve to fill the leader's queue.
	ctx := waitCtx(t)
	var readers sync.WaitGroup
	startRead := func(level wire.Consistency, check bool) {
		readers.Go(func() {
			r, err := leader.Get(ctx, "k", level)
			if check && err == nil && r.Status == wire.OK && string(r.Body) != "after" {
				t.Errorf(`stale read at consistency level %d: got %q, want "after"`, level, r.Body)
			}
		})
	}
	for range 20 {
		startRead(wire.Linearizable, false)
	}
	took := mustPut(t, cl, "k", "after")
	t.Logf("the other nodes accepted a write after %s", took.Round(time.Millisecond))
	for range 20 {
		startRead(wire.Linearizable, true)
		startRead(wire.Lease, true)
	}
	if err := leader.Resume(); err != nil {
		t.Fatal(err)
	}
	readers.Wait()
	awaitValue(t, leader, "k", "after")
}

// One node is repeatedly disconnected and reconnected. checkNoDisruption compares the Raft terms
// before and after, and fails if this causes elections in the partitions that the other nodes lead.
func TestLeader_IsolatedOrFlappingNodeDoesNotDisruptOtherLeaders(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	victim := c.Node(3)
	checkNoDisruption(t, c, victim, func() {
		for _, outage := range []time.Duration{
			3 * time.Second, 200 * time.Millisecond, 200 * time.Millisecond, 900 * time.Millisecond,
		} {
			heal := isolate(t, c, victim)
			sleep(t, outage)
			heal()
			sleep(t, 200*time.Millisecond)
		}
	})
}

// Each case blocks some links in one direction, given as {from, to} pairs. A majority can still
// communicate, so writes and reads must succeed.
func TestLeader_ServiceContinuesUnderPartialNetworkFailures(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	const leader, one, two = 0, 1, 2
	for i, cut := range []struct {
		name string
		cuts [][2]int
	}{
		{"the leader cannot reach one follower", [][2]int{{leader, one}}},
		{"one follower cannot reach the leader", [][2]int{{one, leader}}},
		{"the leader cannot reach any follower", [][2]int{{leader, one}, {leader, two}}},
		{"no follower can reach the leader", [][2]int{{one, leader}, {two, leader}}},
		{"the leader and one follower are disconnected", [][2]int{{leader, one}, {one, leader}}},
		{"the two followers are disconnected", [][2]int{{one, two}, {two, one}}},
	} {
		if err := c.WaitSettled(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
		leaderNode := putAndFindLeader(t, c, cl, "k")
		nodes := append([]*clustertest.Node{leaderNode}, c.Others(leaderNode)...)
		c.Event("%s (the leader is %s)", cut.name, leaderNode)
		for _, d := range cut.cuts {
			if err := c.Network.Block(nodes[d[0]].Number, nodes[d[1]].Number); err != nil {
				t.Fatal(err)
			}
		}
		first := mustPut(t, cl, "k", fmt.Sprint("first ", i))
		sleep(t, time.Second) // let any elections finish
		later := mustPut(t, cl, "k", fmt.Sprint("later ", i))
		t.Logf("%s: the first write took %s, and another one a second later took %s",
			cut.name, first.Round(time.Millisecond), later.Round(time.Millisecond))
		if got, err := cl.Get(waitCtx(t), "k"); err != nil || string(got) != fmt.Sprint("later ", i) {
			t.Errorf("%s: Get = %q, %v; want the latest write", cut.name, got, err)
		}
		for _, d := range cut.cuts {
			if err := c.Network.Unblock(nodes[d[0]].Number, nodes[d[1]].Number); err != nil {
				t.Fatal(err)
			}
		}
	}
}
