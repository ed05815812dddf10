package command

// Checkpoint lets the engine act while a command is slow. Commands know nothing of it: they only count
// their work (Call.AddWork). See docs/decisions/0080.
type Checkpoint interface {
	// MayContinue is called when commands have counted CheckpointSteps or more, with their number. It may
	// block. After false, the command is refused with ErrWorkLimit. A read ends immediately then. A write may
	// have made changes, so only a write on copies can have a Checkpoint.
	MayContinue(steps int) bool
}

// CheckpointSteps is the work between two calls of a Checkpoint: up to about a millisecond.
const CheckpointSteps = 10_000

// KeysPerLock is the number of keys that a request which only reads or waits may open, copy or register while it
// holds a lock that writers need. That also takes up to about a millisecond.
const KeysPerLock = 256

// SetCheckpoint sets the Checkpoint of the next commands, which count their steps together; nil: none.
func (c *Call) SetCheckpoint(to Checkpoint) { c.checkpoint, c.unchecked = to, 0 }

// SetCheckpoint is Call.SetCheckpoint for the writes of the next entries.
func (a *Applier) SetCheckpoint(to Checkpoint) { a.call.SetCheckpoint(to) }

// stoppedRead is the panic that leads from check to do. With a return value instead, each loop of each
// type would have to test it, and one that did not would keep its locks.
type stoppedRead struct{}

func (c *Call) check() {
	steps := c.unchecked
	c.unchecked = 0
	if c.checkpoint == nil || c.checkpoint.MayContinue(steps) {
		return
	}
	c.refusal = ErrWorkLimit
	if c.index == 0 {
		panic(stoppedRead{})
	}
}

// do calls Spec.Do.
func (c *Call) do() {
	if c.index != 0 {
		c.spec.Do(c)
		return
	}
	defer func() {
		if c.refusal == nil {
			return
		}
		if cause := recover(); cause != nil && cause != (stoppedRead{}) {
			panic(cause)
		}
		clear(c.Buffers[:]) // the type may have left them in any state
	}()
	if c.spec.LastKey == 1 && !c.spec.ShortRead { // each argument may be an element to look up, as in HMGET
		c.AddWork(len(c.Args))
	}
	c.spec.Do(c)
}
