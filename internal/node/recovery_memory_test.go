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

// budgetWith returns a budget in which other consumers leave the tables this many bytes.
func budgetWith(bytes int64) *footprint.Budget {
	budget := footprint.NewBudget(128<<20, footprint.HostProcess{})
	budget.AddTables(budget.Size() - bytes)
	return budget
}

// A backlog is a list of backlogBytes. With two partitions, these keys are in partitions 0 and 1.
const (
	firstBacklog, secondBacklog = "b", "a"
	backlogBytes                = 12 << 20
	jobBytes                    = 6 << 10
)

// pushBacklog passes the entries that create a backlog to submit.
func pushBacklog(key string, submit func(key string, entry []byte)) {
	push := [][]byte{[]byte("RPUSH"), []byte(key), make([]byte, jobBytes)}
	for range backlogBytes / jobBytes {
		submit(key, command.AppendCall(command.Begin(nil), push))
	}
}

func deletion(key string) []byte {
	return command.AppendDelete(command.Begin(nil), []byte(key), command.DeleteOp{})
}

// submitTo returns a function that writes an entry at a standalone node.
func submitTo(t *testing.T, n *Node) func(key string, entry []byte) {
	return func(key string, entry []byte) {
		number := n.set.Partition([]byte(key)).Number
		if err := write(t, n, &mutation{ops: map[int][]byte{number: entry}}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRecovery_NeedsNoMoreMemoryThanTheRunningNode(t *testing.T) {
	// In each history, the second backlog takes the place of the first. It is stored in a different way each time.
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
			c.stop(node)
			pushSecond()
			for i, n := range c.nodes {
				if n != nil {
					snapshotNow(c.t, n)
					c.stop(i)
					c.start(i)
					loop := c.nodes[i].loop // only the snapshots must have the entries
					loop.DoAndWait(func() {
						loop.Host().Groups(func(group uint32) { loop.Host().LogTruncated(group, math.MaxUint64) })
					})
				}
			}
			c.start(node)
			suite.Eventually(c.t, "the snapshot is installed", func() bool {
				return c.nodes[node].files.Newest(partition.GroupID(1)) > 100
			})
			c.awaitData(node, 0, 0) // the first backlog is back until the node learns that its deletion is committed
		},
	}
	for name, history := range histories {
		for _, savesFirst := range []bool{false, true} {
			bubble.Run(t, fmt.Sprintf("%s, first saved %v", name, savesFirst), func(t *testing.T) {
				c := &testCluster{t: t, partitions: 2}
				for range 3 {
					c.add(wal.Always)
				}
				c.settled(3)
				// The leader logs the deletion before it is committed, unlike a follower that lags.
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

				c.stop(node)
				c.opts[node].Budget = budgetWith(backlogBytes * 7 / 4)
				c.start(node)
				c.awaitData(node, 0, 0)
				c.awaitData(node, 1, backlogBytes)
			})
		}
	}
}

func TestRecovery_FollowsTheLogWhileSmallRecordsTakeMuchMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := smallOptions(vfs.NewMem(), wal.Never)
		o.Partitions = 2
		n := open(t, o)
		submit := submitTo(t, n)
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
		o.Budget = budgetWith(backlogBytes * 7 / 4)
		closeNode(t, open(t, o))
	})
}

// awaitData waits until a partition on node i holds a full backlog, or none if bytes is 0.
func (c *testCluster) awaitData(i, number int, bytes int64) {
	c.t.Helper()
	suite.Eventually(c.t, fmt.Sprintf("partition %d has %d bytes", number, bytes), func() bool {
		p := c.nodes[i].set.Partitions()[number]
		data := p.Table.Stats().Data
		current := p.State().Index == c.leader(number).set.Partitions()[number].State().Index
		return current && data >= bytes && data < bytes+backlogBytes/4
	})
}

// lengths returns the length of each list.
func lengths(n *Node) map[string]int {
	all := map[string]int{}
	visit(n, func(e *store.Entry) {
		var c store.Collection
		c.View(e)
		all[string(e.Key)] = c.Len()
	})
	return all
}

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

			o.Budget = budgetWith(backlogBytes / 2)
			n, err := Open(o)
			if err != nil {
				t.Fatal(err)
			}
			err = n.Load(t.Context())
			if n.set.Partitions()[0].Track() != nil {
				t.Error("the change log records the results of the dry run")
			}
			closeNode(t, n)
			if !errors.Is(err, ErrDataDoesNotFit) {
				t.Fatalf("Load() = %v, want ErrDataDoesNotFit", err)
			}
			if !strings.Contains(err.Error(), "try --compression") {
				t.Errorf("Load() = %v, want advice about compression", err)
			}
			named, _ := strconv.ParseInt(regexp.MustCompile(`\d+`).FindString(err.Error()), 10, 64)
			if exact := data*3/2>>20 + 96; named < exact-1 || named > exact+2 {
				t.Errorf("Load() = %v, want about %d MiB", err, exact)
			}

			o.Budget = footprint.NewBudget(named<<20, footprint.HostProcess{})
			n = open(t, o)
			defer closeNode(t, n)
			if got := lengths(n); !maps.Equal(got, want) {
				t.Errorf("the lists have the lengths %v, want %v", got, want)
			}
		})
	}
}
