package lincheck

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// Monotonic returns a clock for a Recorder. The clock reports the time elapsed since the call to
// Monotonic, and is unaffected by changes to the system clock.
func Monotonic() func() time.Duration {
	start := time.Now()
	return func() time.Duration { return time.Since(start) }
}

// A Recorder records the operations of concurrent clients, with their call and return times, so
// that Check can verify them later. Each client calls Begin before sending a request, and End when
// the reply arrives. The methods are safe for concurrent use.
type Recorder struct {
	now func() time.Duration

	mu  sync.Mutex
	ops []Op // guarded by mu
}

// NewRecorder returns an empty Recorder that takes its timestamps from now, which must be
// monotonic.
func NewRecorder(now func() time.Duration) *Recorder { return &Recorder{now: now} }

// Call is an operation in progress.
type Call struct {
	r     *Recorder
	index int
}

// Begin records the start of op. Call it immediately before sending the request, because the
// checker assumes that the operation can take effect only from this point on.
func (r *Recorder) Begin(op Op) Call {
	op.Reply = Reply{Outcome: Unknown}
	op.Return = Open
	r.mu.Lock()
	defer r.mu.Unlock()
	op.Call = int64(r.now())
	r.ops = append(r.ops, op)
	return Call{r, len(r.ops) - 1}
}

// End records the reply. Call it once, immediately after the reply arrives. If the outcome is
// Unknown, the operation remains open-ended.
func (c Call) End(reply Reply) {
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	op := &c.r.ops[c.index]
	op.Reply = reply
	if reply.Outcome != Unknown {
		op.Return = int64(c.r.now())
	}
}

// Len returns the number of operations that have begun.
func (r *Recorder) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.ops)
}

// Now returns the current time on the recorder's clock.
func (r *Recorder) Now() time.Duration { return r.now() }

// History returns a copy of the operations recorded so far. Operations that are still in flight
// have the outcome Unknown.
func (r *Recorder) History() History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.ops)
}

// History is a list of operations, sorted by call time.
type History []Op

// ByKey returns a separate history for each key.
func (h History) ByKey() map[string]History {
	keys := make(map[string]History)
	for _, op := range h {
		keys[op.Key] = append(keys[op.Key], op)
	}
	return keys
}

// AsLinearizable returns a copy of h in which every read is marked as linearizable.
func (h History) AsLinearizable() History {
	strict := slices.Clone(h)
	for i := range strict {
		strict[i].Level = Linearizable
		strict[i].MaxAge = 0
	}
	return strict
}

// ByCall returns a copy of h sorted by call time.
func (h History) ByCall() History {
	return slices.SortedStableFunc(slices.Values(h), func(a, b Op) int { return cmp.Compare(a.Call, b.Call) })
}

// without returns a copy of h that omits the operations for which drop returns true.
func (h History) without(drop func(Op) bool) History { return slices.DeleteFunc(slices.Clone(h), drop) }
