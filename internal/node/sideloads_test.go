//go:build integration || long

package node

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	mathrand "math/rand"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests sideloading. When a large collection moves to another partition, it is stored in
// a separate file instead of in the log entry. A value can also be lent, in which case the file is
// written later and recovery copies the value from the source partition until then.
//
// For example, a RENAME from partition 0 to partition 1 logs a delete in partition 0, and in
// partition 1 a "take" op that names the file by its number. The file must then exist for as long
// as recovery may replay that op.
//
// open(t, smallOptions(disk, policy)) starts a standalone node with four partitions, small log
// segments and the given fsync policy. A crasher copies the disk, as a power failure might leave
// it, before about one in "every" file operations. With each copy it records the range of states,
// from safe to submitted, that recovery may produce.

// keyIn returns a key that belongs to the given partition.
func keyIn(n *Node, partition int) []byte {
	for i := 0; ; i++ {
		if key := fmt.Append(nil, "list", i); n.set.Partition(key).Number == partition {
			return key
		}
	}
}

// growList appends elements to the list at the partition's keyIn key, enough for the list to be
// stored as a tree.
func growList(t *testing.T, n *Node, partition, element int) {
	t.Helper()
	key := keyIn(n, partition)
	m := &mutation{ops: map[int][]byte{}, counts: map[int]int{}}
	m.add(n, string(key), func(d []byte) []byte {
		return command.AppendCall(d, bytes.Fields(fmt.Appendf(nil, "RPUSH %s %s", key, strings.Repeat(fmt.Sprintf("%020d ", element), 150))))
	})
	if err := write(t, n, m); err != nil {
		t.Fatal(err)
	}
}

// moveList renames the list in partition from, if it exists, to the list key of partition to,
// sideloading the value. If lent is false, the value's file is written before the log entry.
func moveList(t *testing.T, n *Node, from, to int, lent bool) error {
	p := n.set.Partitions()[from]
	q := n.set.Partitions()[to]
	source := keyIn(n, from)
	var e store.Entry
	h := p.Table.Hash(source)
	s := p.Table.Stripe(h)
	s.Lock()
	if !s.Find(h, source, &e) {
		s.Unlock()
		return nil
	}
	load := n.set.Writer.NewSideload(q, &e)
	s.Unlock()
	defer load.Close()
	if lent {
		load.CopyOf(p, source)
	}
	parts := []partition.Part{
		{Partition: p, Entry: command.AppendDelete(command.Begin(nil), source, command.DeleteOp{})},
		{Partition: q, Entry: command.AppendTake(command.Begin(nil), keyIn(n, to), e.Kind, load.Number, 0)},
	}
	// SubmitAtomic expects the parts in partition order.
	if from > to {
		slices.Reverse(parts)
	}
	pos, err := n.set.Writer.SubmitAtomic(t.Context(), parts, []*partition.Sideload{load})
	if err != nil {
		return err
	}
	return n.set.Log.AwaitSafe(t.Context(), pos)
}

// lists returns the length and checksum of each list on n, in the format of canonical.
func lists(n *Node) string {
	all := map[string]string{}
	visit(n, func(e *store.Entry) {
		var c store.Collection
		c.View(e)
		all[string(e.Key)] = fmt.Sprint(c.Len(), crc32.ChecksumIEEE(c.AppendTo(nil)))
	})
	return canonical(all)
}

// listsOn starts a node on disk, writes snapshots, and returns the node's lists.
func listsOn(t *testing.T, disk vfs.FS) string {
	t.Helper()
	n := open(t, smallOptions(disk, wal.Always))
	defer closeNode(t, n)
	snapshotNow(t, n)
	return lists(n)
}

// failSideloadWrites is a file system hook that prevents sideload files from being created.
func failSideloadWrites(op vfs.Op) error {
	if op.Kind == vfs.OpCreate && strings.Contains(op.Name, "sideloaded") {
		return syscall.EIO
	}
	return nil
}

// This test moves lists between partitions while it snapshots individual partitions and truncates
// the log. During some phases, sideload files cannot be written. Recovery from a power failure at
// any point must produce a valid state.
func TestSideload_ValuesSurvivePowerLoss(t *testing.T) {
	seed := suite.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	mem := vfs.NewMem()
	c := &crasher{mem: mem, rng: mathrand.New(mathrand.NewSource(int64(seed))), every: 12}
	var failing atomic.Bool
	o := smallOptions(vfs.Inject(mem, func(op vfs.Op) error {
		if c.hook(op); failing.Load() {
			return failSideloadWrites(op)
		}
		return nil
	}), wal.Always)
	o.SnapshotKeep = 1 + rng.IntN(2)
	n := open(t, o)
	// states[i] is the contents after i steps. A crash during a step must recover the state either
	// before or after that step.
	states := []string{""}
	for step := range 160 {
		c.mu.Lock()
		c.enabled = true
		c.safe = step
		c.submitted = step + 1
		c.mu.Unlock()
		// Alternate between 20 steps in which sideload files can be written and 20 in which they
		// cannot.
		failing.Store(step%40 >= 20)
		var err error
		switch p := rng.IntN(4); rng.IntN(4) {
		case 0:
			growList(t, n, p, step)
		case 1:
			if _, err = n.files.Write(t.Context(), n.set.Partitions()[p]); err == nil {
				err = n.snapshots.Truncate(n.ctx)
			}
		default:
			// Move the list to one of the other three partitions. Three in four moves lend the
			// value.
			err = moveList(t, n, p, (p+1+rng.IntN(3))%4, rng.IntN(4) > 0)
		}
		if err != nil && !(failing.Load() && errors.Is(err, syscall.EIO)) {
			t.Fatal(err)
		}
		states = append(states, lists(n))
	}
	closeNode(t, n)
	for _, crash := range c.crashes {
		if report, err := datadir.Check(crash.disk, "data"); err != nil || report.Verdict != datadir.OK {
			t.Fatalf("crash before %v: Check returned error %v and findings %+v, want OK",
				crash.at, err, report.Findings)
		}
		first := listsOn(t, crash.disk)
		second := listsOn(t, crash.disk)
		if first != second || !slices.Contains(states[crash.from:crash.to+1], first) {
			t.Fatalf("crash before %v: two startups recovered %q and %q, want both to be the same one of %q",
				crash.at, first, second, states[crash.from:crash.to+1])
		}
	}
}

func TestSideload_FileStaysAsLongAsAnOlderSnapshotNeedsIt(t *testing.T) {
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	defer closeNode(t, n)
	growList(t, n, 0, 0)
	growList(t, n, 1, 1)
	snapshotNow(t, n)
	if err := moveList(t, n, 0, 1, true); err != nil {
		t.Fatal(err)
	}
	snapshotNow(t, n)

	bad := disk.CrashClone(nil)
	// Corrupt the newest snapshot of partition 1.
	corruptFile(t, bad, slices.Max(files(t, bad, "snapshots", ".snap")))
	if got := listsOn(t, bad.CrashClone(nil)); got != lists(n) {
		t.Errorf("lists recovered from the older snapshot = %q, want %q", got, lists(n))
	}
	// The older snapshot predates the move, so recovery needs the sideload file. If that is corrupt
	// too, startup must fail until the directory is repaired.
	file := files(t, bad, "sideloaded", ".snap")[0]
	corruptFile(t, bad, file)
	if err := startupError(t, bad); !strings.Contains(err.Error(), file) {
		t.Errorf("startup returned %v, want an error that names %s", err, file)
	}
	if report, err := datadir.Repair(bad, "data", datadir.Options{Apply: true}); err != nil ||
		report.Verdict != datadir.Damaged {
		t.Fatalf("Repair returned error %v and report %+v, want nil and a report of corruption", err, report)
	}
	listsOn(t, bad)

	// Another snapshot on the intact disk displaces the one from before the move, so the file must
	// be deleted.
	growList(t, n, 1, 2)
	snapshotNow(t, n)
	if leftover := files(t, disk, "sideloaded", ""); len(leftover) > 0 {
		t.Errorf("sideload files %v remain although no snapshot needs them", leftover)
	}
}
