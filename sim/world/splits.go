//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
)

// This file tests partition splits. Simulated partitions are so small that a split would finish
// within milliseconds, and random faults would rarely hit it. To compensate, faults can be
// triggered by the steps of a split, and the first snapshot of a new partition is delayed as if the
// partition were large.

const (
	stepCopy       triggerStep = "during the copy for a split"
	stepSwitch     triggerStep = "at the entry of a split"
	stepFirstWrite triggerStep = "at a write to a partition that may have no snapshot"
)

var splitSteps = []triggerStep{stepCopy, stepSwitch, stepFirstWrite}

// slowestFirstSnapshot is the maximum delay of a new partition's first snapshot.
const slowestFirstSnapshot = 2 * time.Second

// splits reports whether partitions are split in this run, not counting the missedSplit drill.
func (c *Config) splits() bool {
	return c.uses(featureSplits) || c.uses(featureAutoSplits) || c.uses(featureQuietSplit)
}

// reachSplitSteps is called whenever a replica applies an entry. It triggers the faults that are
// waiting for a step of a split.
func (v *replicaChecker) reachSplitSteps(g *statemachine.Group, entry []byte) {
	if _, splits := command.SplitOf(entry); splits {
		v.splitAt = time.Now()
		v.splitGroups[g.ID()] = true
		v.txns.reached(stepSwitch)
		return
	}
	age := time.Since(v.splitAt)
	// A group beyond the initial partitions was created by a split. Shortly after the split, one of
	// its entries in 30 counts as reaching the step.
	if int(g.ID()) > v.w.cfg.Partitions && age < slowestFirstSnapshot && v.w.faultRand.IntN(30) == 0 {
		v.txns.reached(stepFirstWrite)
	}
}

// delayFirstSnapshot is called before a file is created. If the file is the first snapshot of a
// partition that a split created, it delays the operation two times out of three.
func (d *disk) delayFirstSnapshot(path string) {
	var group int
	if _, err := fmt.Sscanf(filepath.Base(path), "p%d-", &group); err != nil || group <= d.w.cfg.Partitions {
		return
	}
	first := !d.snapshotted[group]
	d.snapshotted[group] = true
	if first && d.w.cfg.splits() && d.rng.IntN(3) > 0 {
		time.Sleep(upTo(d.rng, slowestFirstSnapshot))
	}
}

// delayDrop is called before a partition deletes the keys that a split has moved away. Half of the
// time, it delays the deletion as if the partition were large.
func (w *World) delayDrop(ctx context.Context) {
	if w.cfg.splits() && w.faultRand.IntN(2) == 0 {
		timeutil.Sleep(ctx, upTo(w.faultRand, slowestFirstSnapshot))
	}
}

// longestSplitPause is the maximum latency of a request while its key is moving to a new partition.
const longestSplitPause = 100 * time.Millisecond

// quietSplit splits a partition while a client on each node accesses a key that the split moves. No
// request may fail or take longer than longestSplitPause.
func (d drill) quietSplit() error {
	slots := d.placed.Partitions[0].Slots
	// Choose a key in the top quarter of the slot range, which the split moves to the new
	// partition.
	key := keyBetween("moving", (slots[0]+3*slots[1])/4, slots[1])
	machines := d.present()
	errs := make([]error, len(machines))
	until := time.Now().Add(time.Second)
	var callers sync.WaitGroup
	for i, m := range machines {
		callers.Go(func() { errs[i] = d.callWithoutPause(d.ctx, m, key, until) })
	}
	time.Sleep(100 * time.Millisecond)
	// The request is rejected if the cluster has just started another split.
	d.operator.splitFirst()
	callers.Wait()
	return errors.Join(errs...)
}

// callWithoutPause alternately writes and reads key through m. It returns an error if any request
// fails or is too slow.
func (w *World) callWithoutPause(ctx context.Context, m *machine, key string, until time.Time) error {
	db, err := w.operator.connect(ctx, m)
	if err != nil {
		return err
	}
	defer db.Close()
	for writes := true; time.Now().Before(until); writes = !writes {
		began := time.Now()
		if writes {
			_, err = db.Put(ctx, key, nil)
		} else {
			_, err = db.Get(ctx, key)
		}
		if took := time.Since(began); err != nil || took > longestSplitPause {
			return errors.Join(fmt.Errorf("a request to %s took %v", m.address, took), err)
		}
		time.Sleep(5 * time.Millisecond)
	}
	return nil
}
