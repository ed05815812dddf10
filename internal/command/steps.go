package command

import "strconv"

// Step is what a command with several keys has done to one of them, as a command with only this key. If the keys are in different partitions, their logs
// get the steps. Example: LMOVE a b RIGHT LEFT has the steps RPOP a 1 and LPUSH b x.
//
// Each command with several keys that changes only a part of a collection has steps. For the others, the logs get whole values.
type Step struct {
	Key   []byte
	Entry []byte
}

// RecordSteps makes the next calls of Apply append the steps of their commands to steps. nil ends this.
func (a *Applier) RecordSteps(steps *[]Step) { a.call.steps = steps }

// step records a step whose key is its first argument.
func (c *Call) step(name string, key, arg []byte) {
	if c.steps != nil {
		c.stepOf(key, [][]byte{[]byte(name), key, arg})
	}
}

// stepCount is step for a command that removes n elements.
func (c *Call) stepCount(name string, key []byte, n int64) {
	if c.steps != nil {
		c.step(name, key, strconv.AppendInt(nil, n, 10))
	}
}

func (c *Call) stepOf(key []byte, args [][]byte) {
	*c.steps = append(*c.steps, Step{key, AppendCall(Begin(nil), args)})
}

// command returns the name of a command for this end. Example: "lpop" for "pop".
func (end listEnd) command(verb string) string {
	if end == left {
		return "l" + verb
	}
	return "r" + verb
}

// popCommand returns the name of the command that removes members at this end.
func (end sortedEnd) popCommand() string {
	if end == lowest {
		return "zpopmin"
	}
	return "zpopmax"
}
