package command

import "strconv"

// Step is what a command with several keys has done to one of them, as a command with only this
// key. If the keys are in different partitions, their logs get the steps. Example: LMOVE a b RIGHT
// LEFT has the steps RPOP a 1 and LPUSH b x.
//
// Each command with several keys that changes only a part of a collection has steps. For the
// others, the logs get whole values.
type Step struct {
	Key   []byte
	Entry []byte
}

// RecordSteps makes the next calls of Apply append the steps of their commands to steps. nil ends this.
func (a *Applier) RecordSteps(steps *[]Step) { a.call.steps = steps }

// RecordStep records a step whose key is its first argument.
func (c *Call) RecordStep(name string, key, arg []byte) {
	if c.steps != nil {
		c.RecordCommand(key, [][]byte{[]byte(name), key, arg})
	}
}

// RecordRemoval is RecordStep for a command that removes n elements.
func (c *Call) RecordRemoval(name string, key []byte, n int64) {
	if c.steps != nil {
		c.RecordStep(name, key, strconv.AppendInt(nil, n, 10))
	}
}

// RecordsSteps reports whether the command's steps are wanted.
func (c *Call) RecordsSteps() bool { return c.steps != nil }

// RecordCommand records any command as a step. RecordsSteps must be true.
func (c *Call) RecordCommand(key []byte, args [][]byte) {
	*c.steps = append(*c.steps, Step{key, AppendCall(Begin(nil), args)})
}
