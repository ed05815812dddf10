package command

import (
	"iter"
	"strconv"
)

// Steps says what a command with several keys has done to each of them, as commands with only one key.
// If the keys are in different partitions, their logs get the steps. Example: LMOVE a b RIGHT LEFT has
// the steps RPOP a 1 and LPUSH b x.
//
// Each command with several keys that changes only a part of a collection has steps. For the
// others, the logs get whole values. The zero value is ready to use.
type Steps struct {
	bytes []byte
	steps []step
}

// step has its key in bytes[from:middle], and its entry in bytes[middle:to].
type step struct{ from, middle, to int }

// Len returns the number of steps.
func (s *Steps) Len() int { return len(s.steps) }

// All returns the key and the entry of each step.
func (s *Steps) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, entry []byte) bool) {
		for _, at := range s.steps {
			if !yield(s.bytes[at.from:at.middle], s.bytes[at.middle:at.to]) {
				return
			}
		}
	}
}

// Add adds a step that another node has recorded.
func (s *Steps) Add(key, entry []byte) {
	from := len(s.bytes)
	s.bytes = append(append(s.bytes, key...), entry...)
	s.steps = append(s.steps, step{from: from, middle: from + len(key), to: len(s.bytes)})
}

// RecordSteps empties steps, and makes the next calls of Apply add the steps of their commands. nil ends this.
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

// RecordStep records a step whose key is its first argument.
func (c *Call) RecordStep(name string, key, arg []byte) {
	if c.steps != nil {
		c.RecordCommand(key, [][]byte{[]byte(name), key, arg})
	}
}

// RecordRemoval is RecordStep for a command that removes n elements.
func (c *Call) RecordRemoval(name string, key []byte, n int64) {
	if c.steps != nil {
		var digits [20]byte
		c.RecordStep(name, key, strconv.AppendInt(digits[:0], n, 10))
	}
}

// RecordsSteps reports whether the command's steps are wanted.
func (c *Call) RecordsSteps() bool { return c.steps != nil }

// RecordCommand records a command without subcommands as a step. RecordsSteps must be true.
func (c *Call) RecordCommand(key []byte, args [][]byte) {
	s := c.steps
	at := step{from: len(s.bytes), middle: len(s.bytes) + len(key)}
	s.bytes = AppendCall(Begin(append(s.bytes, key...)), args)
	at.to = len(s.bytes)
	s.steps = append(s.steps, at)
}
