package history

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// Monotonic returns a clock for a Recorder: the time since now, independent of changes of the system clock.
func Monotonic() func() time.Duration {
	start := time.Now()
	return func() time.Duration { return time.Since(start) }
}

// Recorder records the operations of concurrent clients. Its methods are safe for concurrent use.
type Recorder struct {
	now func() time.Duration

	mu  sync.Mutex
	ops []Op // guarded by mu
}

// NewRecorder returns an empty Recorder. The clock now must never go back.
func NewRecorder(now func() time.Duration) *Recorder { return &Recorder{now: now} }

// Call is an operation in progress.
type Call struct {
	r  *Recorder
	at int
}

// Begin records the start of op. Call it right before sending the request: from then on, the operation may
// take effect.
func (r *Recorder) Begin(op Op) Call {
	op.Reply = Reply{Outcome: Unknown}
	op.Return = Open
	r.mu.Lock()
	defer r.mu.Unlock()
	op.Call = int64(r.now())
	r.ops = append(r.ops, op)
	return Call{r, len(r.ops) - 1}
}

// End records the reply. Call it once, right after the reply has arrived. An operation with an unknown
// outcome keeps an open end.
func (c Call) End(reply Reply) {
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	op := &c.r.ops[c.at]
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

// Now returns the time of the recorder's clock.
func (r *Recorder) Now() time.Duration { return r.now() }

// History returns a copy of the recorded operations. Operations in progress have the outcome unknown.
func (r *Recorder) History() History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.ops)
}

// History is a list of operations in the order of their calls.
type History []Op

// ByKey returns a separate history for each key.
func (h History) ByKey() map[string]History {
	keys := make(map[string]History)
	for _, op := range h {
		keys[op.Key] = append(keys[op.Key], op)
	}
	return keys
}

// AsLinearizable returns the history with the level linearizable for every read.
func (h History) AsLinearizable() History {
	strict := slices.Clone(h)
	for i := range strict {
		strict[i].Level = Linearizable
		strict[i].MaxAge = 0
	}
	return strict
}

// ByCall returns a copy in the order of the calls.
func (h History) ByCall() History {
	return slices.SortedStableFunc(slices.Values(h), func(a, b Op) int { return cmp.Compare(a.Call, b.Call) })
}

// without returns a copy that lacks the operations for which drop is true.
func (h History) without(drop func(Op) bool) History { return slices.DeleteFunc(slices.Clone(h), drop) }
