//go:build integration || long

package datadir

import (
	"maps"
	"math/rand"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file continues repair_test.go with tests that are too slow to run by default.

// TestRepair_CrashDuringRepairLeavesADirectoryToRepairAgain simulates a power failure before every
// change that a repair makes. A second repair must then produce the same result as an uninterrupted
// one.
func TestRepair_CrashDuringRepairLeavesADirectoryToRepairAgain(t *testing.T) {
	for name, c := range corruptionCases(t) {
		if c.unrepairable || c.verdict == OK {
			continue
		}
		t.Run(name, func(t *testing.T) {
			disk := newMem(t)
			buildIntact(t, disk)
			c.corrupt(disk)
			var images []*vfs.Mem
			fs := vfs.Inject(disk, func(op vfs.Op) error {
				if op.Kind.Changes() {
					images = append(images, disk.CrashClone(nil),
						disk.CrashClone(rand.New(rand.NewSource(int64(len(images))))))
				}
				return nil
			})
			_, err := Repair(fs, testDir, Options{Apply: true})
			check(t, err)
			for i, m := range images {
				if r, err := Repair(m, testDir, Options{Apply: true}); err != nil {
					t.Errorf("Repair after crash %d failed: %v\n%s", i, err, reportText(&r))
					continue
				}
				if reached, err := recoverIndexes(m, 4); err != nil || !maps.Equal(reached, c.reached) {
					t.Errorf("after crash %d and a second repair, startup recovered %v, %v; want %v",
						i, reached, err, c.reached)
				}
			}
		})
	}
}
