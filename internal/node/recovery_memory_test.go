//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests that recovery, which loads snapshots and replays the log at startup, stays within
// the process's memory budget (see recoveryMemory). The tests write large lists, and then restart
// the node with a budget that is too small to hold all of them at the same time.
//
// open(t, smallOptions(disk, policy)) starts a standalone node with four partitions, small log
// segments and the given fsync policy. A testCluster is a set of in-process nodes, and
// awaitConverged(3) waits until each partition has three replicas. powerOff(i) simulates a power
// failure on node i, which loses its unsynced writes, and start(i) restarts the node. snapshotNow
// saves all of a node's partitions, while files.Write saves one. bubble runs a test with simulated
// time.

// budgetWith returns a memory budget in which other consumers have used all but the given number of
// bytes.
func budgetWith(bytes int64) *footprint.Budget {
	budget := footprint.NewBudget(128<<20, footprint.HostProcess{})
	budget.AddTables(budget.Size() - bytes)
	return budget
}

// In these tests, a backlog is a list of jobs that add up to backlogBytes. With two partitions,
// firstBacklog is in partition 0 and secondBacklog is in partition 1.
const (
	firstBacklog, secondBacklog = "b", "a"
	backlogBytes                = 12 << 20
	jobBytes                    = 6 << 10
)

// pushBacklog calls submit with the entries that create a backlog at key.
func pushBacklog(key string, submit func(key string, entry []byte)) {
	push := [][]byte{[]byte("RPUSH"), []byte(key), make([]byte, jobBytes)}
	for range backlogBytes / jobBytes {
		submit(key, command.AppendCall(command.Begin(nil), push))
	}
}

func deletion(key string) []byte {
	return command.AppendDelete(command.Begin(nil), []byte(key), command.DeleteOp{})
}

// submitTo returns a function that writes an entry to the standalone node n.
func submitTo(t *testing.T, n *Node) func(key string, entry []byte) {
	return func(key string, entry []byte) {
		number := n.set.Partition([]byte(key)).Number
		if err := write(t, n, &mutation{ops: map[int][]byte{number: entry}}); err != nil {
			t.Fatal(err)
		}
	}
}

// A node creates a backlog, deletes it, and creates a second one in another partition. It never
// held both at the same time, so it must be able to recover with a budget that is too small for
// both.
func TestRecovery_NeedsNoMoreMemoryThanTheRunningNode(t *testing.T) {
	// Each history stores the second backlog on the node in a different way.
	histories := map[string]func(c *testCluster, node int, pushSecond func()){
		"in the log": func(_ *testCluster, _ int, pushSecond func()) { pushSecond() },
		"in the first snapshot of a round": func(c *testCluster, node int, pushSecond func()) {
			pushSecond()
			c.awaitData(node, 1, backlogBytes)
			n := c.nodes[node]
			if _, err := n.files.Write(c.t.Context(), n.set.Partitions()[1]); err != nil {
				c.t.Fatal(err)
			}
		},
		"in a received snapshot": func(c *testCluster, node int, pushSecond func()) {
			c.powerOff(node)
			pushSecond()
			for i, n := range c.nodes {
				if n != nil {
					snapshotNow(c.t, n)
					c.powerOff(i)
					c.start(i)
					// Mark the log as truncated, so that the entries can be sent only as a
					// snapshot.
					loop := c.nodes[i].loop
					loop.DoAndWait(func() {
						loop.Host().Groups(func(group uint32) { loop.Host().LogTruncated(group, math.MaxUint64) })
					})
				}
			}
			c.start(node)
			suite.Eventually(c.t, "the snapshot is installed", func() bool {
				// The backlog takes about 2000 entries, so a snapshot index above 100 means that
				// the leader's snapshot has arrived.
				return c.nodes[node].files.Newest(partition.GroupID(1)) > 100
			})
			// The first backlog reappears until the node learns that its deletion is committed.
			c.awaitData(node, 0, 0)
		},
	}
	for name, history := range histories {
		// If savesFirst is true, the first backlog is in a snapshot, so recovery loads it before
		// replaying its deletion.
		for _, savesFirst := range []bool{false, true} {
			bubble.Run(t, fmt.Sprintf("%s, first saved %v", name, savesFirst), func(t *testing.T) {
				c := &testCluster{t: t, partitions: 2}
				for range 3 {
					c.add(wal.Always)
				}
				c.awaitConverged(3)
				// Test the leader because, unlike a lagging follower, it logs the deletion before
				// the deletion is committed.
				node := slices.Index(c.nodes, c.leader(0))
				pushBacklog(firstBacklog, c.submit)
				c.awaitData(node, 0, backlogBytes)
				if savesFirst {
					snapshotNow(t, c.nodes[node])
				}
				c.submit(firstBacklog, deletion(firstBacklog))
				c.awaitData(node, 0, 0)
				history(c, node, func() { pushBacklog(secondBacklog, c.submit) })
				c.awaitData(node, 1, backlogBytes)

				c.powerOff(node)
				// 1.75 backlogs leave enough memory for either backlog, but not for both.
				c.opts[node].Budget = budgetWith(backlogBytes * 7 / 4)
				c.start(node)
				c.awaitData(node, 0, 0)
				c.awaitData(node, 1, backlogBytes)
			})
		}
	}
}

// A small SETRANGE record can allocate a lot of memory. Recovery must then apply the records of
// different partitions in log order, or it would hold the keys of both partitions at the same time.
func TestRecovery_FollowsLogOrderWhenSmallRecordsAllocateMuchMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := smallOptions(vfs.NewMem(), wal.Never)
		o.Partitions = 2
		n := open(t, o)
		submit := submitTo(t, n)
		// Alternate between the two partitions. Each pass creates 12 keys of about 1 MB and deletes
		// them again.
		for _, tag := range []string{firstBacklog, secondBacklog, firstBacklog, secondBacklog} {
			var keys []string
			for i := range backlogBytes >> 20 {
				key := fmt.Sprintf("{%s}%d", tag, i)
				grow := [][]byte{[]byte("SETRANGE"), []byte(key), []byte("1000000"), []byte("x")}
				submit(key, command.AppendCall(command.Begin(nil), grow))
				keys = append(keys, key)
			}
			for _, key := range keys {
				submit(key, deletion(key))
			}
		}
		closeNode(t, n)
		// The budget fits the keys of one pass, but not those of two.
		o.Budget = budgetWith(backlogBytes * 7 / 4)
		closeNode(t, open(t, o))
	})
}

// awaitData waits until the given partition on node i has caught up with its leader and holds
// approximately the given number of bytes.
func (c *testCluster) awaitData(i, number int, bytes int64) {
	c.t.Helper()
	suite.Eventually(c.t, fmt.Sprintf("partition %d has %d bytes", number, bytes), func() bool {
		p := c.nodes[i].set.Partitions()[number]
		data := p.Table.Stats().Data
		current := p.State().Index == c.leader(number).set.Partitions()[number].State().Index
		return current && data >= bytes && data < bytes+backlogBytes/4
	})
}

// lengths returns the length of each list on n, by key.
func lengths(n *Node) map[string]int {
	all := map[string]int{}
	visit(n, func(e *store.Entry) {
		var c store.Collection
		c.View(e)
		all[string(e.Key)] = c.Len()
	})
	return all
}

// If the data does not fit, Load must fail with an estimate of the required memory, and a budget of
// that size must be sufficient.
func TestRecovery_ReportsHowMuchMemoryItNeeds(t *testing.T) {
	for _, saved := range [][]string{nil, {firstBacklog}, {firstBacklog, secondBacklog}} {
		bubble.Run(t, fmt.Sprint("snapshots of ", saved), func(t *testing.T) {
			o := smallOptions(vfs.NewMem(), wal.Never)
			o.Partitions = 2
			o.LogSegmentBytes = 1 << 20
			o.History = time.Hour
			o.HistoryDiskPercent = 50
			n := open(t, o)
			for _, key := range []string{firstBacklog, secondBacklog} {
				pushBacklog(key, submitTo(t, n))
				if slices.Contains(saved, key) {
					snapshotNow(t, n)
				}
			}
			data := n.set.Memory.Data()
			want := lengths(n)
			closeNode(t, n)

			// Restart with a quarter of the memory that the two backlogs need. Load must fail after
			// a dry run that only measures the data.
			o.Budget = budgetWith(backlogBytes / 2)
			n, err := Open(o)
			if err != nil {
				t.Fatal(err)
			}
			err = n.Load(t.Context())
			if n.set.Partitions()[0].Track() != nil {
				t.Error("the partition has a change log track after the dry run, want none")
			}
			closeNode(t, n)
			if !errors.Is(err, ErrDataDoesNotFit) {
				t.Fatalf("Load() = %v, want ErrDataDoesNotFit", err)
			}
			if !strings.Contains(err.Error(), "try --compression") {
				t.Errorf("Load() = %v, want advice about compression", err)
			}
			// The estimate must be 1.5 times the data size plus a fixed 96 MiB.
			reportedMiB, _ := strconv.ParseInt(regexp.MustCompile(`\d+`).FindString(err.Error()), 10, 64)
			if wantMiB := data*3/2>>20 + 96; reportedMiB < wantMiB-1 || reportedMiB > wantMiB+2 {
				t.Errorf("Load() = %v, want about %d MiB", err, wantMiB)
			}

			// With the amount that the error recommends, all data must load.
			o.Budget = footprint.NewBudget(reportedMiB<<20, footprint.HostProcess{})
			n = open(t, o)
			defer closeNode(t, n)
			if got := lengths(n); !maps.Equal(got, want) {
				t.Errorf("list lengths = %v, want %v", got, want)
			}
		})
	}
}

// A node whose ceiling has been lowered must still load data that fits below its hard limit. It is
// then full, but has memory for requests and can catch up with leaders that are equally full.
func TestRecovery_StretchesTheBudgetForExistingData(t *testing.T) {
	bubble.Run(t, "", func(t *testing.T) {
		o := smallOptions(vfs.NewMem(), wal.Never)
		o.LogSegmentBytes = 1 << 20
		n := open(t, o)
		pushBacklog(firstBacklog, submitTo(t, n))
		pushBacklog(secondBacklog, submitTo(t, n))
		want := lengths(n)
		closeNode(t, n)

		o.Budget = footprint.NewBudget(1<<30, footprint.HostProcess{})
		o.Budget.TrackCeiling(func() footprint.Ceiling { return footprint.Ceiling{Bytes: 60 << 20, Hard: 256 << 20} }, nil)
		o.Budget.AddTables(o.Budget.Size() - backlogBytes)
		n = open(t, o)
		defer closeNode(t, n)
		if got := lengths(n); !maps.Equal(got, want) {
			t.Errorf("list lengths = %v, want %v", got, want)
		}
		if full, level := n.set.Limiter.Full(), o.Budget.Level(); !full || level != footprint.Ample {
			t.Errorf("Full() = %v at level %d, want a full node with ample memory", full, level)
		}
		if err := n.set.Limiter.Follower.AdmitCommitted(jobBytes); err != nil {
			t.Errorf("AdmitCommitted() = %v, want nil", err)
		}
	})
}
