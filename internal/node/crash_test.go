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

// crash is the disk as a power cut left it, with the states it may hold.
type crash struct {
	disk     *vfs.Mem
	from, to int // the state must be one of states[from : to+1]
	at       vfs.Op
}

// crasher takes clones of the disk at boundaries between file operations while a
// workload runs.
type crasher struct {
	mu        sync.Mutex
	mem       *vfs.Mem
	rng       *mathrand.Rand
	every     int // sample about one in this many boundaries
	safe      int // states[safe] is the newest that must survive
	submitted int // states[submitted] is the newest that may be there
	crashes   []crash
	enabled   bool
}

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

// The test runs a random workload with snapshots, cuts the power at random points between file operations, and checks
// the recovered data. With always, it must be the acknowledged writes and at most the write in flight, each complete
// or absent. With everysec and never, it must be an earlier state that is no older than the last sync.
func TestPowerCut_AtAnyBoundaryLosesNothingAcknowledged(t *testing.T) {
	for _, policy := range policies {
		t.Run(policy.String(), func(t *testing.T) {
			for round := range suite.Size[uint64](1, 3) {
				powerCuts(t, policy, suite.Seed(t)+round)
			}
		})
	}
}

func powerCuts(t *testing.T, policy wal.SyncPolicy, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	mem := vfs.NewMem()
	c := &crasher{mem: mem, rng: mathrand.New(mathrand.NewSource(int64(seed))), every: 12}
	o := smallOptions(vfs.Inject(mem, c.hook), policy)
	o.OnFatal = func(err error) { t.Errorf("seed %d: %v", seed, err) }
	n := open(t, o)
	c.enabled = true // from here on the directory exists
	states := []string{""}
	texts := []string{"the beginning"}
	model := map[string]string{}
	for step := range 400 {
		m := randomMutation(rng, n)
		m.model(model)
		states = append(states, canonical(model))
		texts = append(texts, m.text)
		c.mu.Lock()
		c.submitted = len(states) - 1
		c.mu.Unlock()
		if err := write(t, n, m); err != nil {
			t.Fatalf("seed %d, step %d: %v", seed, step, err)
		}
		if step%97 == 96 {
			snapshotNow(t, n)
		}
		if policy != wal.Always && step%50 == 49 {
			if err := n.syncIfOnDisk(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if policy == wal.Always || step%50 == 49 {
			c.mu.Lock()
			c.safe = c.submitted
			c.mu.Unlock()
		}
	}
	if err := n.Close(); err != nil {
		t.Fatalf("seed %d: close: %v", seed, err)
	}
	if len(c.crashes) < 20 {
		t.Fatalf("seed %d: only %d crashes: the workload reaches too few boundaries", seed, len(c.crashes))
	}
	for i, crash := range c.crashes {
		checkCrash(t, policy, seed, i, crash, states, texts)
	}
}

// checkCrash starts a node twice after a power cut. The first start does the repairs, and the second must find the
// same data.
func checkCrash(t *testing.T, policy wal.SyncPolicy, seed uint64, i int, c crash, states, texts []string) {
	t.Helper()
	var first string
	for start := range 2 {
		n := open(t, smallOptions(c.disk, policy))
		got := contents(n)
		if err := n.Close(); err != nil {
			t.Fatalf("seed %d, crash %d: close: %v", seed, i, err)
		}
		if start == 0 {
			first = got
			continue
		}
		if got != first {
			t.Fatalf("seed %d, crash %d before %v: a second start finds something else:\n%s\nfirst:\n%s", seed, i, c.at, got, first)
		}
	}
	for s := c.to; s >= c.from; s-- {
		if states[s] == first {
			return
		}
	}
	t.Fatalf("seed %d, crash %d before %v: found\n%s\nwhich is none of the %d states allowed; the newest acknowledged is\n%s\n(last write: %s)",
		seed, i, c.at, first, c.to-c.from+1, states[c.from], texts[c.to])
}

// A node that has recovered from a torn log can be written to and restarted. The records that recovery cut off must
// not come back.
func TestCrash_WritesContinueAfterACrash(t *testing.T) {
	seed := suite.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 3))
	cuts := mathrand.New(mathrand.NewSource(int64(seed)))
	disk := vfs.NewMem()
	model := map[string]string{}
	for round := range 12 {
		n := open(t, smallOptions(disk, wal.Always))
		if got := contents(n); got != canonical(model) {
			t.Fatalf("seed %d, round %d: found\n%s\nwant\n%s", seed, round, got, canonical(model))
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
		clone := disk.CrashClone(cuts)
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		disk = clone
		model = maps.Clone(model)
	}
}
