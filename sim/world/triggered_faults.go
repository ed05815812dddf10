//go:build simulated

package world

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

// This file implements triggered faults, which the simulator's "traps" feature enables. A batch of
// cross-partition transactions commits in about a millisecond, so faults at random times rarely hit
// one. A triggered fault instead waits for a specific step of a batch, or of a partition split
// (splits.go).
//
// A batch uses two-phase commit: each partition votes by applying a PREPARE entry, and learns the
// outcome from a FINISH entry. If the coordinator fails, its successor recovers the batch by
// collecting the votes again with FENCE entries. For example, killing the coordinator at
// stepSomeFinished leaves a batch finished in one partition and still locked in another.

// A triggerStep is a point in the progress of a transaction batch or a split. Most steps are
// reached when a replica applies an entry.
type triggerStep string

const (
	stepSomeVotes    triggerStep = "after some votes"
	stepAllVotes     triggerStep = "after all votes"
	stepSomeFinished triggerStep = "between two FINISH entries"
	stepFence        triggerStep = "after a FENCE" // in a partition with a pending batch
	stepRecovery     triggerStep = "between two FINISH entries of a recovery"
)

var batchSteps = []triggerStep{stepSomeVotes, stepAllVotes, stepSomeFinished, stepFence, stepRecovery}

type triggeredFault struct {
	step triggerStep
	fault
}

// triggeredFaults lists the faults that can be triggered in addition to the ones in faults.go. The
// first few prolong the step, so that clients have time to observe it. w.short and w.long return
// random durations of up to 0.3 s and 3 s, and w.later calls a function after a delay.
var triggeredFaults = []fault{
	{kindLinks, "messages late", func(w *World, m *machine) {
		end := w.changePath(m.address, w.other(m).address, simnet.Path{Latency: w.short()})
		w.later(w.short(), end)
	}},
	{kindStalls, "short disk stall", func(w *World, m *machine) { m.disk.stallUntil = time.Now().Add(w.short()) }},
	{kindPauses, "long pause", func(w *World, m *machine) { m.pause(time.Second + w.short()) }},
	{kindClocks, "small clock jump", func(w *World, m *machine) { // transactions tolerate this much
		m.clock.jumped = upTo(w.faultRand, 8*time.Second) - 4*time.Second
	}},
	{kindKill, "long kill", func(w *World, m *machine) {
		w.later(w.long(), m.start)
		m.kill()
	}},
}

// armTriggeredFaults arms a random fault for a random step about every 400 ms, until ctx is done.
// The new fault replaces any that is still armed for that step.
func (w *World) armTriggeredFaults(ctx context.Context) {
	excluded := func(f fault) bool { return !w.has(f.kind) || f.kind == kindCorruption }
	usual := slices.DeleteFunc(slices.Clone(faults), excluded)
	special := slices.DeleteFunc(slices.Clone(triggeredFaults), excluded)
	if !w.cfg.uses(featureTraps) || len(usual) == 0 {
		return
	}
	v := &w.replicaChecker.txns
	steps := batchSteps
	if w.cfg.splits() {
		steps = slices.Concat(batchSteps, splitSteps)
	}
	for sleepAbout(ctx, w.faultRand, 400) {
		t := triggeredFault{pick(w.faultRand, steps), pick(w.faultRand, usual)}
		if len(special) > 0 && w.faultRand.IntN(3) > 0 {
			t.fault = pick(w.faultRand, special)
		}
		v.triggers = append(slices.DeleteFunc(v.triggers, func(old triggeredFault) bool { return old.step == t.step }), t)
	}
	v.triggers = nil
}

// reached injects the fault that is armed for step, if there is one. The fault hits either the
// coordinator or the node that applied the message.
func (v *txnChecker) reached(step triggerStep) {
	w := v.w
	i := slices.IndexFunc(v.triggers, func(t triggeredFault) bool { return t.step == step })
	if i < 0 {
		return
	}
	t := v.triggers[i]
	victim := w.currentMachine()
	v.triggers = slices.Delete(v.triggers, i, i+1)
	if victim == nil || w.faultRand.IntN(2) == 0 {
		victim = v.coordinator
	}
	// Sometimes add a short delay, so that the fault occurs while the next message is in flight, or
	// has been logged but not yet committed.
	delay := time.Duration(w.faultRand.IntN(2) * w.faultRand.IntN(int(time.Millisecond)))
	w.later(delay, func() {
		if victim != nil && !victim.gone {
			w.observer.add(victim.number, Fault{Name: t.name})
			w.log.Info("FAULT "+t.name, "machine", victim.number, "step", step)
			w.countFault("a trap " + string(step))
			t.inject(w, victim)
		}
	})
}

// currentMachine returns the machine that the calling goroutine belongs to, or nil if there is
// none.
func (w *World) currentMachine() *machine {
	for _, m := range w.machines {
		if m.running != nil && m.running.goroutines == seeded.Current() {
			return m
		}
	}
	return nil
}
