//go:build linux && long

package faults

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file tests a cluster of three server processes, each on its own 48 MiB disk (diskBytes).
// FillDisk uses up a disk's free space, and FreeDisk releases it. With one full disk, the other two
// nodes still form a Raft majority, so writes can continue.
//
// mustPut retries a write until it succeeds and returns the time taken. c.Event only adds a line to
// the failure report.

// The test fills the leader's disk, then fills every disk, restarts a node, and finally frees the
// space. Reads must work throughout, and writes may fail only while all disks are full.
func TestFullDisks_StopOnlyWritesInACluster(t *testing.T) {
	t.Parallel()
	options := threeNodes
	options.DiskBytes = diskBytes
	c := clustertest.Start(t, options)
	cl := c.Client(t)
	acknowledged := map[string][]byte{}
	put := func(i int) error {
		key := fmt.Sprint("k", i)
		value := bytes.Repeat([]byte{byte(i)}, 32<<10)
		ctx := waitCtx(t)
		for {
			_, err := cl.Put(ctx, key, value)
			if errors.Is(err, client.ErrUnknownOutcome) && ctx.Err() == nil {
				// The leader can change on a busy machine. Retrying is safe because the write is
				// idempotent.
				continue
			}
			if err == nil {
				acknowledged[key] = value
			}
			return err
		}
	}
	readAll := func(when string) {
		t.Helper()
		for key, value := range acknowledged {
			got, err := cl.Get(waitCtx(t), key)
			if err != nil || !bytes.Equal(got, value) {
				t.Fatalf("%s: Get(%s) returned %d bytes, %v; want the acknowledged value", when, key, len(got), err)
			}
		}
	}

	leader := putAndFindLeader(t, c, cl, "k")
	c.Event("the disk of %s is full", leader)
	if err := leader.FillDisk(); err != nil {
		t.Fatal(err)
	}
	i := 0
	for ; i < 200; i++ { // enough to fill more than one log segment
		if err := put(i); err != nil {
			t.Fatalf("write %d failed with only one disk full: %v", i, err)
		}
	}
	readAll("one disk is full")

	c.Event("all disks are full")
	err := error(nil)
	// Write until a Put fails, but give up after twice the capacity of a disk.
	for last := i + 2*diskBytes/(32<<10); err == nil && i < last; i++ {
		// Refill the disks before every write, because a node frees space for its log by deleting
		// the old changes that it retains as history.
		for _, n := range c.Nodes() {
			if err := n.FillDisk(); err != nil {
				t.Fatal(err)
			}
		}
		err = put(i)
	}
	if !errors.Is(err, client.ErrNoSpace) {
		t.Fatalf("Put with all disks full = %v, want ErrNoSpace", err)
	}
	began := time.Now()
	for j := range 10 {
		if err := put(i + j); err != nil && !errors.Is(err, client.ErrNoSpace) {
			t.Errorf("Put with all disks full = %v, want success or ErrNoSpace", err)
		}
	}
	t.Logf("ten more writes returned within %v", time.Since(began))
	readAll("all disks are full")
	// Every node must serve local reads. Other levels may fail, but must not return a wrong value.
	sampleKey := "k0"
	for _, n := range c.Nodes() {
		for _, level := range []wire.Consistency{wire.Local, wire.Bounded, wire.Lease} {
			r, err := n.Get(waitCtx(t), sampleKey, level)
			if err == nil && r.Status == wire.OK && !bytes.Equal(r.Body, acknowledged[sampleKey]) {
				t.Errorf("%s: a read at level %v returned the wrong value", n, level)
			}
			if level == wire.Local && (err != nil || r.Status != wire.OK) {
				t.Errorf("%s: a local read did not succeed (error: %v)", n, err)
			}
		}
	}

	if leader, err = c.LeaderOf(waitCtx(t), sampleKey); err != nil {
		t.Fatal(err)
	}
	c.Event("restarting %s with a full disk", leader)
	if err := leader.Restart(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	readAll("after a restart")

	c.Event("freeing disk space")
	for _, n := range c.Nodes() {
		if err := n.FreeDisk(); err != nil {
			t.Fatal(err)
		}
	}
	// Recovery must not have to wait for a failed snapshot to be retried, which happens after 30 s.
	if took := mustPut(t, cl, "after", "after"); took > 25*time.Second {
		t.Errorf("the first write after freeing space took %v, want at most 25s", took)
	} else {
		c.Event("a write succeeded after %v", took)
	}
	readAll("after freeing space")
	c.Event("test finished")
}

// The test writes three times the capacity of a disk, with snapshot-log-bytes set so high that the
// log's size never triggers a snapshot. The nodes must still take snapshots and truncate their logs
// when space runs out.
func TestFullDisk_TriggersLogTruncation(t *testing.T) {
	skipUnlessLongRun(t)
	t.Parallel()
	options := threeNodes
	options.DiskBytes = diskBytes
	options.Args = []string{"--snapshot-log-bytes", "1GiB"}
	c := clustertest.Start(t, options)
	cl := c.Client(t)
	longest := time.Duration(0)
	for i := range 3 * diskBytes / (256 << 10) {
		longest = max(longest, mustPut(t, cl, fmt.Sprint("k", i%16), string(bytes.Repeat([]byte{byte(i)}, 256<<10))))
	}
	t.Logf("the slowest write took %v", longest)
}
