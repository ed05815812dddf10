package lab

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// values contains what clients have written to a key, as the story displays it.
type values struct {
	sent         []string // with any outcome
	acknowledged []string // oldest first, beginning with the text for a key without a value
	computed     bool     // the key also gets values that no client has sent, as a counter does
}

// called records the beginning of an operation.
func (t *narrator) called(p *person, op history.Op) {
	v := t.values[op.Key]
	if v == nil {
		v = &values{acknowledged: []string{t.nothing()}, computed: t.order.Scenario == nil}
		t.values[op.Key] = v
	}
	p.known = len(v.acknowledged)
	switch op.Kind {
	case history.Put, history.CompareAndPut:
		v.sent = append(v.sent, clipped(op.Value, valueRunes))
	case history.Increment:
		v.computed = true
	}
}

// compare records an acknowledged write, or compares the result of a read with the writes.
func (t *narrator) compare(p *person, op history.Op, a *Answer) {
	v := t.values[op.Key]
	switch {
	case op.Kind == history.Do && t.accounts != nil: // it has no single key
	case !p.writes():
		a.Old = slices.Contains(v.acknowledged, a.Value) && !slices.Contains(v.acknowledged[p.known-1:], a.Value)
		a.Foreign = op.Found && !v.computed && !slices.Contains(v.sent, a.Value)
	case a.Value == "refused", a.Do == "lock": // a lock ends without a write
	case op.Kind == history.Increment:
		v.acknowledged = append(v.acknowledged, a.Value)
	case op.Kind == history.Delete:
		v.acknowledged = append(v.acknowledged, t.nothing())
	default:
		v.acknowledged = append(v.acknowledged, clipped(op.Value, valueRunes))
	}
}
