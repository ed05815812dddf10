//go:build linux && memory

package memory

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A split moves half of a partition's keys to a new partition with its own Raft group. Each replica
// copies those keys, so a split needs extra memory on nodes that are already full.
//
// The events are methods of row, three real servers that each run in a cgroup limited to
// r.cgroupBytes. An event passes if no server is killed for exceeding that limit. r.splitOnce
// splits partition 0, and r.settle waits until all nodes have caught up. A writer adds keys until
// it has written a given number of bytes, and its remove method deletes a batch of them.

// splitEvents disrupt a follower while a partition of a full cache is being split. Each event runs
// on new servers, because only the first split moves half of all the data.
var splitEvents = []event{
	{"stuck", (*row).splitWithoutSnapshots, true},
	{"crash", (*row).crashAfterFirstSnapshot, true},
}

// follower returns a follower of partition 0 that the writers are not connected to.
func (r *row) follower(t *testing.T) *clustertest.Node {
	leader, err := r.Leader(stepContext(t), 0)
	must(t, err)
	// The writers use node 1, which can only be the first of the two followers.
	return r.Others(leader)[1]
}

// splitWithoutSnapshots prevents a follower from starting the new partition, by moving its snapshot
// directory away, while writes to the old partition fill the cache again. A slow disk or a busy
// machine has the same effect for a shorter time.
func (r *row) splitWithoutSnapshots(t *testing.T) {
	// Keep both leaders on one node, which then sees that the follower is stuck and ignores its
	// memory reports.
	must(t,
		r.Command(stepContext(t), wire.AdminRequest{Op: wire.AdminSettings, Key: "leaders", Value: "together"}, nil))
	// Free some memory first so that the follower's pause is short, because it must learn of the
	// split from the log.
	c := r.dial(t)
	for info := memoryInfo(c); info["used_memory"] > info["maxmemory"]/5*4; info = memoryInfo(c) {
		for _, w := range r.writers {
			w.remove(c)
		}
	}
	r.settle(t)
	follower := r.follower(t)
	snapshots := filepath.Join(follower.DataDir, "snapshots")
	must(t, follower.Pause())
	must(t, os.Rename(snapshots, snapshots+".away"))
	must(t, os.WriteFile(snapshots, nil, 0o600)) // or else the node would create the directory again
	r.splitOnce(t)
	must(t, follower.Resume())
	timeutil.Sleep(t.Context(), time.Second) // let the follower apply the split first
	// The hash tag puts every key in slot 3300, which stays in the old partition.
	lowerHalf := &writer{dataType: cache, tag: "{b}"}
	must(t, lowerHalf.run(stepContext(t), c, r.cgroupBytes/4*3, true))
	must(t, follower.Pause())
	must(t, os.Remove(snapshots))
	must(t, os.Rename(snapshots+".away", snapshots))
	must(t, follower.Resume())
}

// crashAfterFirstSnapshot kills a follower that has written a snapshot of the new partition but not
// yet of the old one, so that its files contain the moved keys twice.
func (r *row) crashAfterFirstSnapshot(t *testing.T) {
	// childGroup is the Raft group of the partition that the split creates.
	const childGroup = 2
	follower := r.follower(t)
	r.splitOnce(t)
	wait := r.startWriters(stepContext(t), t, r.cgroupBytes/2, false)
	must(t, clustertest.Poll(stepContext(t), func() error {
		files, err := snapshot.ListGroup(vfs.OS(), filepath.Join(follower.DataDir, "snapshots"), childGroup)
		if err == nil && len(files) == 0 {
			return errors.New("the new partition has no snapshot")
		}
		return err
	}))
	follower.Kill()
	must(t, follower.Launch())
	must(t, wait())
}
