package lab

import (
	"math"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// writes lists the writes to one key that have taken effect or still may. The narrator uses it to
// point out reads that return a stale value (Answer.Old), or a value that no client wrote
// (Answer.Foreign).
//
// For example, suppose that a write of "home" is acknowledged, and then a write of "away". A read
// that begins now and returns "home" is stale. A read that began before "away" was acknowledged may
// return either value.
type writes []*write

// write is a write to a key, with the times of its call and its acknowledgment.
type write struct {
	lincheck.Op
	began, ended float64 // ended is infinite unless the write has been acknowledged
}

// explains reports whether w can have left the key in the state that a read has found.
func (w *write) explains(read lincheck.Op) bool {
	switch {
	case w.Kind == lincheck.Delete:
		return !read.Found
	case w.Kind != lincheck.Increment:
		return read.Found && read.Got == w.Value
	}
	sum, err := strconv.ParseInt(read.Got, 10, 64)
	return err == nil && (w.Outcome != lincheck.OK || w.Sum == sum)
}

// recordCall records that p has started an operation.
func (t *narrator) recordCall(p *person, op lincheck.Op) {
	add := func(op lincheck.Op, began, ended float64) *write {
		w := &write{op, began, ended}
		t.writes[p.step.Key] = append(t.writes[p.step.Key], w)
		return w
	}
	deletion := lincheck.Op{Kind: lincheck.Delete}
	if t.writes[op.Key] == nil { // the key starts without a value
		add(deletion, math.Inf(-1), math.Inf(-1))
	}
	if p.step.Do == "lock" { // a lock can expire at any time
		add(deletion, t.now, math.Inf(1))
	}
	if p.writes() {
		p.write = add(op, t.now, math.Inf(1))
	}
}

// recordReturn records the outcome of a write. For a read, it sets a.Old and a.Foreign.
func (t *narrator) recordReturn(p *person, op lincheck.Op, a *Answer) {
	switch {
	case op.Kind == lincheck.Do, op.Outcome == lincheck.Unknown:
	case !p.writes():
		if op.Outcome == lincheck.OK {
			explained, current := t.writes[op.Key].explain(op, p.began)
			a.Old = explained && !current
			// The other workloads of a run without a scenario do not report their writes.
			a.Foreign = !explained && t.order.Scenario != nil
		}
	case a.Result.succeeded():
		p.write.Op = op
		p.write.ended = t.now
	default:
		t.writes[op.Key] = slices.DeleteFunc(t.writes[op.Key], func(w *write) bool { return w == p.write })
	}
}

// explain reports whether any write explains the result of a read that began at the given time, and
// whether such a write had not been replaced by then.
func (all writes) explain(read lincheck.Op, began float64) (explained, current bool) {
	replacedBefore := math.Inf(-1)
	for _, w := range all {
		if w.ended < began {
			replacedBefore = max(replacedBefore, w.began)
		}
	}
	for _, w := range all {
		if w.explains(read) {
			explained = true
			current = current || w.ended >= replacedBefore
		}
	}
	return explained, current
}
