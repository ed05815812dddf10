//go:build integration || long

package node

import (
	"maps"
	mathrand "math/rand" // what vfs takes
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests compare a standalone node with a model, which is a map of the expected keys and
// values. randomMutation returns an atomic write, which m.model applies to the map and write
// submits to the node. canonical and contents format the model and the node's data as comparable
// text.
//
// The disk is in memory. Its CrashClone method returns the disk as a power failure would leave it:
// synced data always survives, and the random source decides which unsynced changes do.

// A crash is a disk image as a simulated power failure left it, together with the range of states
// that recovery may produce from it.
type crash struct {
	disk *vfs.Mem
	// The recovered data must equal one of states[from : to+1].
	from, to int
	at       vfs.Op
}

// A crasher simulates power failures while a workload runs. Its hook clones the disk just before
// randomly chosen file operations, and the test later recovers a node from each clone.
type crasher struct {
	mu        sync.Mutex
	mem       *vfs.Mem
	rng       *mathrand.Rand
	every     int // crash at about one in this many operations
	safe      int // index of the newest state that must survive
	submitted int // index of the newest state that may survive
	crashes   []crash
	enabled   bool
}

// hook is a vfs.Inject hook that may record a crash before any operation that modifies the disk.
func (c *crasher) hook(op vfs.Op) error {
	switch op.Kind {
	case vfs.OpWrite, vfs.OpSync, vfs.OpRename, vfs.OpSyncDir, vfs.OpCreate, vfs.OpRemove, vfs.OpTruncate:
	default:
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.enabled && c.rng.Intn(c.every) == 0 {
		c.crashes = append(c.crashes, crash{c.mem.CrashClone(c.rng), c.safe, c.submitted, op})
	}
	return nil
}

// This test runs a random workload with snapshots, simulates power failures at random points
// between file operations, and checks the recovered data. With the fsync policy "always", the data
// must contain every acknowledged write, and the write in flight must be either complete or absent.
// With "everysec" and "never", the data may be an earlier state, but no older than the last sync.
func TestPowerLoss_LosesNoAcknowledgedWrite(t *testing.T) {
	for _, policy := range policies {
		t.Run(policy.String(), func(t *testing.T) {
			// Run one seed normally, and three with the "long" build tag.
			for round := range suite.Size[uint64](1, 3) {
				testPowerFailures(t, policy, suite.Seed(t)+round)
			}
		})
	}
}

// testPowerFailures runs one workload. states[i] holds the expected data after i writes, and
// descriptions[i] describes the last of those writes.
func testPowerFailures(t *testing.T, policy wal.SyncPolicy, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	mem := vfs.NewMem()
	c := &crasher{mem: mem, rng: mathrand.New(mathrand.NewSource(int64(seed))), every: 12}
	o := smallOptions(vfs.Inject(mem, c.hook), policy)
	o.OnFatal = func(err error) { t.Errorf("seed %d: OnFatal called with %v", seed, err) }
	n := open(t, o)
	// Crashes begin only now that the data directory exists.
	c.enabled = true
	states := []string{""}
	descriptions := []string{"the beginning"}
	model := map[string]string{}
	for step := range 400 {
		m := randomMutation(rng, n)
		m.model(model)
		states = append(states, canonical(model))
		descriptions = append(descriptions, m.text)
		c.mu.Lock()
		c.submitted = len(states) - 1
		c.mu.Unlock()
		if err := write(t, n, m); err != nil {
			t.Fatalf("seed %d, step %d: write failed: %v", seed, step, err)
		}
		// Write snapshots periodically, so that some crashes interrupt them.
		if step%97 == 96 {
			snapshotNow(t, n)
		}
		if policy != wal.Always && step%50 == 49 {
			if err := n.syncIfOnDisk(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		// Everything so far is now durable: after every write under "always", and otherwise after
		// the explicit sync above.
		if policy == wal.Always || step%50 == 49 {
			c.mu.Lock()
			c.safe = c.submitted
			c.mu.Unlock()
		}
	}
	if err := n.Close(); err != nil {
		t.Fatalf("seed %d: Close failed: %v", seed, err)
	}
	if len(c.crashes) < 20 {
		t.Fatalf("seed %d: the workload produced %d crash points, want at least 20", seed, len(c.crashes))
	}
	for i, crash := range c.crashes {
		checkCrash(t, policy, seed, i, crash, states, descriptions)
	}
}

// checkCrash recovers a node from the disk image in c and checks that its data is one of the
// allowed states. It starts the node twice: the first startup repairs the disk, and the second must
// find the same data.
func checkCrash(t *testing.T, policy wal.SyncPolicy, seed uint64, i int, c crash, states, descriptions []string) {
	t.Helper()
	var first string
	for start := range 2 {
		n := open(t, smallOptions(c.disk, policy))
		got := contents(n)
		if err := n.Close(); err != nil {
			t.Fatalf("seed %d, crash %d: Close failed: %v", seed, i, err)
		}
		if start == 0 {
			first = got
			continue
		}
		if got != first {
			t.Fatalf("seed %d, crash %d before %v: the second startup recovered\n"+
				"%s\nwant the same as the first:\n%s", seed, i, c.at, got, first)
		}
	}
	for s := c.to; s >= c.from; s-- {
		if states[s] == first {
			return
		}
	}
	t.Fatalf("seed %d, crash %d before %v: recovered\n"+
		"%s\nwant one of %d allowed states; the last acknowledged state is\n%s\n(last write: %s)",
		seed, i, c.at, first, c.to-c.from+1, states[c.from], descriptions[c.to])
}

// A node that has recovered from a torn log must accept writes and survive further crashes. Records
// that recovery truncated must not reappear.
func TestCrash_WritesContinueAfterACrash(t *testing.T) {
	seed := suite.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 3))
	crashRand := mathrand.New(mathrand.NewSource(int64(seed)))
	disk := vfs.NewMem()
	model := map[string]string{}
	for round := range 12 {
		n := open(t, smallOptions(disk, wal.Always))
		if got := contents(n); got != canonical(model) {
			t.Fatalf("seed %d, round %d: recovered\n%s\nwant\n%s", seed, round, got, canonical(model))
		}
		for range 50 {
			m := randomMutation(rng, n)
			m.model(model)
			if err := write(t, n, m); err != nil {
				t.Fatal(err)
			}
		}
		if round%3 == 2 {
			snapshotNow(t, n)
		}
		// Clone the disk before Close, so that the next round starts from a power failure rather
		// than a graceful shutdown.
		clone := disk.CrashClone(crashRand)
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		disk = clone
		model = maps.Clone(model)
	}
}
