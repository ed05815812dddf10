//go:build faketime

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

// With a weak fsync policy, docs/cluster.md makes two promises about power cuts, and a run checks each in one phase.
//
// Nothing is lost if only one node loses its unsynced writes. So in the safety phase, any machines lose power, but
// only one disk forgets. The others happen to have written everything, which their nodes cannot know. All rules hold.
//
// If more nodes lose them, only the newest writes are missing, and the cluster returns with equal replicas. The
// checkers of the workloads allow no loss, so these cuts come after them, in the phase blackouts.

// losesUnsyncedWrites reports whether the run's faults take acknowledged writes from a node. Such a run destroys no
// machine in its safety phase, because the others might rightly wait for it.
func (w *World) losesUnsyncedWrites() bool {
	return w.cfg.weakFsync() && (w.has(kindPower) || w.has(kindDisk))
}

// mayForget reports whether a power cut may take the unsynced data of a disk, and reserves that right for it.
func (w *World) mayForget(d *disk) bool {
	if !w.losesUnsyncedWrites() || w.rewound {
		return true
	}
	exists := slices.ContainsFunc(w.present(), func(m *machine) bool { return m.disk == d })
	if w.forgetful == nil && exists && w.cfg.Nodes >= 3 {
		w.forgetful = d
	}
	return w.forgetful == d
}

// everySecWindow is the age up to which fsync everysec may lose a write: a second, and the time of the sync.
const everySecWindow = 1010 * time.Millisecond

// blackouts cuts the power of one, some and all machines while clients write.
func (w *World) blackouts() {
	if !w.cfg.weakFsync() || !w.has(kindPower) || w.rewound || w.workloads.standby != nil {
		return
	}
	w.phase("blackouts")
	w.rewound = true
	u := w.newUser("blackouts", 0)
	for round, count := range []int{1, 2 + u.rng.IntN(2), math.MaxInt} {
		if len(w.result.Broken) == 0 {
			u.blackout(fmt.Sprint("blackout", round), count)
		}
	}
}

// blackout cuts the power of up to count machines, and checks what has survived.
func (u *user) blackout(name string, count int) {
	w := u.w
	machines := w.present()
	u.rng.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	victims := machines[:min(count, len(machines))]
	replicas := len(w.placed.Partitions[0].Replicas)
	// After a disk error, a kill loses the unsynced writes, too: see disk.leave.
	othersKeepAll := !slices.ContainsFunc(machines[1:], func(m *machine) bool { return m.disk.failed })
	oneStaysOff := count > 1 && replicas >= 3 && u.rng.IntN(4) == 0

	w.correctClocks() // transactions are refused while the clocks differ
	writes := u.startSequences(name)
	time.Sleep(w.short())
	safeUntil := w.syncAllLogs()
	time.Sleep(w.long() / 2)
	switch {
	case w.cfg.uses(featureSplits) && u.rng.IntN(2) == 0:
		w.operator.splitFirst()
	case w.cfg.uses(featureMembers) && replicas >= 3 && !oneStaysOff:
		node := pick(u.rng, w.placed.Partitions[0].Voters)
		_ = w.operator.ask(wire.AdminRequest{Op: wire.AdminReplace, Partition: new(0), Node: node, Force: true})
	}
	machines[len(machines)-1].kill() // its log falls behind
	time.Sleep(w.short())
	for _, m := range victims {
		w.announce("blackout", m)
		m.cutPower()
	}
	pick(u.rng, machines).kill() // it may have the only copy of a write, and return last
	if bound := time.Now().Add(-everySecWindow); w.cfg.uses(featureEverySec) && bound.After(safeUntil) {
		safeUntil = bound
	}
	writes.stop()
	if len(victims) == 1 && othersKeepAll && replicas > 1 {
		safeUntil = time.Now()
	}

	if oneStaysOff { // awaitConvergence removes it by force
		w.wipe(victims[0])
	}
	for _, i := range u.rng.Perm(len(machines)) {
		machines[i].start()
		time.Sleep(w.long())
	}
	if w.awaitConvergence() && w.serves() {
		writes.check(safeUntil)
		w.verifyAll()
	}
}

// syncAllLogs does what WAITAOF does. Writes that were acknowledged before the returned time are durable.
func (w *World) syncAllLogs() time.Time {
	began := time.Now()
	ctx, cancel := w.liveness()
	defer cancel()
	request := wire.AdminRequest{Op: wire.AdminConfirm, Slots: math.MaxUint64, Sync: true}
	for _, m := range w.present() {
		w.eventually(ctx, "a sync of the log", func() error {
			_, err := w.clients[0].client.Admin(ctx, request.Append(nil), client.WithNode(m.at(clientPort)))
			return err
		})
	}
	return began
}

// sequences writes the numbers 1, 2, 3, … to a key in each partition. Transactions write to all partitions meanwhile.
type sequences struct {
	*user
	keys         []string
	acknowledged map[string][]time.Time // for each number
	mset         []any                  // the arguments of the transactions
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
		s.mset = append(s.mset, "{"+key+"} across", "value")
		writers.Go(func() {
			for number := 1; sleepAbout(ctx, u.rng, 40); number++ {
				if _, err := u.client.Put(ctx, key, []byte(strconv.Itoa(number))); err != nil {
					return
				}
				s.acknowledged[key] = append(s.acknowledged[key], time.Now())
			}
		})
	}
	writers.Go(func() {
		for sleepAbout(ctx, u.rng, 40) {
			_, _ = u.client.Do(ctx, "MSET", s.mset...) // it may be torn, so only its locks are checked
		}
	})
	return s
}

// check fails the run if a write from before safeUntil is lost, or a key stays locked.
func (s *sequences) check(safeUntil time.Time) {
	ctx, cancel := s.w.liveness()
	defer cancel()
	for _, key := range s.keys {
		s.w.eventually(ctx, "reading "+key, func() error {
			value, err := s.client.Get(ctx, key)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			kept, _ := strconv.Atoi(string(value)) // 0 without the key
			if times := s.acknowledged[key]; kept < len(times) {
				s.w.countEvent("newest writes lost in a blackout")
				if !times[kept].After(safeUntil) {
					s.w.fail("%s has lost write %d of %d, which had to survive the power cut", key, kept+1, len(times))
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
