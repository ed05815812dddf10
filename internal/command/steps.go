package command

import (
	"iter"
	"strconv"
)

// Steps records what a multi-key command did to each of its keys, as a sequence of equivalent
// single-key commands. When the keys are in different partitions, each partition logs the steps for
// its own keys. For example, LMOVE a b RIGHT LEFT consists of the steps RPOP a 1 and LPUSH b x.
//
// Every multi-key command that modifies only part of a collection records steps. For other
// commands, the partitions log entire values. The zero value is ready to use.
type Steps struct {
	bytes []byte
	steps []step
}

// step locates one step in Steps.bytes. Its key is bytes[start:keyEnd], and its log entry is
// bytes[keyEnd:end].
type step struct{ start, keyEnd, end int }

// Len returns the number of steps.
func (s *Steps) Len() int { return len(s.steps) }

// All returns an iterator over the key and log entry of each step.
func (s *Steps) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, entry []byte) bool) {
		for _, st := range s.steps {
			if !yield(s.bytes[st.start:st.keyEnd], s.bytes[st.keyEnd:st.end]) {
				return
			}
		}
	}
}

// Add appends a step that was recorded on another node.
func (s *Steps) Add(key, entry []byte) {
	start := len(s.bytes)
	s.bytes = append(append(s.bytes, key...), entry...)
	s.steps = append(s.steps, step{start: start, keyEnd: start + len(key), end: len(s.bytes)})
}

// RecordSteps empties steps, and makes subsequent calls to Apply record their commands' steps in
// it. Passing nil stops the recording.
func (a *Applier) RecordSteps(steps *Steps) {
	const keepBytes = 4 << 10
	a.call.steps = steps
	switch {
	case steps == nil:
	case cap(steps.bytes) > keepBytes:
		*steps = Steps{}
	default:
		steps.bytes = steps.bytes[:0]
		steps.steps = steps.steps[:0]
	}
}

// RecordStep records the command "name key arg" as a step, if steps are being recorded.
func (c *Call) RecordStep(name string, key, arg []byte) {
	if c.steps != nil {
		c.RecordCommand(key, [][]byte{[]byte(name), key, arg})
	}
}

// RecordRemoval is like RecordStep, for a command whose argument is the number of elements to
// remove.
func (c *Call) RecordRemoval(name string, key []byte, n int64) {
	if c.steps != nil {
		var digits [20]byte
		c.RecordStep(name, key, strconv.AppendInt(digits[:0], n, 10))
	}
}

// RecordsSteps reports whether steps are being recorded.
func (c *Call) RecordsSteps() bool { return c.steps != nil }

// RecordCommand records the command in args, which must not be a subcommand, as a step for key. It
// may be called only if RecordsSteps returns true.
func (c *Call) RecordCommand(key []byte, args [][]byte) {
	s := c.steps
	st := step{start: len(s.bytes), keyEnd: len(s.bytes) + len(key)}
	s.bytes = appendArgs(c.beginRecordedCall(Begin(append(s.bytes, key...))), args)
	st.end = len(s.bytes)
	s.steps = append(s.steps, st)
}
