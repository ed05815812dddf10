//go:build faketime

package world

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

// A batch takes about a millisecond, so faults at random times rarely hit one. A triggered fault (feature
// "traps") is a fault that waits for a step of a batch, or of a split (splits.go).

// triggerStep is a moment in the life of a batch or a split. Most begin when a replica has applied an entry.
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

// triggeredFaults are the faults that can be triggered, besides those of faults.go. The first ones stretch the step, so
// that clients can see it.
var triggeredFaults = []fault{
	{kindLinks, "messages late", func(w *World, m *machine) {
		end := w.changePath(m.address, w.other(m).address, simnet.Path{Latency: w.short()})
		w.later(w.short(), end)
	}},
	{kindStalls, "short disk stall", func(w *World, m *machine) { m.disk.stall = time.Now().Add(w.short()) }},
	{kindPauses, "long pause", func(w *World, m *machine) { m.pause(time.Second + w.short()) }},
	{kindClocks, "small clock jump", func(w *World, m *machine) { // batches still tolerate it
		m.clock.jumped = upTo(w.faultRand, 8*time.Second) - 4*time.Second
	}},
	{kindKill, "long kill", func(w *World, m *machine) {
		w.later(w.long(), m.start)
		m.kill()
	}},
}

// armTriggeredFaults arms one triggered fault after another until ctx ends.
func (w *World) armTriggeredFaults(ctx context.Context) {
	notNow := func(f fault) bool { return !w.has(f.kind) || f.kind == kindDamage }
	usual := slices.DeleteFunc(slices.Clone(faults), notNow)
	special := slices.DeleteFunc(slices.Clone(triggeredFaults), notNow)
	if !w.cfg.uses(featureTraps) || len(usual) == 0 {
		return
	}
	v := &w.replicaChecker.batches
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

// reached injects the fault that waits for a step. It hits the coordinator, or the node that has applied the message.
func (v *batches) reached(step triggerStep) {
	w := v.w
	i := slices.IndexFunc(v.triggers, func(t triggeredFault) bool { return t.step == step })
	if i < 0 {
		return
	}
	t := v.triggers[i]
	victim := w.running()
	v.triggers = slices.Delete(v.triggers, i, i+1)
	if victim == nil || w.faultRand.IntN(2) == 0 {
		victim = v.coordinator
	}
	// With a delay, the next message may be on its way, or in a log and not yet committed.
	delay := time.Duration(w.faultRand.IntN(2) * w.faultRand.IntN(int(time.Millisecond)))
	w.later(delay, func() {
		if victim != nil && !victim.gone {
			w.log.Info("FAULT "+t.name, "machine", victim.number, "step", step)
			w.countFault("a trap " + string(step))
			t.inject(w, victim)
		}
	})
}

// running returns the machine of the calling goroutine, or nil.
func (w *World) running() *machine {
	for _, m := range w.machines {
		if m.running != nil && m.running.goroutines == seeded.Current() {
			return m
		}
	}
	return nil
}
