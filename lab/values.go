package lab

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// values tracks what clients have written to one key during a simulated run, as display strings.
// The narrator, which writes the captions for the run, uses it to point out reads that return a
// stale value (Answer.Old), or a value that no client wrote (Answer.Foreign).
//
// For example, suppose that the writes "home" and "away" have been acknowledged, so that
// acknowledged is ["nothing", "home", "away"]. A read that begins now and returns "home" is stale.
// A read that began before "away" was acknowledged may return either value.
type values struct {
	sent         []string // all values sent, regardless of the outcome
	acknowledged []string // oldest first, starting with the text for a missing value
	computed     bool     // the key can hold values that no client sent, as a counter does
}

// recordCall records that the client p has started op. It saves the current number of acknowledged
// values in p, so that checkOutcome can tell which writes preceded a read.
func (t *narrator) recordCall(p *person, op lincheck.Op) {
	v := t.values[op.Key]
	if v == nil {
		// A run without a scripted scenario has a random workload, so it is not checked for foreign
		// values.
		v = &values{acknowledged: []string{t.nothing()}, computed: t.order.Scenario == nil}
		t.values[op.Key] = v
	}
	p.ackedAtStart = len(v.acknowledged)
	switch op.Kind {
	case lincheck.Put, lincheck.CompareAndPut:
		v.sent = append(v.sent, truncate(op.Value, valueRunes))
	case lincheck.Increment:
		v.computed = true
	}
}

// checkOutcome is called when op has succeeded, and a is the outcome that will be displayed. For a
// write, it records the new value as acknowledged. For a read, it compares the result with the
// recorded writes, and sets a.Old and a.Foreign.
func (t *narrator) checkOutcome(p *person, op lincheck.Op, a *Answer) {
	v := t.values[op.Key]
	switch {
	case op.Kind == lincheck.Do && t.accounts != nil: // the operation spans several keys
	case !p.writes():
		// A value is stale if it had already been replaced when the read began.
		// acknowledged[p.ackedAtStart-1] was the current value at that time, so the read may return
		// it or any later value.
		a.Old = slices.Contains(v.acknowledged, a.Value) && !slices.Contains(v.acknowledged[p.ackedAtStart-1:], a.Value)
		a.Foreign = op.Found && !v.computed && !slices.Contains(v.sent, a.Value)
	case a.Value == "refused", a.Do == "lock": // a lock expires without a write
	case op.Kind == lincheck.Increment:
		v.acknowledged = append(v.acknowledged, a.Value)
	case op.Kind == lincheck.Delete:
		v.acknowledged = append(v.acknowledged, t.nothing())
	default:
		v.acknowledged = append(v.acknowledged, truncate(op.Value, valueRunes))
	}
}
