//go:build faketime

package world

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/sim/seeded"
	"github.com/prakashpandey/vegadb/testkit/simnet"
)

// A batch takes about a millisecond, so faults at random times rarely hit one. A trap is a fault that
// waits for a step of a batch, or of a split (splits.go).

// trapStep is a moment in the life of a batch or a split. Most begin when a replica has applied an entry.
type trapStep string

const (
	stepSomeVotes    trapStep = "after some votes"
	stepAllVotes     trapStep = "after all votes"
	stepSomeFinished trapStep = "between two FINISH entries"
	stepFence        trapStep = "after a FENCE" // in a partition with a pending batch
	stepRecovery     trapStep = "between two FINISH entries of a recovery"
)

var batchSteps = []trapStep{stepSomeVotes, stepAllVotes, stepSomeFinished, stepFence, stepRecovery}

type trap struct {
	step trapStep
	fault
}

// trapFaults are the faults of traps, besides those of plague.go. The first ones stretch the step, so
// that clients can see it.
var trapFaults = []fault{
	{kindLinks, "messages late", func(w *World, m *machine) {
		from, to := m.address, w.other(m).address
		w.net.SetPath(from, to, simnet.Path{Latency: w.short()})
		end := func() { w.net.SetPath(from, to, normal) }
		w.later(w.short(), end)
		w.lasting = append(w.lasting, end)
	}},
	{kindStalls, "short disk stall", func(w *World, m *machine) { m.disk.stall = time.Now().Add(w.short()) }},
	{kindPauses, "long pause", func(w *World, m *machine) { m.pause(time.Second + w.short()) }},
	{kindClocks, "small clock jump", func(w *World, m *machine) { // batches still tolerate it
		m.clock.jumped = upTo(w.fate, 8*time.Second) - 4*time.Second
	}},
	{kindKill, "long kill", func(w *World, m *machine) {
		w.later(w.long(), m.start)
		m.kill()
	}},
}

// setTraps sets one trap after another until ctx ends.
func (w *World) setTraps(ctx context.Context) {
	notNow := func(f fault) bool { return !w.has(f.kind) || f.kind == kindDamage }
	usual := slices.DeleteFunc(slices.Clone(faults), notNow)
	special := slices.DeleteFunc(slices.Clone(trapFaults), notNow)
	if !w.cfg.uses(featureTraps) || len(usual) == 0 {
		return
	}
	v, steps := &w.witness.batches, batchSteps
	if w.cfg.splits() {
		steps = slices.Concat(batchSteps, splitSteps)
	}
	for sleepAbout(ctx, w.fate, 400) {
		t := trap{pick(w.fate, steps), pick(w.fate, usual)}
		if len(special) > 0 && w.fate.IntN(3) > 0 {
			t.fault = pick(w.fate, special)
		}
		v.traps = append(slices.DeleteFunc(v.traps, func(old trap) bool { return old.step == t.step }), t)
	}
	v.traps = nil
}

// reached lets the trap of a step strike the coordinator, or the node that has applied the message.
func (v *batches) reached(step trapStep) {
	w := v.w
	i := slices.IndexFunc(v.traps, func(t trap) bool { return t.step == step })
	if i < 0 {
		return
	}
	t, victim := v.traps[i], w.running()
	v.traps = slices.Delete(v.traps, i, i+1)
	if victim == nil || w.fate.IntN(2) == 0 {
		victim = v.coordinator
	}
	// With a delay, the next message may be on its way, or in a log and not yet committed.
	delay := time.Duration(w.fate.IntN(2) * w.fate.IntN(int(time.Millisecond)))
	w.later(delay, func() {
		if victim != nil && !victim.gone {
			w.log.Info("FAULT "+t.name, "machine", victim.number, "step", step)
			w.strikes("a trap " + string(step))
			t.strike(w, victim)
		}
	})
}

// running returns the machine of the calling goroutine, or nil.
func (w *World) running() *machine {
	for _, m := range w.machines {
		if m.life != nil && m.life.goroutines == seeded.Current() {
			return m
		}
	}
	return nil
}
