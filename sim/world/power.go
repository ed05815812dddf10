//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests power failures under the weak fsync policies (everysec and never).
// docs/cluster.md gives two guarantees for these policies, and each is checked in a different
// phase.
//
// First, no write is lost as long as only one node loses its unsynced data. In the safety phase,
// any machine may therefore lose power, but only one disk actually discards unsynced data. The
// other disks behave as if everything had happened to reach the disk in time, which their nodes
// cannot know. All the usual rules apply.
//
// Second, if several nodes lose unsynced data, only the newest writes are lost, and the cluster
// recovers with identical replicas. The workload checkers do not tolerate any lost writes, so these
// power failures have their own phase, "blackouts". It precedes the safety phase, so that every
// workload runs on a cluster whose logs have reused indexes.

// losesUnsyncedWrites reports whether the run's faults can make a node lose writes that it has
// acknowledged. Such a run does not destroy any machines in the safety phase, because the other
// nodes might legitimately wait for the destroyed machine to return.
func (w *World) losesUnsyncedWrites() bool {
	return w.cfg.weakFsync() && (w.has(kindPower) || w.has(kindDisk))
}

// mayDiscard reports whether d may discard its unsynced data in a power failure. Under a weak fsync
// policy, only one disk may do so outside the blackouts phase, and the first disk that is approved
// becomes the only candidate.
func (w *World) mayDiscard(d *disk) bool {
	if !w.losesUnsyncedWrites() || w.rewound {
		return true
	}
	exists := slices.ContainsFunc(w.present(), func(m *machine) bool { return m.disk == d })
	if w.forgetful == nil && exists && w.cfg.Nodes >= 3 {
		w.forgetful = d
	}
	return w.forgetful == d
}

// everySecWindow is the maximum age of a write that may be lost with fsync everysec: one second
// plus the duration of the sync.
const everySecWindow = 1010 * time.Millisecond

// hasBlackouts reports whether the run includes the blackouts phase.
func (w *World) hasBlackouts() bool { return w.cfg.weakFsync() && w.has(kindPower) }

// blackouts cuts the power to one machine, then to several, and then to all of them, while clients
// are writing. It reports whether the cluster recovered.
func (w *World) blackouts() bool {
	w.phase("blackouts")
	// Committed entries may be lost in this phase, so disable the replicaChecker and let every disk
	// discard unsynced data.
	w.rewound = true
	u := w.newUser("blackouts", 0)
	for round, count := range []int{1, 2 + u.rng.IntN(2), math.MaxInt} {
		if len(w.result.Broken) == 0 {
			u.blackout(fmt.Sprint("alive-blackout", round), count)
		}
	}
	w.rewound = false
	w.blackoutsEnded = time.Now()
	w.replicaChecker.startOver()
	return len(w.result.Broken) == 0
}

// blackout cuts the power to at most count machines, and checks which writes survived.
func (u *user) blackout(name string, count int) {
	w := u.w
	machines := w.present()
	u.rng.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	if u.rng.IntN(2) == 0 { // hit the replicas of one partition first
		voters := w.placed.Partitions[0].Voters
		slices.SortStableFunc(machines, func(a, b *machine) int {
			return slices.Index(voters, b.id) - slices.Index(voters, a.id)
		})
	}
	victims := machines[:min(count, len(machines))]
	replicas := len(w.placed.Partitions[0].Replicas)
	// After a disk error, even a kill loses unsynced writes; see disk.processExited.
	othersKeepAll := !slices.ContainsFunc(machines[1:], func(m *machine) bool { return m.disk.failed })
	oneStaysOff := count > 1 && replicas >= 3 && u.rng.IntN(4) == 0

	w.correctClocks() // transactions are rejected while the clocks disagree
	writes := u.startSequences(name)
	time.Sleep(w.short())
	safeUntil := w.syncAllLogs()
	time.Sleep(w.long() / 2)
	switch {
	case w.cfg.uses(featureSplits) && u.rng.IntN(2) == 0:
		w.operator.splitFirst()
	case w.cfg.uses(featureMembers) && replicas >= 3 && !oneStaysOff:
		node := pick(u.rng, w.placed.Partitions[0].Voters)
		_ = w.operator.request(wire.AdminRequest{Op: wire.AdminReplace, Partition: new(0), Node: node, Force: true})
	}
	// Unless the other nodes are killed, they remember the log indexes of writes that are lost.
	killsOthers := u.rng.IntN(2) == 0
	if killsOthers {
		machines[len(machines)-1].kill() // make this node's log fall behind
	}
	killedAt := time.Now()
	time.Sleep(w.short())
	for _, m := range victims {
		w.announce("blackout", m)
		m.cutPower()
	}
	if killsOthers {
		pick(u.rng, machines).kill() // it may hold the only copy of a write and restart last
	}
	// If the only node was killed before the power failed, it has not synced its log since then (seed
	// 802000118).
	lastRunning := time.Now()
	if killsOthers && len(machines) == 1 {
		lastRunning = killedAt
	}
	if bound := lastRunning.Add(-everySecWindow); w.cfg.uses(featureEverySec) && bound.After(safeUntil) {
		safeUntil = bound
	}
	writes.stop()
	// Only one replica lost unsynced data, so every acknowledged write must survive.
	if len(victims) == 1 && othersKeepAll && replicas > 1 {
		safeUntil = time.Now()
	}

	if oneStaysOff { // awaitConvergence will forcibly remove the old node
		w.wipe(victims[0])
	}
	for _, i := range u.rng.Perm(len(machines)) {
		machines[i].start()
		time.Sleep(w.long())
	}
	if w.awaitConvergence() && w.awaitWritable() {
		w.checkLiveness(fmt.Sprint("after a blackout of ", victims))
		writes.check(safeUntil)
		w.verifyAll()
	}
}

// syncAllLogs makes every node sync its log, like WAITAOF. Writes that were acknowledged before the
// returned time are durable.
func (w *World) syncAllLogs() time.Time {
	began := time.Now()
	ctx, cancel := w.liveness()
	defer cancel()
	request := wire.AdminRequest{Op: wire.AdminConfirm, Slots: math.MaxUint64, Sync: true}
	for _, m := range w.present() {
		w.eventually(ctx, "syncing the log", func() error {
			_, err := w.clients[0].client.Admin(ctx, request.Append(nil), client.WithNode(m.at(clientPort)))
			return err
		})
	}
	return began
}

// sequences is the workload that runs during a blackout. It writes the numbers 1, 2, 3, ... to one
// key in each partition and publishes them, and concurrently runs transactions that write to all partitions.
type sequences struct {
	*user
	keys         []string
	acknowledged map[string][]time.Time // for each key, when each number was acknowledged
	mset         []any                  // the arguments of the MSET transaction
	stop         func()
}

func (u *user) startSequences(name string) *sequences {
	ctx, cancel := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	s := &sequences{user: u, acknowledged: map[string][]time.Time{}}
	s.stop = func() {
		cancel()
		writers.Wait()
	}
	for _, p := range u.w.placed.Partitions {
		key := keyBetween(name, p.Slots[0], p.Slots[1])
		s.keys = append(s.keys, key)
		s.mset = append(s.mset, "alive-across{"+key+"}", "value")
		writers.Go(func() {
			for number := 1; sleepAbout(ctx, u.rng, 40); number++ {
				if _, err := u.client.Do(ctx, "EVAL", setAndPublish, 1, key, name, number); err != nil {
					return
				}
				s.acknowledged[key] = append(s.acknowledged[key], time.Now())
			}
		})
	}
	writers.Go(func() {
		for sleepAbout(ctx, u.rng, 40) {
			// A blackout may leave this transaction partially applied, so check only verifies that
			// its locks are released.
			_, _ = u.client.Do(ctx, "MSET", s.mset...)
		}
	})
	return s
}

// check fails the run if a write that was acknowledged before safeUntil has been lost, or if a key
// remains locked.
func (s *sequences) check(safeUntil time.Time) {
	ctx, cancel := s.w.liveness()
	defer cancel()
	for _, key := range s.keys {
		s.w.eventually(ctx, "reading "+key, func() error {
			value, err := s.client.Get(ctx, key)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			survived, _ := strconv.Atoi(string(value)) // 0 if the key does not exist
			// times[survived] is the time at which the first lost write was acknowledged.
			if times := s.acknowledged[key]; survived < len(times) {
				s.w.countEvent("newest writes lost in a blackout")
				if !times[survived].After(safeUntil) {
					s.w.fail("%s lost write %d of %d, which should have survived the power failure",
						key, survived+1, len(times))
				}
			}
			return nil
		})
	}
	s.w.eventually(ctx, "a transaction after a blackout", func() error {
		_, err := s.client.Do(ctx, "MSET", s.mset...)
		return err
	})
}
