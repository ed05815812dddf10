//go:build integration || long

package node

import (
	"errors"
	"fmt"
	mathrand "math/rand"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the conversion of a data directory between standalone mode and Raft mode, which
// happens at startup when a peer address is added or removed (see convert.go).
//
// The nodes have four partitions, in-memory disks and a simulated clock (package bubble).
// disk.CrashClone(nil) returns the disk as a power failure would leave it, with only the synced
// data. A crasher with every set to 1 collects such an image before each disk modification.
// contents and canonical format a node's data and a map of expected data as comparable text. In a
// cluster from startPeers, powerOff(i) and start(i) stop and restart node i, and awaitConverged(n)
// waits for n replicas of each partition.

// modeOptions returns the options for a single node. If raft is true, the node has a peer address
// and runs Raft groups. Otherwise it is standalone.
func modeOptions(t *testing.T, disk vfs.FS, raft bool) Options {
	o := peerOptions(t, disk, wal.Always)
	if !raft {
		o.Cluster.PeerAddr = ""
	}
	return o
}

// checkBothModes starts a node on a copy of disk, once standalone and once with a peer address, and
// checks that its contents equal want.
func checkBothModes(t *testing.T, disk *vfs.Mem, want string) {
	t.Helper()
	for _, raft := range []bool{false, true} {
		n := open(t, modeOptions(t, disk.CrashClone(nil), raft))
		for _, p := range n.set.Present() {
			if err := n.set.Reader.AwaitRead(t.Context(), p); err != nil || p.IsStandalone() == raft {
				t.Errorf("raft=%v: partition %d has mode %d and AwaitRead() = %v, want the matching mode and nil",
					raft, p.Number, p.Mode(), err)
			}
		}
		if got := contents(n); got != want {
			t.Errorf("raft=%v: node contains\n%s\nwant\n%s", raft, got, want)
		}
		closeNode(t, n)
	}
}

// The node switches between standalone and Raft mode at every startup, which converts its data
// directory. The test simulates a crash at every write, sync and rename of each conversion, and
// checks that the node then recovers all data in either mode.
func TestConvert_SurvivesACrashAtAnyPointInEitherDirection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		crashRand := mathrand.New(mathrand.NewSource(int64(suite.Seed(t))))
		disk := vfs.NewMem()
		model := map[string]string{}
		for start := range 6 {
			// Odd startups use Raft mode. The first startup creates the directory and converts
			// nothing, so it records no crashes.
			c := &crasher{mem: disk, rng: crashRand, every: 1, enabled: start > 0}
			n := open(t, modeOptions(t, vfs.Inject(disk, c.hook), start%2 == 1))
			c.mu.Lock()
			c.enabled = false
			c.mu.Unlock()
			for _, crash := range c.crashes {
				checkBothModes(t, crash.disk, canonical(model))
			}
			for i := range 20 {
				// Shift the range of keys at each startup, so that it overwrites some earlier keys
				// and leaves others.
				key := fmt.Sprint("key", (7*start+i)%30)
				model[key] = fmt.Sprint("value", start)
				mustPut(t, n, key, model[key])
				// Later startups then begin from a snapshot, which may have been written in either
				// mode.
				if i == 10 && start >= 2 {
					snapshotNow(t, n)
				}
			}
			disk = disk.CrashClone(nil)
			closeNode(t, n)
		}
		checkBothModes(t, disk, canonical(model))
	})
}

// A timeline is a random ID that a process chooses at startup. It distinguishes the process's log
// entries from others with the same indexes, such as those lost when a directory is restored from a
// copy. A change feed identifies a position by its index and timeline, so every entry that a
// process writes must be on that process's timeline, never on an earlier one.
func TestConvert_EntryIsOnTheTimelineOfItsProcess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		last := uint64(0)
		for start := range 3 {
			n := open(t, modeOptions(t, disk, start == 1))
			mustPut(t, n, "key", "value")
			p := n.set.Partition([]byte("key"))
			// The startups are standalone, Raft, and standalone again. last+1 is the first entry
			// that this process wrote.
			if got := p.Timelines().At(last + 1); start > 0 && got != n.timeline {
				t.Errorf("startup %d: entry %d is on timeline %v, want %v", start, last+1, got, n.timeline)
			}
			last = p.State().Index
			closeNode(t, n)
		}
	})
}

// A standalone node moves a large list between partitions, which sideloads it: the list is stored
// in a separate file instead of in the destination's log. After the conversion, new peers must
// receive the list.
func TestConvert_PeersReceiveValuesSideloadedInStandaloneMode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 1, wal.Always)
		c.powerOff(0)
		o := c.opts[0]
		o.Cluster = &ClusterOptions{}
		n := open(t, o)
		c.hooks[0].set(failSideloadWrites)
		// Build the list in partition 2 and move it to partition 1 while sideload files cannot be
		// written. The argument true lets the move be logged before its file exists. lists returns
		// the length and checksum of each list.
		growList(t, n, 2, 0)
		if err := moveList(t, n, 2, 1, true); err != nil {
			t.Fatal(err)
		}
		want := lists(n)
		closeNode(t, n)

		// The list is stored only in the log of partition 2. That partition must not become
		// movable, so the conversion has to fail while the list's file cannot be written.
		if err := loadError(t, c.opts[0]); !errors.Is(err, syscall.EIO) {
			t.Errorf("Load() with an unwritable sideload file = %v, want EIO", err)
		}
		// With a working disk, the conversion succeeds, and two new peers must receive the list.
		c.hooks[0].clear()
		c.start(0)
		c.add(wal.Always)
		c.add(wal.Always)
		c.awaitConverged(3)
		c.powerOff(0)
		c.start(0)
		for i, n := range c.nodes {
			suite.Eventually(t, fmt.Sprintf("node %d has the list", i), func() bool { return lists(n) == want })
		}
	})
}

// loadError opens and loads a node, closes it again, and returns the error from Open or Load.
func loadError(t *testing.T, o Options) error {
	t.Helper()
	n, err := Open(o)
	if err != nil {
		return err
	}
	defer n.Close()
	return n.Load(t.Context())
}

func TestConvert_NodeThatHadPeersDoesNotStartStandalone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		for i := range c.nodes {
			c.powerOff(i)
			if err := loadError(t, modeOptions(t, c.disks[i], false)); err != errHadPeers {
				t.Errorf("node %d: startup without a peer address returned %v, want %v", i, err, errHadPeers)
			}
		}
	})
}

// Only the coordinator can finish a prepared transaction, and a standalone node does not run a
// coordinator.
func TestConvert_PendingTransactionPreventsStandaloneStartup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		n := open(t, modeOptions(t, disk, true))
		// Wait for the coordinator to start, because it would otherwise abort the transaction
		// during its startup.
		time.Sleep(time.Second)
		p := n.set.Partitions()[0]
		prepared := make(chan error, 1)
		_, last := n.set.Slots().Load().Range(0)
		// Prepare a transaction that locks all of partition 0, and crash before it is decided.
		prepare := &txn.Prepare{
			ID: txn.ID{Epoch: 1, Counter: 1 << 20}, Participants: []int{0, 1}, LastSlot: uint16(last),
			AllKeys: true,
		}
		err := n.set.Writer.Participate(p, prepare, nil, func(_ txn.Reply, err error) { prepared <- err })
		if err != nil || <-prepared != nil || p.Locks() == nil {
			t.Fatalf("Participate() = %v, want nil and a prepared transaction that holds locks", err)
		}
		crashed := disk.CrashClone(nil)
		closeNode(t, n)
		if err := loadError(t, modeOptions(t, crashed, false)); !errors.Is(err, ErrPendingTransaction) {
			t.Fatalf("standalone startup returned %v, want %v", err, ErrPendingTransaction)
		}

		// Start with a peer address, as the error message advises.
		n = open(t, modeOptions(t, crashed, true))
		p = n.set.Partitions()[0]
		suite.Eventually(t, "the transaction is resolved", func() bool {
			return n.set.Reader.AwaitRead(t.Context(), p) == nil && p.Locks() == nil
		})
		closeNode(t, n)
		checkBothModes(t, crashed, "")
	})
}

// A single node has no peer that could replace its data, so datadir.Repair must also work on its
// Raft groups.
func TestRepair_WorksOnASingleNodeWithAPeerAddress(t *testing.T) {
	for name, corrupt := range map[string]func(t *testing.T, disk vfs.FS){
		"corrupt log": func(t *testing.T, disk vfs.FS) {
			overwrite(t, disk, files(t, disk, "log", ".wal")[0], 4200, []byte(strings.Repeat("damage", 1000)))
		},
		"missing log": func(t *testing.T, disk vfs.FS) {
			for _, path := range files(t, disk, "log", ".wal") {
				_ = disk.Remove(path)
			}
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			disk := vfs.NewMem()
			n := open(t, modeOptions(t, disk, true))
			mustPut(t, n, "saved", "1")
			snapshotNow(t, n)
			saved := contents(n)
			// Fill the log with writes that do not change the data, so that the expected contents
			// are the same however much of it the repair discards.
			for range 100 {
				mustPut(t, n, "saved", "1")
			}
			closeNode(t, n)
			corrupt(t, disk)
			if err := loadError(t, modeOptions(t, disk, true)); err == nil {
				t.Fatal("startup succeeded before the repair, want an error")
			}
			if report, err := datadir.Repair(disk, "data", datadir.Options{Apply: true}); err != nil {
				t.Fatalf("Repair failed: %v; report: %+v", err, report)
			}
			checkBothModes(t, disk, saved)
		})
	}
}

// A single node has no peer that could send it a snapshot. It therefore retains the log between its
// snapshots, so that it can recover from an older snapshot if the newest is corrupt.
func TestSnapshot_SingleVoterSurvivesACorruptSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		n := open(t, modeOptions(t, disk, true))
		mustPut(t, n, "idle", "1")
		idle := n.set.Partition([]byte("idle")).Number
		// Write to a different partition through several snapshot rounds, so that the log would
		// normally be truncated past the idle partition's only write.
		busy := string(keyIn(n, (idle+1)%4))
		for range 4 {
			for range 40 {
				mustPut(t, n, busy, strings.Repeat("v", 4<<10))
			}
			snapshotNow(t, n)
		}
		want := contents(n)
		closeNode(t, n)
		// Corrupt the idle partition's newest snapshot, which is the last in name order.
		var newest string
		for _, path := range files(t, disk, "snapshots", ".snap") {
			if strings.Contains(path, fmt.Sprintf("p%05d-", partition.GroupID(idle))) {
				newest = path
			}
		}
		corruptFile(t, disk, newest)
		checkBothModes(t, disk, want)
	})
}
