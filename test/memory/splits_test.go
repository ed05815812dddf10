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

// splitEvents disturb a follower of a full cache during a split. Each gets new servers, because only the first split
// moves half of all data.
var splitEvents = []event{
	{"stuck", (*row).splitWithoutSnapshots, true},
	{"crash", (*row).crashAfterFirstSnapshot, true},
}

// follower returns a follower of partition 0 that the writers do not use.
func (r *row) follower(t *testing.T) *clustertest.Node {
	leader, err := r.Leader(within(t), 0)
	must(t, err)
	return r.Others(leader)[1]
}

// splitWithoutSnapshots keeps a follower from starting the new partition, while the old one fills the cache again. A
// slow disk or a busy machine has the same effect for a shorter time.
func (r *row) splitWithoutSnapshots(t *testing.T) {
	// The leader of both partitions sees that the follower is stuck, and ignores its reports.
	must(t, r.Command(within(t), wire.AdminRequest{Op: wire.AdminSettings, Key: "leaders", Value: "together"}, nil))
	// The follower must get the split from the log, so its pause must be short.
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
	r.splitOnce(t)
	must(t, follower.Resume())
	timeutil.Sleep(t.Context(), time.Second)          // so that it applies the split first
	lowerHalf := &writer{dataType: cache, tag: "{b}"} // slot 3300
	must(t, lowerHalf.run(within(t), c, r.bytes/4*3, true))
	must(t, os.Rename(snapshots+".away", snapshots))
}

// crashAfterFirstSnapshot kills a follower that has saved the new partition, but not yet the old one. Its files have
// the moved keys twice.
func (r *row) crashAfterFirstSnapshot(t *testing.T) {
	const childGroup = 2
	follower := r.follower(t)
	r.splitOnce(t)
	wait := r.startWriters(within(t), t, r.bytes/2, false)
	must(t, clustertest.Poll(within(t), func() error {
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
