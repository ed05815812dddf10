//go:build integration || long

package wal

import (
	"math/rand"
	"strings"
	"testing"
)

// After Repair, a corrupt log must open again and replay everything before the corruption. The rest
// must be moved aside rather than deleted, and a dry run must list the same actions without
// performing them.
func TestRepair_KeepsIntactPrefixAndMovesTheRestAside(t *testing.T) {
	batches := simpleBatches(60, 900)
	m := buildLog(t, batches)
	all := extents(t, m)
	rng := rand.New(rand.NewSource(4))
	for i := range 40 {
		c := m.CrashClone(nil)
		n := rng.Intn(len(all) - 1)
		wantBatches := n // number of batches that should survive
		switch e := all[n]; i % 4 {
		default:
			// Corrupt the first record of batch n, which invalidates that batch and all later ones.
			patch(t, c, e.file, e.start+rng.Int63n(20), []byte{0xFF, 0xFE, 0xFD})
		case 1: // a corrupt header invalidates the whole segment
			patch(t, c, e.file, 100, []byte{1})
			for wantBatches > 0 && all[wantBatches-1].file == e.file {
				wantBatches--
			}
		case 2: // a missing segment invalidates all later ones
			if e.file == all[len(all)-1].file || e.file == all[0].file {
				continue
			}
			if err := c.Remove(e.file); err != nil {
				t.Fatal(err)
			}
			for wantBatches > 0 && all[wantBatches-1].file == e.file {
				wantBatches--
			}
		}
		before := dumpDir(t, c)
		rep, err := Check(c, testDir)
		if err != nil || rep.Corruption == nil {
			t.Fatalf("Check() returned error %v and corruption %v, want no error and a corruption", err, rep.Corruption)
		}
		dry, err := Repair(c, testDir, Extent{}, true)
		if err != nil || len(dry.Actions) == 0 || dumpDir(t, c) != before {
			t.Fatalf("dry run: error = %v, actions = %v, files changed = %v; want no error, some "+
				"actions and no changes", err, dry.Actions, dumpDir(t, c) != before)
		}
		done, err := Repair(c, testDir, Extent{}, false)
		if err != nil || strings.Join(done.Actions, ";") != strings.Join(dry.Actions, ";") {
			t.Fatalf("Repair() returned error %v and actions %v, want the dry run's actions %v",
				err, done.Actions, dry.Actions)
		}
		got, err := tryOpen(t, c.CrashClone(nil))
		if err != nil {
			t.Fatalf("Open() after repairing %v failed: %v", rep.Corruption, err)
		}
		wantRecords(t, got, flatten(batches[:wantBatches]))
		names, _ := c.List(testDir)
		if !strings.Contains(strings.Join(names, " "), cutSuffix) {
			t.Fatalf("files after Repair = %v, want at least one .cut file", names)
		}
	}
}
